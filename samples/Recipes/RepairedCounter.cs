using System.Buffers;
using Replication.StateMachines;

namespace Recipes;

/// <summary>A counter for a cluster whose log already holds a malformed command.</summary>
public sealed class RepairedCounter : IValidatingStateMachine
{
    private readonly Counter _counter = new();

    public long Total => _counter.Total;

    public void Apply(in ApplyContext context, ReadOnlySpan<byte> command, IBufferWriter<byte> result)
    {
        // Exactly the commands that used to throw. Longer ones were applied, and must replay as before.
        if (command.Length < sizeof(long))
        {
            return; // An empty result tells the proposer that the command was rejected.
        }

        _counter.Apply(context, command, result);
    }

    public void ValidateCommand(ReadOnlySpan<byte> command) => _counter.ValidateCommand(command);

    public IStateMachineSnapshot CaptureSnapshot() => _counter.CaptureSnapshot();

    public void RestoreSnapshot(Stream source) => _counter.RestoreSnapshot(source);
}
