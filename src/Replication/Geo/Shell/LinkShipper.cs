using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Replication.Geo.State;
using Replication.Indexing;
using Replication.Raft.Primitives;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Geo.Shell;

/// <summary>The source's side of a link: streams snapshots and changes, and holds history for the standby.</summary>
internal sealed class LinkShipper(LinkedReplica replica)
{
    private static readonly TimeSpan Heartbeat = TimeSpan.FromMilliseconds(500);

    // Each batch costs the standby a log entry.
    private static readonly TimeSpan BatchDelay = TimeSpan.FromMilliseconds(4);
    // A managed link's stream ends after this long without a change, so that an idle group costs nothing.
    private static readonly TimeSpan IdleTime = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan MinHoldInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxHoldInterval = TimeSpan.FromHours(1);

    private readonly ConcurrentDictionary<long, (long Revision, Instant At)> _holds = new(1, 0);

    /// <summary>Moves a link's hold along with its standby.</summary>
    public ValueTask AdvanceHoldAsync(Link link, PeerState standby, CancellationToken cancellationToken)
    {
        long revision = standby.Needs!.Value;
        revision = revision == standby.Position.Revision ? revision : HoldForSeed(revision);
        TimeSpan repeatAfter = replica.Data.LacksHold(link.Id, revision) ? MinHoldInterval : MaxHoldInterval;
        if (_holds.TryGetValue(link.Id, out var last)
            && replica.Group.Now < last.At + (last.Revision == revision ? repeatAfter : MinHoldInterval))
        {
            return ValueTask.CompletedTask;
        }

        _holds[link.Id] = (revision, replica.Group.Now);
        return replica.Data.HoldAsync(link.Id, revision, cancellationToken);
    }

    /// <summary>Streams changes until the role changes. A message without a position is a heartbeat.</summary>
    public async IAsyncEnumerable<LinkMessage> StreamChangesAsync(
        Link link, LinkPosition cursor, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        if (replica.Head is { FirstKept: long first } log && first > cursor.FirstKept && first <= cursor.Revision + 1)
        {
            // A full standby refuses records, so the trim that makes room travels alone.
            Require(log, link, cursor);
            LinkPosition trimmed = cursor with { FirstKept = first, Settings = log.SettingsAt(cursor.Revision) };
            yield return LinkMessage.Reply with { Position = trimmed };
        }

        using LinkReservation memory = replica.Environment.Sending.For(link.Peer.ClusterId);
        BatchSize size = new(replica.BatchBytes);
        Instant idleAt = replica.Group.Now + IdleTime;
        for (Instant confirmAt = replica.Group.Now + Heartbeat; !link.IsManaged || replica.Group.Now < idleAt;)
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (replica.Group.Now >= confirmAt)
            {
                // A node that is cut off from its cluster ends the stream, and the standby finds another.
                await replica.CatchUpAsync(cancellationToken).ConfigureAwait(false);
                confirmAt = replica.Group.Now + Heartbeat;
            }

            HybridTimestamp seen = replica.LogTime;
            LinkMessage batch = replica.Read((state, head) => ReadBatch(state, head, link, cursor, size.Bytes));
            long cost = LinkReservation.CostOf(batch);
            if (!memory.TryRenew(cost))
            {
                // A batch's size is known only once it is read. One that has to wait is dropped and read again.
                batch = LinkMessage.Reply;
                await foreach (LinkMessage heartbeat in memory
                    .WaitWithHeartbeatsAsync(cost, batch, replica, cancellationToken).ConfigureAwait(false))
                {
                    yield return heartbeat;
                }

                continue;
            }

            size.Grow();
            cursor = batch.Position ?? cursor;
            idleAt = batch.Position is null ? idleAt : replica.Group.Now + IdleTime;
            yield return batch;
            if (batch.Position is null && link.IsManaged && replica.State.Role == GeoRole.Draining)
            {
                // Nothing follows, and the group may have to wait for thousands of others.
                yield break;
            }

            // The batch stays in memory until the next message replaces it.
            if (batch.IsDone && !memory.KeepsOthersWaiting)
            {
                await replica.Group.DelayAsync(BatchDelay, cancellationToken).ConfigureAwait(false);
                await replica.WaitAsync(() => replica.LogTime != seen, Heartbeat, cancellationToken)
                    .ConfigureAwait(false);
            }
        }
    }

    /// <summary>Streams the rest of a snapshot, or a new one.</summary>
    public async IAsyncEnumerable<LinkMessage> StreamSnapshotAsync(
        Link link, SeedProgress? seed, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        seed ??= replica.Read((state, head) => new SeedProgress(
            LinkedReplica.PositionOf(state, head) with
            {
                Settings = head.SettingsAt(head.Revision),
                Indexes = ShippedIndexes.Encode(head.Indexes, head.Revision),
            },
            []));
        await replica.Data.HoldAsync(link.Id, HoldForSeed(seed.At.Revision), cancellationToken).ConfigureAwait(false);
        await replica.Group.LeaveStepAsync();
        using LinkReservation memory = replica.Environment.Sending.For(link.Peer.ClusterId);
        BatchSize size = new(replica.BatchBytes);
        while (seed is { Next: { } start, At: var at })
        {
            cancellationToken.ThrowIfCancellationRequested();
            LinkMessage page = replica.Read(ReadPage);
            long cost = LinkReservation.CostOf(page);
            if (!memory.TryRenew(cost))
            {
                page = LinkMessage.Reply with { Seed = seed, Payload = ShippedChange.Encode([]) };
                await foreach (LinkMessage heartbeat in memory
                    .WaitWithHeartbeatsAsync(cost, page, replica, cancellationToken).ConfigureAwait(false))
                {
                    yield return heartbeat;
                }

                continue;
            }

            size.Grow();
            seed = page.Seed;
            yield return page;

            LinkMessage ReadPage(EngineSnapshot state, GroupHead head)
            {
                Require(head, link, at);
                (List<ShippedChange> rows, byte[]? next) =
                    replica.Data.ReadSnapshot(state, at.Revision, link.Prefix, start, size.Bytes) ?? throw Gone(at);
                SeedProgress reached = seed! with { Next = next };
                return LinkMessage.Reply with { Seed = reached, Payload = ShippedChange.Encode(rows) };
            }
        }
    }

    // A log has no snapshot apart from its records, so a copy in progress needs them all.
    private long HoldForSeed(long revision) => replica.Head?.FirstKept is null ? revision : 0;

    private LinkMessage ReadBatch(EngineSnapshot state, GroupHead head, Link link, LinkPosition cursor, int maxBytes)
    {
        Require(head, link, cursor);
        LinkPosition end = LinkedReplica.PositionOf(state, head);

        // A standby that had no identity at its revision takes the source's, even if nothing is written.
        if (end.Point == cursor.Point && (cursor.Segments is null || end.SegmentId == cursor.SegmentId))
        {
            return LinkMessage.Reply with { IsDone = true };
        }

        (List<ShippedChange> changes, long revision, HybridTimestamp timestamp) =
            replica.Data.ReadChanges(state, cursor.Revision, link.Prefix, maxBytes) ?? throw Gone(cursor);

        // The next revision may share this one's timestamp.
        bool isAll = revision == end.Revision;
        end = end with
        {
            Settings = head.SettingsAt(revision),
            Indexes = ShippedIndexes.Encode(head.Indexes, revision),
            Segments = HistorySegments.Between(end.Segments, cursor.Revision, revision),
        };
        return LinkMessage.Reply with
        {
            Position = isAll ? end : end with { Revision = revision, Closed = timestamp.Value - 1 },
            Payload = ShippedChange.Encode(changes),
            IsDone = isAll,
        };
    }

    private void Require(GroupHead head, Link link, LinkPosition position)
    {
        if (head.Geo.Find(link.Name)?.Id != link.Id || !LinkRules.Ships(head.Geo, link))
        {
            throw new LinkException(LinkError.WrongState, $"The source no longer ships link '{link.Name}'.");
        }

        // A former primary may have trimmed records that its successor keeps.
        if (head.Check(position.Point) != StoreError.None || position.FirstKept > head.FirstKept
            || !HistorySegments.Agrees(head.Segments, position.Revision, position.SegmentId))
        {
            throw Gone(position);
        }
    }

    private LinkException Gone(LinkPosition position) => new(
        LinkError.Compacted,
        $"The source no longer has the history of '{replica.Group.Name}' after revision {position.Revision}. If this "
        + $"repeats, {(position.FirstKept is null ? "raise MaxHeldHistoryBytes" : "trim later")} there or speed up the "
        + "link.");
}
