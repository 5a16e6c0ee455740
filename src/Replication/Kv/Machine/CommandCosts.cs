using MessagePack;
using Replication.Codecs;
using Replication.Geo.Merging;
using Replication.Geo.State;
using Replication.Kv.Transactions;
using Replication.Storage.Engine;

namespace Replication.Kv.Machine;

/// <summary>Tells which resources a key-value command needs, without executing it.</summary>
internal static class CommandCosts
{
    public static bool AddsData(ReadOnlyMemory<byte> command) =>
        AddsRows(command) || Any(command, 0, static (operation, _) => IsWrite(operation));

    public static bool AddsKeys(ReadOnlyMemory<byte> command, IKeyValueEngine engine)
    {
        if (AddsRows(command))
        {
            return !LinkCommand.IsOne(command.Span) || LinkCommand.TryRead(command) is not { Step: LinkStep.Merge } link
                || MergeRows.AddsKeys(engine, link.Payload);
        }

        if (engine is not CopyOnWriteEngine)
        {
            // A lookup in a custom engine may block, so every write counts as a new key.
            return AddsData(command);
        }

        // A key whose value is on disk exists; only the others are looked up.
        using IKeyValueSnapshot published = engine.CaptureSnapshot();
        return Any(command, published, static (operation, state) =>
            IsWrite(operation) && !state.NeedsDisk(operation.Key.Span) && !state.TryGet(operation.Key.Span, out _));
    }

    /// <summary>Tells whether a command may read the disk or take long. History needs the values it replaces.</summary>
    public static bool ReadsDisk(ReadOnlyMemory<byte> command, IKeyValueEngine engine, bool keepsHistory) =>
        (StoreCommand.TryRead(command, out StoreCommand header) && header.MayTakeLong)
        || (LinkCommand.IsOne(command.Span) && LinkCommand.MayBlock(command.Span))
        || (engine.HasValuesOnDiskOnly && Any(command, (engine, keepsHistory), static (operation, state) =>
            (ReadsValue(operation.Kind)
                || (state.keepsHistory && operation.Kind is KeyValueOperationKind.Put or KeyValueOperationKind.Delete))
            && state.engine.AppliedNeedsDisk(operation.Key.Span)));

    public static bool ReadsMergeState(ReadOnlyMemory<byte> command, IRevisionEngine engine) =>
        engine.HasValuesOnDiskOnly && Any(command, engine, static (operation, rows) =>
            rows.NeedsDisk(rows.Find(KeySpace.System, MergeRows.StateKeyOf(operation.Key.Span))));

    public static bool ReadsValue(KeyValueOperationKind kind) =>
        kind is KeyValueOperationKind.Get or KeyValueOperationKind.Append or KeyValueOperationKind.RequireValue;

    private static bool IsWrite(KeyValueOperation operation) =>
        operation.Kind is KeyValueOperationKind.Put or KeyValueOperationKind.Append;

    private static bool AddsRows(ReadOnlyMemory<byte> command) =>
        LinkCommand.IsOne(command.Span) ? LinkCommand.AddsData(command.Span) :
        StoreCommand.TryRead(command, out StoreCommand header) && (header.Kind == StoreCommandKind.Grant
            || (header.Kind == StoreCommandKind.Transaction && TransactionCodec.TryRead(header.Body) is { } transaction
                && transaction.Operations.Any(operation => operation.Ttl is not null || operation.LeaseId != 0)));

    // The batch operations that need the same resources as either branch of a transaction, apart from its ranges.
    private static bool Any<TState>(
        KeyValueTransaction? transaction, TState state, Func<KeyValueOperation, TState, bool> matches) =>
        transaction is not null && (transaction.Conditions.Any(condition =>
            condition.Target == TxnTarget.Value && matches(new(KeyValueOperationKind.Get, condition.Key), state))
            || transaction.Operations.Any(operation => operation.Kind switch
            {
                TxnOperationKind.Put or TxnOperationKind.Increment =>
                    matches(new(KeyValueOperationKind.Append, operation.Key), state),
                _ => operation.Query is null && matches(new(KeyValueOperationKind.Get, operation.Key), state),
            }));

    private static bool Any<TState>(
        ReadOnlyMemory<byte> command, TState state, Func<KeyValueOperation, TState, bool> matches)
    {
        if (StoreCommand.TryRead(command, out StoreCommand header))
        {
            if (header.Kind is not (StoreCommandKind.Batch or StoreCommandKind.MergedPuts))
            {
                return header.Kind == StoreCommandKind.Transaction
                    && Any(TransactionCodec.TryRead(header.Body), state, matches);
            }

            command = header.Body;
        }

        try
        {
            StrictReader reader = new(command);
            reader.ReadByte();
            for (int left = reader.ReadArrayHeader(); left > 0; left--)
            {
                if (matches(KeyValueCommandCodec.ReadOperation(ref reader, out _), state))
                {
                    return true;
                }
            }

            return false;
        }
        catch (MessagePackSerializationException)
        {
            // A malformed command changes nothing.
            return false;
        }
    }
}
