using Replication.Raft.Log;
using Replication.Raft.Primitives;
using Replication.Raft.Quorums;

namespace Replication.Raft.Progress;

/// <summary>The progress of all peers, in order of node id, and what a majority of the voters has reached.</summary>
/// <remarks>While a change of membership is under way, that is a majority of both configurations
/// (thesis §4.3).</remarks>
internal sealed class PeerTable(RaftConfig config)
{
    private const int RulesMax = 64;
    private PeerProgress[] _peers = [];
    private VoterSet _voters = new([], config.NodeId, []);
    private VoterSet? _outgoing;
    private CopySet[] _copies = [];
    private bool _mayLead;

    // What callers ask for beyond that: a handful of rules, again and again.
    private readonly Dictionary<CopyRule, CopySet[]> _rules = [];
    private IReadOnlyList<RaftMember> _members = [];

    /// <summary>Gets whether one of the peers is a witness.</summary>
    public bool HasWitness { get; private set; }

    /// <summary>Gets the peers.</summary>
    public ReadOnlySpan<PeerProgress> All => _peers;

    /// <summary>Gets a peer by its place.</summary>
    /// <param name="at">From 0 on.</param>
    public PeerProgress this[int at] => _peers[at];

    /// <summary>Gets a peer.</summary>
    /// <param name="id">Its node.</param>
    /// <returns>Null if it is no member, or is this node.</returns>
    public PeerProgress? Find(NodeId id)
    {
        foreach (PeerProgress peer in _peers)
        {
            if (peer.Id == id)
            {
                return peer;
            }
        }

        return null;
    }

    /// <summary>Takes a membership over; who stays keeps its progress, and who comes back begins anew: it may have lost
    /// its disk meanwhile.</summary>
    /// <param name="membership">The membership.</param>
    /// <param name="next">The next index to send to who is new.</param>
    /// <param name="now">The current moment.</param>
    /// <param name="leavesAt">On a leader the entry that holds it: who isn't in it any more still receives that entry;
    /// zero elsewhere.</param>
    public void Update(Membership membership, LogIndex next, Instant now, LogIndex leavesAt)
    {
        SortedDictionary<NodeId, PeerProgress> peers = [];
        foreach (RaftMember member in membership.Outgoing.Concat(membership.Members))
        {
            if (member.Id != config.NodeId)
            {
                PeerProgress peer = Find(member.Id) is { IsLeaving: false } known
                    ? known : NewPeer(member.Id, next, now);
                peer.Priority = member.Priority;
                peer.IsVoter = membership.Members.Any(other => other.Id == member.Id && other.Role == MemberRole.Voter);
                peer.MayLead = membership.MayLead(member.Id);
                peer.IsWitness = !member.HoldsData;
                peers[member.Id] = peer;
            }
        }

        foreach (PeerProgress peer in _peers)
        {
            if (leavesAt > LogIndex.Zero && peers.TryAdd(peer.Id, peer))
            {
                peer.IsVoter = false;
                peer.MayLead = false;
                peer.LeavesAt = peer.IsLeaving ? peer.LeavesAt : leavesAt;
            }
        }

        _peers = [.. peers.Values];
        _voters = new VoterSet(membership.Members, config.NodeId, _peers);
        _outgoing = membership.IsJoint ? new VoterSet(membership.Outgoing, config.NodeId, _peers) : null;
        _members = membership.Members;
        _mayLead = membership.MayLead(config.NodeId);
        _rules.Clear();
        HasWitness = Array.Exists(_peers, peer => peer.IsWitness);
        _copies =
        [
            .. CopySet.Of(config.CommitRule, membership.Members, config.NodeId, this),
            .. membership.IsJoint ? CopySet.Of(config.CommitRule, membership.Outgoing, config.NodeId, this) : [],
        ];
    }

    /// <summary>Notes that the leader is about to append entries: who had everything lacks them from now on.</summary>
    /// <param name="last">Its last entry before them.</param>
    /// <param name="now">The current moment.</param>
    public void EntriesFollow(LogIndex last, Instant now)
    {
        foreach (PeerProgress peer in _peers)
        {
            peer.EntriesFollow(last, now);
        }
    }

    /// <summary>Forgets removed members that know of it, or can't be told: they are away, or so far behind that they
    /// need a snapshot.</summary>
    /// <param name="now">The current moment.</param>
    public void ForgetRemoved(Instant now)
    {
        for (int at = _peers.Length - 1; at >= 0; at--)
        {
            if (HasGone(_peers[at]))
            {
                _peers = [.. _peers[..at], .. _peers[(at + 1)..]];
            }
        }

        bool HasGone(PeerProgress peer) =>
            peer.IsLeaving
            && (LogIndex.Min(peer.MatchIndex, peer.CommitTold) >= peer.LeavesAt
                || peer.Mode == ProgressMode.Snapshot
                || !peer.IsActive(now));
    }

    /// <summary>Gets the highest index that is durable on a majority, and wherever else the commit rule asks
    /// for.</summary>
    /// <param name="own">What is durable on this node: its disk counts as one peer's (thesis §10.2.1).</param>
    public LogIndex MatchedByQuorum(LogIndex own)
    {
        LogIndex reached = new(Reached(own.Value, static peer => peer.MatchIndex.Value));
        return LogIndex.Min(reached, ReachedIn(_copies, own));
    }

    /// <summary>Gets up to which entry everything is durable wherever a rule asks for.</summary>
    /// <param name="rule">The rule.</param>
    /// <param name="own">What is durable on this node.</param>
    public LogIndex CopiedTo(CopyRule rule, LogIndex own)
    {
        if (!_rules.TryGetValue(rule, out CopySet[]? copies))
        {
            if (_rules.Count == RulesMax)
            {
                _rules.Clear();
            }

            copies = [.. CopySet.Of(rule, _members, config.NodeId, this)];
            _rules.Add(rule, copies);
        }

        return ReachedIn(copies, own);
    }

    /// <summary>Gets how far a witness may be sent: no further than what is durable on this node, and on every peer
    /// that could take the lead over and answers.</summary>
    /// <param name="own">What is durable on this node.</param>
    /// <param name="log">Its log.</param>
    /// <param name="commit">Its commit index.</param>
    /// <param name="now">The current moment.</param>
    /// <remarks>A witness refuses its vote to who has less than itself. Had it more than all who hold data, nobody
    /// could lead any more; had it more than the one that is left, that one would have to wait for another's
    /// return. The copy of a leader that is being removed doesn't count: it never returns as a voter.</remarks>
    public LogIndex WitnessLimit(LogIndex own, RaftLog log, LogIndex commit, Instant now)
    {
        LogIndex limit = own;
        foreach (PeerProgress peer in _peers)
        {
            if (peer.MayLead && peer.IsAhead(own, log.BytesBetween(peer.MatchIndex, commit), now))
            {
                limit = LogIndex.Min(limit, peer.MatchIndex);
            }
        }

        return _mayLead ? limit : LogIndex.Min(limit, MatchedByBestVoter());
    }

    /// <summary>Gets on how many nodes that may lead an entry is known to be durable, this one included.</summary>
    /// <param name="index">The entry.</param>
    /// <param name="own">What is durable on this node.</param>
    public int DataCopies(LogIndex index, LogIndex own)
    {
        int copies = own >= index ? 1 : 0;
        foreach (PeerProgress peer in _peers)
        {
            copies += peer.IsVoter && peer.MatchIndex >= index ? 1 : 0;
        }

        return copies;
    }

    /// <summary>Gets whether this node and one other are a majority.</summary>
    /// <param name="peer">The other; this node itself counts once.</param>
    public bool IsMajorityWith(NodeId peer) =>
        _voters.IsMajorityWith(peer) && (_outgoing is null || _outgoing.IsMajorityWith(peer));

    /// <summary>Gets the highest confirmation round that a majority answered.</summary>
    /// <param name="own">The latest round: this node confirms its own.</param>
    public long RoundOfMajority(long own) => Reached(own, static peer => peer.RoundAnswered);

    /// <summary>Gets the highest confirmation round to which a majority promised the leader its lease.</summary>
    /// <param name="own">The latest round: a leader votes for nobody.</param>
    public long RoundPromisedByMajority(long own) => Reached(own, static peer => peer.RoundPromised);

    /// <summary>Gets since when a majority, this node included, was heard.</summary>
    /// <param name="now">The current moment.</param>
    public Instant HeardFromMajority(Instant now) =>
        new(Reached(now.Nanoseconds, static peer => peer.HeardAt.Nanoseconds));

    /// <summary>Gets the lowest index that is durable on all members.</summary>
    /// <param name="own">What is durable on this node.</param>
    public LogIndex MatchedByAll(LogIndex own)
    {
        LogIndex lowest = own;
        foreach (PeerProgress peer in _peers)
        {
            lowest = peer.IsLeaving ? lowest : LogIndex.Min(lowest, peer.MatchIndex);
        }

        return lowest;
    }

    /// <summary>Gets the highest index that is durable on a peer that could be given the lead.</summary>
    public LogIndex MatchedByBestVoter()
    {
        LogIndex highest = LogIndex.Zero;
        foreach (PeerProgress peer in _peers)
        {
            highest = peer.IsVoter ? LogIndex.Max(highest, peer.MatchIndex) : highest;
        }

        return highest;
    }

    private static LogIndex ReachedIn(CopySet[] copies, LogIndex own)
    {
        LogIndex reached = new(long.MaxValue);
        foreach (CopySet each in copies)
        {
            reached = LogIndex.Min(reached, new LogIndex(each.Reached(own.Value)));
        }

        return reached;
    }

    private long Reached(long own, Func<PeerProgress, long> valueOf)
    {
        long reached = _voters.Reached(own, valueOf);
        return _outgoing is null ? reached : Math.Min(reached, _outgoing.Reached(own, valueOf));
    }

    private PeerProgress NewPeer(NodeId id, LogIndex next, Instant now)
    {
        PeerProgress peer = new(id, config);
        peer.Reset(next, now);
        return peer;
    }
}
