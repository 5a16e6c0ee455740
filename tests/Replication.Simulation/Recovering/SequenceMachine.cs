using System.Buffers;
using System.Buffers.Binary;
using Replication.StateMachines;

namespace Replication.Simulation.Recovering;

/// <summary>Keeps the numbers of its commands in order, so that its state is its history.</summary>
/// <param name="applied">Is told the position and the number of each command.</param>
internal sealed class SequenceMachine(Action<int, long> applied) : IStateMachine
{
    public List<long> Values { get; } = [];

    public static byte[] PayloadOf(long value)
    {
        byte[] payload = [.. CommandEnvelope.Plain, .. new byte[sizeof(long)]];
        BinaryPrimitives.WriteInt64LittleEndian(payload.AsSpan(^sizeof(long)), value);
        return payload;
    }

    public void Apply(in ApplyContext context, ReadOnlySpan<byte> command, IBufferWriter<byte> result)
    {
        Values.Add(BinaryPrimitives.ReadInt64LittleEndian(command));
        applied(Values.Count - 1, Values[^1]);
    }

    public IStateMachineSnapshot CaptureSnapshot() => new Snapshot([.. Values]);

    public void RestoreSnapshot(Stream source)
    {
        using MemoryStream bytes = new();
        source.CopyTo(bytes);
        Values.Clear();
        Values.AddRange(
            bytes.ToArray().Chunk(sizeof(long)).Select(each => BinaryPrimitives.ReadInt64LittleEndian(each)));
    }

    private sealed class Snapshot(long[] values) : IStateMachineSnapshot
    {
        public void WriteTo(Stream destination) =>
            destination.Write([.. values.SelectMany(value => PayloadOf(value)[^sizeof(long)..])]);

        public void Dispose()
        {
        }
    }
}
