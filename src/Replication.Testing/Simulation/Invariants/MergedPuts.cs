using MessagePack;
using Replication.Codecs;
using Replication.Kv.Machine;
using Replication.StateMachines;

namespace Replication.Testing.Simulation.Invariants;

/// <summary>Takes apart what a leader has merged; by the store's codec, not by the code that merges.</summary>
internal static class MergedPuts
{
    /// <summary>Gets the digest of each payload that callers must have proposed for an entry.</summary>
    /// <returns>Null if it is no batch of several puts without a request id.</returns>
    public static ulong[]? PartsOf(ReadOnlySpan<byte> payload)
    {
        if (!CommandEnvelope.TryRead(payload.ToArray(), out CommandEnvelope envelope, out ReadOnlyMemory<byte> command)
            || envelope.Kind != CommandKind.Command)
        {
            return null;
        }

        if (StoreCommand.TryRead(command, out StoreCommand outer) && outer.Kind == StoreCommandKind.MergedPuts)
        {
            command = outer.Body;
        }

        KeyValueOperation[] operations = command.Span is [KeyValueFormat.Version, ..] ? OperationsOf(command[1..]) : [];
        return operations.Length > 1 && operations.All(operation => operation.Kind == KeyValueOperationKind.Put)
            ? Array.ConvertAll(operations, put => StateHash.Of(
                KeyValueCommandCodec.ToPayload(envelope, [put], KeyValueFormat.ValueBytesMax, new ExactBufferWriter())))
            : null;
    }

    private static KeyValueOperation[] OperationsOf(ReadOnlyMemory<byte> bytes)
    {
        try
        {
            StrictReader reader = new(bytes);
            KeyValueOperation[] operations = new KeyValueOperation[reader.ReadArrayHeader()];
            for (int i = 0; i < operations.Length; i++)
            {
                operations[i] = KeyValueCommandCodec.ReadOperation(ref reader, out _);
            }

            return reader.End ? operations : [];
        }
        catch (MessagePackSerializationException)
        {
            return [];
        }
    }
}
