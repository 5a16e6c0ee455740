using MessagePack;
using Replication.Geo.Merging;
using Replication.Geo.State;
using Replication.Hosting;
using Replication.Kv.EtcdMode;
using Replication.Kv.History;
using Replication.Kv.Importing;
using Replication.Kv.Transactions;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Tables;

namespace Replication.Kv.Machine;

/// <summary>Tells which resources a key-value command needs, without executing it.</summary>
internal static class CommandCosts
{
    // An entry on the executor cannot spill, and may copy each value that it replaces three times.
    private const int MaxInlineBytes = KeyValueFormat.ValueBytesMax;
    private const int SmallValueBytes = 2 << 10;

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

        // A key that only the disk knows counts as existing. Applying it caches its filter, so few new keys pass.
        using var published = (EngineSnapshot)engine.CaptureSnapshot();
        return Any(command, published, static (operation, state) =>
            IsWrite(operation) && state.TryFind(KeySpace.User, operation.Key.Span, out _) == Lookup.Absent);
    }

    /// <summary>Tells whether a command may read the disk, spill or take long. If not, the engine holds its rows
    /// ready.</summary>
    /// <remarks>Only commands on single keys without leases are examined. Any other may read once there are files.
    /// </remarks>
    /// <param name="command">The next command to apply.</param>
    /// <param name="engine">The built-in engine.</param>
    /// <param name="revisions">The applied state; null without revisions.</param>
    public static bool ReadsDisk(ReadOnlyMemory<byte> command, IRevisionEngine engine, RevisionMachine? revisions)
    {
        if (LinkCommand.IsOne(command.Span))
        {
            return engine.HasValuesOnDiskOnly || LinkCommand.MayBlock(command.Span);
        }

        if (!StoreCommand.TryRead(command, out StoreCommand header))
        {
            header = new(StoreCommandKind.Batch, command);
        }

        if (header.MayTakeLong || (!engine.HasValuesOnDiskOnly
            && (engine.LargestValueBytes <= SmallValueBytes || engine.DataBytes <= MaxInlineBytes)))
        {
            return header.MayTakeLong;
        }

        StoreHead? head = revisions?.Head;
        if (head is not null && (head.Geo.Mesh is not null || head.Indexes is not [] || TrimReadsDisk(engine, head)))
        {
            return true;
        }

        long probed = engine.ProbedBytes;
        bool readsDisk = header.Kind switch
        {
            StoreCommandKind.Tick => false,
            StoreCommandKind.EtcdTransaction =>
                revisions?.DecodeEtcd(header.Body) is { } request && EtcdCosts.ReadsDisk(request, engine),
            StoreCommandKind.Transaction =>
                header.IsTentative || TransactionCodec.TryRead(header.Body) is not { } read || ReadsDisk(read, engine),
            StoreCommandKind.Batch or StoreCommandKind.MergedPuts => AnyInBatch(
                header.Body, (engine, keepsHistory: head is not null), static (operation, state) => KeyReadsDisk(
                    state.engine, operation.Key, ReadsValue(operation.Kind) || (state.keepsHistory
                        && operation.Kind is KeyValueOperationKind.Put or KeyValueOperationKind.Delete))),
            _ => true,
        };
        return readsDisk || engine.ProbedBytes - probed > MaxInlineBytes;
    }

    public static bool ReadsValue(KeyValueOperationKind kind) =>
        kind is KeyValueOperationKind.Get or KeyValueOperationKind.Append or KeyValueOperationKind.RequireValue;

    private static bool ReadsDisk(KeyValueTransaction transaction, IRevisionEngine engine) =>
        transaction.Conditions.Any(
            condition => KeyReadsDisk(engine, condition.Key, usesValue: condition.Target == TxnTarget.Value))
        || transaction.Operations.Any(operation => operation.Query is not null || operation.HasExpiry
            || IsStamped(operation) || KeyReadsDisk(engine, operation.Key, usesValue: true));

    // History needs the value and the lease that a write replaces. A large value may leave the cache at any moment.
    public static bool KeyReadsDisk(IRevisionEngine engine, ReadOnlyMemory<byte> key, bool usesValue) =>
        engine.TryFind(KeySpace.User, key.Span, out Row row) == Lookup.WouldBlock
        || (usesValue && (row.HasAddress || row.Revisions.Lease != 0));

    // Follows the marks that HistoryWriter.TrimToSize reads before each entry.
    private static bool TrimReadsDisk(IRevisionEngine engine, StoreHead head)
    {
        long start = head.Start.Offset;
        while (head.EndOffset - start > head.Limits.HistoryBytes && start / head.ChunkBytes < head.TailChunk)
        {
            byte[] key = SystemRows.KeyOf(SystemTable.History, start / head.ChunkBytes);
            if (engine.TryFind(KeySpace.System, key, out Row chunk) != Lookup.Found)
            {
                return true;
            }

            HistoryMark next = SystemRows.MarkOf(chunk);
            if (head.Holds is [var oldest, ..] && next.Revision > oldest.Revision
                && head.EndOffset - start <= head.Limits.HeldBytes)
            {
                break;
            }

            start = next.Offset;
        }

        return false;
    }

    private static bool IsWrite(KeyValueOperation operation) =>
        operation.Kind is KeyValueOperationKind.Put or KeyValueOperationKind.Append;

    private static bool AddsRows(ReadOnlyMemory<byte> command) =>
        LinkCommand.IsOne(command.Span) ? LinkCommand.AddsData(command.Span) :
        StoreCommand.TryRead(command, out StoreCommand header) && (header.Kind == StoreCommandKind.Grant
            || header.Kind is StoreCommandKind.GrantChosen or StoreCommandKind.CreateIndex
                or StoreCommandKind.BuildIndex
            || (header.Kind == StoreCommandKind.Import && ImportRequest.TryRead(header.Body)?.Step == ImportStep.Stage)
            || (header.Kind == StoreCommandKind.EtcdTransaction && EtcdCosts.AddsData(header.Body))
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

        if (StoreCommand.TryRead(command, out StoreCommand header) && header.Kind == StoreCommandKind.EtcdTransaction)
        {
            return EtcdCosts.AddsKeys(header.Body, state);
        }

        return header.Kind != StoreCommandKind.Transaction
            || TransactionCodec.TryRead(header.Body)!.Operations.Any(operation => operation.Kind switch
            {
                TxnOperationKind.Put => IsStamped(operation) || Grows(operation.Key, operation.HasExpiry),
                TxnOperationKind.Increment => Grows(operation.Key, isLeased: false),
                TxnOperationKind.SetExpiry => operation.HasExpiry && HasNoLease(operation.Key),
                _ => false,
            });

        bool HasNoLease(ReadOnlyMemory<byte> key) =>
            state.TryFind(KeySpace.User, key.Span, out Row row) == Lookup.Found && row.Revisions.Lease == 0;

        bool Grows(ReadOnlyMemory<byte> key, bool isLeased) =>
            state.TryFind(KeySpace.User, key.Span, out _) == Lookup.Absent || (isLeased && HasNoLease(key));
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

        return AnyInBatch(command, state, matches);
    }

    private static bool AnyInBatch<TState>(
        ReadOnlyMemory<byte> command, TState state, Func<KeyValueOperation, TState, bool> matches)
    {
        try
        {
            for (int left = KeyValueCommandCodec.ReadCount(ref command); left > 0; left--)
            {
                if (matches(KeyValueCommandCodec.ReadOperation(ref command, out _), state))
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
