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
        return Read(position, query).Batch;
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

    /// <summary>Reads the next batch, and returns it with its end.</summary>
    public (ChangeBatch Batch, HistoryMark End) Read(
        HistoryMark position, ChangeQuery query, RecentChanges? shared = null) =>
        ReadHistory(position, (history, head) =>
        {
            IReadOnlyList<KeyValueChange> changes =
                shared?.Read(history, head, ref position, query) ?? history.ReadChanges(ref position, query);
            return (BatchOf(changes, position, head), position);
        });

    /// <summary>Indexes the keys of about the next <paramref name="bytes"/> of history.</summary>
    public (ChangeIndex Keys, HistoryMark End) ReadKeys(HistoryMark position, int bytes) =>
        ReadHistory(position, (history, head) =>
        {
            ChangeIndex keys = history.BuildIndex(position.Offset, Math.Min(head.EndOffset, position.Offset + bytes));
            return (keys, history.FindLast(mark => mark.Offset <= keys.EndOffset));
        });

    public ChangeBatch BatchOf(IReadOnlyList<KeyValueChange> changes, in HistoryMark end, StoreHead head) => new()
    {
        Changes = changes,
        Position = new StorePosition(replica.StoreId, head.HistoryId, end.Revision, end.Timestamp),
        HasMore = end.Revision < head.Revision,
        Node = replica.Node,
    };

    private T ReadHistory<T>(HistoryMark after, Func<HistoryReader, StoreHead, T> read) =>
        replica.Read((replica, after, read), static (snapshot, call) =>
        {
            var state = (EngineSnapshot)snapshot;
            var head = (StoreHead)state.Metadata!;
            return call.after.Revision >= head.Start.Revision && call.after.Offset >= head.Start.Offset
                ? call.read(new HistoryReader(state, head, call.replica.Cache), head)
                : throw StoreErrors.Of(
                    call.replica.Name, StoreError.Compacted, head.OldestChange, $"revision {call.after.Revision + 1}");
        });
}
