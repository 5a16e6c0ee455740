using MessagePack;
using Replication.Codecs;
using Replication.Geo.Merging;
using Replication.Geo.State;
using Replication.Kv.Transactions;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Tables;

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
            return engine is not LsmEngine || AddsRowsTo(engine, command);
        }

        if (engine is not LsmEngine)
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
            rows.TryFind(KeySpace.System, MergeRows.StateKeyOf(operation.Key.Span), out Row row) == Lookup.WouldBlock
            || rows.NeedsDisk(row));

    public static bool ReadsValue(KeyValueOperationKind kind) =>
        kind is KeyValueOperationKind.Get or KeyValueOperationKind.Append or KeyValueOperationKind.RequireValue;

    private static bool IsWrite(KeyValueOperation operation) =>
        operation.Kind is KeyValueOperationKind.Put or KeyValueOperationKind.Append;

    private static bool AddsRows(ReadOnlyMemory<byte> command) =>
        LinkCommand.IsOne(command.Span) ? LinkCommand.AddsData(command.Span) :
        StoreCommand.TryRead(command, out StoreCommand header) && (header.Kind == StoreCommandKind.Grant
            || (header.Kind == StoreCommandKind.Transaction && TransactionCodec.TryRead(header.Body) is { } transaction
                && transaction.Operations.Any(operation => operation.HasExpiry || operation.NeedsUpgrade
                    || IsStamped(operation))));

    // The stamp makes a new key, even if the given one exists.
    private static bool IsStamped(TxnOperation operation) =>
        operation.Kind == TxnOperationKind.Put && KeyStamp.OffsetOf(operation) > 0;

    // A key that already has a lease can be given another without a new attachment row.
    private static bool AddsRowsTo(IKeyValueEngine engine, ReadOnlyMemory<byte> command)
    {
        using var state = (EngineSnapshot)engine.CaptureSnapshot();
        if (LinkCommand.IsOne(command.Span))
        {
            return LinkCommand.TryRead(command) switch
            {
                { Step: LinkStep.Merge } link => MergeRows.AddsKeys(engine, link.Payload),
                { Step: LinkStep.Apply, Parts: 0 } link when ShippedChange.Decode(link.Payload) is { } changes =>
                    changes.Exists(change => !change.IsDelete && Grows(change.Key, change.Lease != 0)),
                _ => true,
            };
        }

        return !StoreCommand.TryRead(command, out StoreCommand header) || header.Kind != StoreCommandKind.Transaction
            || TransactionCodec.TryRead(header.Body)!.Operations.Any(operation => operation.Kind switch
            {
                TxnOperationKind.Put => IsStamped(operation) || Grows(operation.Key, operation.HasExpiry),
                TxnOperationKind.Increment => Grows(operation.Key, isLeased: false),
                TxnOperationKind.SetExpiry => operation.HasExpiry && LeaseOf(operation.Key) == 0,
                _ => false,
            });

        long? LeaseOf(ReadOnlyMemory<byte> key) => state.Find(KeySpace.User, key.Span)?.Revisions.Lease;

        bool Grows(ReadOnlyMemory<byte> key, bool isLeased) =>
            LeaseOf(key) is not { } lease || (isLeased && lease == 0);
    }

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
