using Replication.Groups.Shell;
using Replication.Kv.History;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Kv.Shell;

/// <summary>Reads the changes that this node has applied. Thread-safe.</summary>
internal sealed class ChangeFeed(LocalReplica replica)
{
    public async ValueTask<ChangeBatch> ReadAsync(ChangeQuery query, CancellationToken cancellationToken)
    {
        HistoryMark position = await SeekAsync(query, cancellationToken).ConfigureAwait(false);
        await StepLoop.LeaveAsync();
        return ReadHistory(position, (history, head) =>
        {
            List<KeyValueChange> changes = history.ReadChanges(ref position, query);
            return new ChangeBatch
            {
                Changes = changes,
                Position = PositionOf(position, head),
                HasMore = position.Revision < head.Revision,
                Node = replica.Node,
            };
        });
    }

    /// <summary>Finds the position after which a query starts.</summary>
    public async ValueTask<HistoryMark> SeekAsync(ChangeQuery query, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        if (query.FromRevision == 0)
        {
            await replica.CatchUpLocallyAsync(cancellationToken).ConfigureAwait(false);
        }

        // A query with a history id continues after a position, so an error is about that position.
        long named = query.HistoryId == 0 ? query.FromRevision : Math.Max(0, query.FromRevision - 1);
        StoreHead reached = await replica.ReachAsync(
            new StorePosition(0, query.HistoryId, Math.Max(0, query.FromRevision - 1), query.AfterTimestamp),
            () => $"revision {named}", cancellationToken).ConfigureAwait(false);
        await replica.Group.LeaveStepAsync();
        replica.RequireCopied(reached, query.Range);
        long after = query.FromRevision == 0 ? reached.Revision : query.FromRevision - 1;
        return after + 1 >= reached.OldestChange
            ? ReadHistory(
                new HistoryMark(after, default, reached.EndOffset),
                (history, _) => history.FindLast(mark => mark.Revision <= after) with { Revision = after })
            : throw StoreErrors.Of(replica.Name, StoreError.Compacted, reached.OldestChange, $"revision {after + 1}");
    }

    /// <summary>Finds the end of a revision that a head includes.</summary>
    public HistoryMark Find(long revision, StoreHead head) => ReadHistory(
        new HistoryMark(revision, default, head.EndOffset),
        (history, _) => history.FindLast(mark => mark.Revision <= revision) with { Revision = revision });

    /// <summary>Finds the end of the published history.</summary>
    public (HistoryMark End, StoreHead Head) FindEnd() => ReadHistory(
        new HistoryMark(long.MaxValue, default, long.MaxValue),
        static (history, head) => (history.FindLast(_ => true) with { Revision = head.Revision }, head));

    /// <summary>Tells whether a head has all history after a position.</summary>
    public static bool Retains(StoreHead head, in HistoryMark after) =>
        after.Revision >= head.Start.Revision && after.Offset >= head.Start.Offset;

    public StorePosition PositionOf(in HistoryMark mark, StoreHead head) =>
        new(replica.StoreId, head.HistoryId, mark.Revision, mark.Timestamp);

    public KeyValueStoreException Compacted(StoreHead head, in HistoryMark after) =>
        StoreErrors.Of(replica.Name, StoreError.Compacted, head.OldestChange, $"revision {after.Revision + 1}");

    /// <summary>Runs a read of the history after a position, or throws if that has been compacted.</summary>
    public T ReadHistory<T>(HistoryMark after, Func<HistoryReader, StoreHead, T> read) =>
        replica.Read((feed: this, replica, after, read), static (snapshot, call) =>
        {
            var state = (EngineSnapshot)snapshot;
            var head = (StoreHead)state.Metadata!;
            return Retains(head, call.after)
                ? call.read(new HistoryReader(state, head, call.replica.Cache), head)
                : throw call.feed.Compacted(head, call.after);
        });
}
