using System.Buffers;
using System.Runtime.InteropServices;
using Replication.StateMachines;

namespace Replication.Simulation.Subjects;

/// <summary>Stands in for an application's state machine: a command is the number of a counter to increment.</summary>
internal sealed class CounterMachine : IStateMachine
{
    public const int Counters = 8;

    private readonly long[] _counts = new long[Counters];

    public long this[int counter] => _counts[counter];

    public void Apply(in ApplyContext context, ReadOnlySpan<byte> command, IBufferWriter<byte> result) =>
        result.Write(BitConverter.GetBytes(++_counts[command[0]]));

    public IStateMachineSnapshot CaptureSnapshot() => new Snapshot(MemoryMarshal.AsBytes(_counts.AsSpan()).ToArray());

    public void RestoreSnapshot(Stream source) => source.ReadExactly(MemoryMarshal.AsBytes(_counts.AsSpan()));

    private sealed class Snapshot(byte[] bytes) : IStateMachineSnapshot
    {
        public void WriteTo(Stream destination) => destination.Write(bytes);

        public void Dispose()
        {
        }
    }
}
