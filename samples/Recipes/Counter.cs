using System.Buffers;
using Replication;
using Replication.StateMachines;

namespace Recipes;

// snippet: machine
public sealed class Counter : IValidatingStateMachine, IRemotelyAccessible
{
    public long Total { get; private set; }

    public void Apply(in ApplyContext context, ReadOnlySpan<byte> command, IBufferWriter<byte> result)
    {
        Total += BitConverter.ToInt64(command);
        result.Write(BitConverter.GetBytes(Total));
    }

    public IStateMachineSnapshot CaptureSnapshot() => new Snapshot(Total);

    public void RestoreSnapshot(Stream source) => Total = new BinaryReader(source).ReadInt64();

    // Runs before a command enters the log, so Apply never sees a malformed one.
    public void ValidateCommand(ReadOnlySpan<byte> command) =>
        ArgumentOutOfRangeException.ThrowIfNotEqual(command.Length, sizeof(long));

    // Only for IRemotelyAccessible. Leave both out if remote clients need no access.
    public void Query(ReadOnlySpan<byte> query, IBufferWriter<byte> result) =>
        result.Write(BitConverter.GetBytes(Total));

    private sealed class Snapshot(long total) : IStateMachineSnapshot
    {
        public void WriteTo(Stream destination) => destination.Write(BitConverter.GetBytes(total));

        public void Dispose()
        {
        }
    }
}
// end
