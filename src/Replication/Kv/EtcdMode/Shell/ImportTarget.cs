using Replication.Geo.State;
using Replication.Kv.History;
using Replication.Kv.Importing;
using Replication.Kv.Machine;
using Replication.Kv.Shell;
using Replication.Primitives;
using Replication.Sessions;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Kv.EtcdMode.Shell;

/// <summary>Runs the steps of an import on a node of the receiving store.</summary>
internal sealed class ImportTarget(KeyValueStore store)
{
    public const string HowToEmpty = "An import needs an empty store. To discard its contents, run 'replication "
        + "delete --all --in-steps', and 'replication lease revoke ID' for each lease in 'replication lease list'.";

    private const int MaxPageBytes = KeyValueFormat.ValueBytesMax + (2 * KeyValueFormat.KeyBytesMax);

    private readonly LocalReplica _replica = store.Replica;

    /// <summary>Shortens a key for a message.</summary>
    public static string Quote(ReadOnlySpan<byte> key) => $"'{Excerpt.Of(key)}'";

    public async ValueTask<ImportReply> RunAsync(ImportRequest request, CancellationToken cancellationToken)
    {
        if (_replica.Group.Presence is not null)
        {
            return new(0, EtcdServing.ExplainPlaced(_replica.Group.Name));
        }

        await _replica.RequireHeadAsync(cancellationToken).ConfigureAwait(false);
        if (request.Page.Length > MaxPageBytes || request.ReadPage() is not { } page)
        {
            return Refuse(ImportRefusal.Malformed);
        }

        if (page.Select(FindExcess).FirstOrDefault(excess => excess is not null) is { } problem)
        {
            return new(0, problem);
        }

        if (request.Step is ImportStep.Check or ImportStep.Verify)
        {
            await _replica.CatchUpLocallyAsync(cancellationToken).ConfigureAwait(false);
            await _replica.Group.LeaveStepAsync();
            return _replica.Read(request, (state, read) => read.Step == ImportStep.Check
                ? Check((EngineSnapshot)state, read)
                : Verify((EngineSnapshot)state, read, page));
        }

        long result = await new StoreWriter(_replica)
            .ExecuteAsync(StoreCommand.Of(request), WriteStamp.Unstamped, "the import", cancellationToken)
            .ConfigureAwait(false);
        return result < 0 ? Refuse((ImportRefusal)result) : new(result);
    }

    private static string? FindDifference(EngineSnapshot state, ReadOnlyMemory<byte> from, List<ShippedChange> page)
    {
        using IEnumerator<Row> rows = state.Rows(KeySpace.Staging, from, default).GetEnumerator();
        foreach (ShippedChange item in page)
        {
            if (item.Key.IsEmpty)
            {
                if (state.Row(SystemTable.StagedLeases, item.Lease)?.Revisions.Create != item.LeaseTerm)
                {
                    return $"lease {item.Lease:x}";
                }
            }
            else if (!rows.MoveNext() || !rows.Current.Key.Span.SequenceEqual(item.Key.Span)
                || rows.Current.Revisions != ImportMachine.RevisionsOf(item)
                || !state.RecordOf(rows.Current).Value.Span.SequenceEqual(item.Value.Span))
            {
                return $"key {Quote(item.Key.Span)}";
            }
        }

        return page is [] && rows.MoveNext() ? $"key {Quote(rows.Current.Key.Span)}" : null;
    }

    private ImportReply Check(EngineSnapshot state, in ImportRequest request)
    {
        var head = (StoreHead)state.Metadata!;
        bool isSameSource = head.Import.Phase == ImportPhase.Done && head.Import.SourceId == request.SourceId
            && head.Import.SourceRevision <= request.SourceRevision;
        bool hasKeys = state.Rows(KeySpace.User, default, default, withValues: false).Any();
        return ImportMachine.Check(state, head) switch
        {
            ImportRefusal.NotEmpty when isSameSource && hasKeys =>
                new(head.Revision) { ImportedAt = head.Import.SourceRevision },
            ImportRefusal.NotEmpty => new(0,
                $"Store '{store.Name}' still holds {(hasKeys ? "keys and" : "no keys, but")} "
                + $"{head.Leases} {(head.Leases == 1 ? "lease" : "leases")}. {HowToEmpty}"),
            { } refusal => Refuse(refusal),
            null => new(head.Revision),
        };
    }

    private ImportReply Verify(EngineSnapshot state, in ImportRequest request, List<ShippedChange> page)
    {
        var head = (StoreHead)state.Metadata!;
        return !head.Import.IsStaging(request.Id) ? Refuse(ImportRefusal.Replaced)
            : FindDifference(state, request.From, page) is { } place
                ? new(0, $"The copy differs from etcd at {place}. Check that the address leads to one healthy member.")
            : new(head.Revision);
    }

    private string? FindExcess(ShippedChange item)
    {
        int keyBytes = store.Limits.KeyBytesMax;
        int valueBytes = Math.Max(store.Limits.ValueBytesMax, EtcdPut.MaxValueBytes);
        return item.Key.Length > keyBytes
            ? $"Key {Quote(item.Key.Span)} has {item.Key.Length} bytes, and the limit is {keyBytes}. Raise KeyBytesMax."
            : item.Value.Length > valueBytes
                ? $"The value of {Quote(item.Key.Span)} has {item.Value.Length} bytes, and the limit is {valueBytes}. "
                    + "Raise ValueBytesMax."
                : null;
    }

    private ImportReply Refuse(ImportRefusal refusal) => new(0, refusal switch
    {
        ImportRefusal.NotEmpty => $"Store '{store.Name}' has keys or leases. {HowToEmpty}",
        ImportRefusal.Linked => $"Store '{store.Name}' has links. Delete them, and create them after the import.",
        ImportRefusal.Replaced =>
            $"This import into '{store.Name}' was abandoned, or ended by another import or a new epoch.",
        ImportRefusal.TooManyLeases =>
            $"The source has more than the {_replica.Head!.Limits.Leases} leases that are allowed. Raise MaxLeases.",
        _ => "A step of the import is malformed, or has revisions that contradict each other or exceed 2^51.",
    });
}
