using System.Collections.Concurrent;
using Replication.Geo.State;
using Replication.Raft.Primitives;

namespace Replication.Geo.Shell;

/// <summary>Remembers what the other ends of a group's links said, and derives their status. Thread-safe.</summary>
internal sealed class PeerWatch(LinkedReplica replica, RecoveryPoint recoveryPoint, LinkErrors errors)
{
    // A switchover that works is over sooner.
    private static readonly TimeSpan DrainTime = TimeSpan.FromSeconds(5);

    private readonly ConcurrentDictionary<long, Contact> _contacts = new(concurrencyLevel: 1, capacity: 0);
    private readonly ConcurrentDictionary<long, PeerReply> _replies = new(concurrencyLevel: 1, capacity: 0);
    private readonly ConcurrentDictionary<long, Instant> _unanswered = new(concurrencyLevel: 1, capacity: 0);
    private volatile Drain? _drain;

    /// <summary>Gets how long this node has seen its cluster draining for the current switchover.</summary>
    public TimeSpan DrainingFor
    {
        get
        {
            GeoState state = replica.State;
            Drain? drain = _drain = state.Role != GeoRole.Draining ? null
                : _drain is { } same && (same.Epoch, same.Attempt) == (state.Epoch, state.Attempt) ? same
                : new(state.Epoch, state.Attempt, replica.Group.Now);
            return replica.Group.Now - drain?.Since ?? TimeSpan.Zero;
        }
    }

    public PeerReply? LastReplyOf(Link link) => _replies.GetValueOrDefault(link.Id);

    public PeerState? LastStateOf(Link link) => _contacts.GetValueOrDefault(link.Id)?.Peer;

    /// <summary>Tells whether the source last said that it is somewhere else than this copy.</summary>
    public bool HasNews(Link link) =>
        LastStateOf(link) is { Ships: true, Position: var at } && replica.Head is { } head
        && (!head.HasData || head.Geo.IsFailingBack || head.Progress.Seed is not null
            || at.Point != new StorePosition(0, head.HistoryId, head.Revision, new(head.Progress.Closed))
            || at.SegmentId != HistorySegments.IdAt(head.Segments, head.Revision));

    /// <summary>Gets how long this node has been calling the other end without a reply.</summary>
    public TimeSpan SilenceOf(Link link) =>
        _unanswered.TryGetValue(link.Id, out Instant since) ? replica.Group.Now - since : TimeSpan.Zero;

    /// <summary>Notes that a call or heartbeat is about to be sent.</summary>
    public void Asking(Link link) => _unanswered.TryAdd(link.Id, replica.Group.Now);

    /// <summary>Notes a reply, with or without a state.</summary>
    public void Answered(Link link) => _unanswered.TryRemove(link.Id, out _);

    public void Replied(Link link, PeerState peer, Instant sentAt)
    {
        Answered(link);

        // A standby that has stopped, or does not know its recovery point yet, may still have what it had.
        Proof? proof = peer.FollowsAnother(link) ? null
            : peer.Rpo is { } rpo ? new(rpo, sentAt, replica.State.Epoch, peer.Position.Revision)
            : ProofAfter(link, peer.Position);
        _contacts[link.Id] = new(sentAt, peer, proof);
        _replies[link.Id] = new(sentAt, replica.Group.Now, peer);
    }

    /// <summary>Notes that the other end has lost the link, and so perhaps its data.</summary>
    public void Forget(Link link)
    {
        _contacts.TryRemove(link.Id, out _);
        _replies.TryRemove(link.Id, out _);
    }

    /// <summary>Notes a request. Its recovery point is ignored, because its age is unknown.</summary>
    public void Requested(Link link, PeerState peer) => _contacts[link.Id] = new(
        replica.Group.Now,

        // Only the standby's leader knows a problem, and replies come from it.
        peer with { Problem = LastReplyOf(link)?.Peer.Problem },
        _contacts.GetValueOrDefault(link.Id)?.Proof);

    /// <summary>Notes that a stream has delivered a message. On a congested line, calls may fail meanwhile.</summary>
    public void Heard(Link link)
    {
        if (LastReplyOf(link) is { } last)
        {
            _replies.TryUpdate(link.Id, last with { HeardAt = replica.Group.Now }, last);
        }
    }

    /// <inheritdoc cref="LogInfo.StandbyPosition"/>
    public long? CopiedThrough(GroupHead head) => head.Geo.Role is GeoRole.Primary or GeoRole.Draining
        ? head.Geo.Links.Where(link => link.IsWhole).Min(link => CopiedThrough(head, link))
        : null;

    private long? CopiedThrough(GroupHead head, Link link)
    {
        // A former primary counts as unknown. After its failback, a store can catch up long before its log.
        return LastStateOf(link) switch
        {
            { HasStopped: true } => null,
            { Role: GeoRole.Standby, Position: var at } when head.Check(at.Point) == StoreError.None
                && HistorySegments.Agrees(head.Segments, at.Revision, at.SegmentId) => at.Revision,
            _ => 0,
        };
    }

    public LinkStatus StatusOf(Link link, GroupHead head)
    {
        Contact? last = _contacts.GetValueOrDefault(link.Id);
        bool isSource = link.Name == head.Geo.SourceName;
        long? lag = head.Geo.Role == GeoRole.Standby
            ? (isSource && head.HasData && last is { Peer.Ships: true } ? last.Peer.Position.Revision - head.Revision
                : null)
            : head.Revision - CopiedBy(last?.Peer, link);
        lag = head.WritesIn(lag);
        return new LinkStatus(link.Name, link.Peer)
        {
            PeerRole = last?.Peer.Role,
            Prefix = link.Prefix,
            Arbiter = link.Arbiter,
            IsManaged = link.IsManaged,
            IsPaused = isSource ? link.IsPaused : last?.Peer.IsPaused == true,
            Lag = lag < 0 ? 0 : lag,
            Rpo = isSource ? OwnRpo(head.Geo)
                : last?.Proof is { } proof && proof.Epoch == head.Geo.Epoch ? proof.Rpo + replica.Since(proof.At)
                : null,
            SinceContact = replica.Group.Now - last?.At,
            Error = link.IsManaged
                ? errors.Of(link, LinkJob.Probe) ?? LinkHealth.ManagedProblem(head, last?.Peer)
                    ?? errors.Of(link, LinkJob.Copy)
                : LinkHealth.OwnProblem(head, link, last?.Peer)
                ?? (isSource && DrainingFor > DrainTime ? LinkHealth.StuckDraining(link) : null)
                ?? errors.Of(link, LinkJob.Arbiter) ?? errors.Of(link, LinkJob.Probe) ?? errors.Of(link, LinkJob.Copy)
                ?? LinkHealth.PeerProblem(head.Geo, link, last?.Peer, replica.Environment.Limits),
        };
    }

    // While it copies a snapshot, a standby needs the history after a revision that it does not have yet.
    private static long? CopiedBy(PeerState? peer, Link link) =>
        peer is not null && peer.Needs == peer.Position.Revision && !peer.FollowsAnother(link) ? peer.Needs : null;

    private TimeSpan? OwnRpo(GeoState state) =>
        state.StoppedAfter is not null && recoveryPoint.ProvenAt is { } at ? replica.Since(at) : recoveryPoint.Age;

    private Proof? ProofAfter(Link link, LinkPosition at) =>
        _contacts.GetValueOrDefault(link.Id)?.Proof is { } proof && at.Revision >= proof.Revision
        && replica.Head is { } head && head.Check(at.Point) == StoreError.None
        && HistorySegments.Agrees(head.Segments, at.Revision, at.SegmentId)
            ? proof
            : null;

    private sealed record Contact(Instant At, PeerState Peer, Proof? Proof);

    /// <summary>A standby's recovery point, and the epoch here and the revision there when it was asked.</summary>
    private sealed record Proof(TimeSpan Rpo, Instant At, long Epoch, long Revision);

    private sealed record Drain(long Epoch, long Attempt, Instant Since);
}

/// <summary>The last reply over a link, when it was requested, and when any reply or stream last arrived.</summary>
internal sealed record PeerReply(Instant SentAt, Instant HeardAt, PeerState Peer);
