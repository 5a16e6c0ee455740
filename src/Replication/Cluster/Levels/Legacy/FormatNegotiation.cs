using Replication.Groups;
using Replication.Groups.Scheduling;
using Replication.Raft.Members;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Cluster.Levels.Legacy;

/// <summary>The exchange of releases 0.2 and 0.3, in which a group's leader asks every member for a newer format.
/// Stepped by the group's executor.</summary>
internal sealed class FormatNegotiation(NodeId self)
{
    /// <summary>The newest format that members negotiate. Later ones come from the cluster's level.</summary>
    public const int LastFormat = GroupFormat.Upgraded;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan FirstPollInterval = TimeSpan.FromMilliseconds(20);

    // An agreement expires, because the member may have been rolled back since.
    private static readonly TimeSpan AgreementLifetime = TimeSpan.FromSeconds(2);

    private readonly Dictionary<NodeId, (int Format, Instant AskedAt)> _agreements = [];
    private volatile long[] _waitingFor = [];
    private (Term Term, int Format) _listedIn;

    /// <summary>Gets the nodes that have not agreed, as far as this node knows. Thread-safe.</summary>
    public long[] WaitingFor => _waitingFor;

    public Instant LeadsSince { get; private set; }

    public Instant PollAt { get; private set; }

    /// <summary>Gets the newest allowed format that a node's release supports.</summary>
    /// <remarks>A transport that reports no versions could not tell old members from new ones.</remarks>
    public static int Supported(TurnContext turn, NodeId node, int allowed) =>
        allowed >= LastFormat && turn.Transport.SupportsFormat(node, LastFormat) ? LastFormat
        : allowed >= GroupFormat.Revisions && turn.Transport.Supports(node, Feature.Revisions) ? GroupFormat.Revisions
        : GroupFormat.First;

    public void Observe(Term term, int format)
    {
        if (_listedIn != (term, format))
        {
            // The leader may no longer poll, and the last list would then stay for ever.
            (_listedIn, _waitingFor) = ((term, format), []);
        }
    }

    /// <summary>Notes that this node has begun to lead. Replies to earlier polls no longer count.</summary>
    public void Lead(Instant now) => (LeadsSince, PollAt) = (now, now);

    /// <summary>Notes that this node does not agree.</summary>
    public void Decline() => _waitingFor = _waitingFor.Length > 0 ? _waitingFor : [self.Value];

    public void End() => _waitingFor = [];

    /// <summary>Replies to a poll with this node's own format, or takes a member's reply.</summary>
    public void Received(ReplicaGroup group, TurnContext turn, NodeId from, FormatReport report, int own)
    {
        Instant askedAt = new(report.AskedAt);
        if (report.Format == 0)
        {
            // A deposed leader's list would stay for ever under a successor that does not poll.
            _waitingFor = from == group.Raft.Leader ? report.WaitingFor : _waitingFor;
            turn.Messages.Send(from, new FormatReport(group.Id, report.AskedAt, own, []));
        }
        else if (askedAt >= LeadsSince && askedAt <= turn.Now
            && (!_agreements.TryGetValue(from, out var last) || askedAt >= last.AskedAt))
        {
            _agreements[from] = (report.Format, askedAt);
        }
    }

    /// <summary>Polls the members if that is due. Returns the format that all have agreed to; null if it is older than
    /// <paramref name="next"/>.</summary>
    public int? Run(ReplicaGroup group, TurnContext turn, int own, int next, bool isUrgent)
    {
        if (turn.Now >= PollAt)
        {
            PollAt = turn.Now + (isUrgent ? FirstPollInterval : PollInterval);
            Poll(group, turn, own, next);
        }

        int agreed = LastFormat;
        foreach (RaftMember member in group.Raft.Membership.Members)
        {
            agreed = Math.Min(agreed, AgreedBy(turn, member.Id, own));
        }

        return agreed >= next && !group.Raft.Membership.IsJoint ? agreed : null;
    }

    private void Poll(ReplicaGroup group, TurnContext turn, int own, int next)
    {
        NodeId[] members = [.. group.Raft.Membership.Members.Select(member => member.Id)];
        _waitingFor = [.. members.Where(node => AgreedBy(turn, node, own) < next).Select(node => (long)node.Value)];
        foreach (NodeId node in members.Where(node => node != self && turn.Transport.SupportsFormat(node, next)))
        {
            turn.Messages.Send(node, new FormatReport(group.Id, turn.Now.Nanoseconds, 0, _waitingFor));
        }
    }

    private int AgreedBy(TurnContext turn, NodeId node, int own) => node == self ? own
        : _agreements.TryGetValue(node, out var last) && turn.Now < last.AskedAt + AgreementLifetime
            ? Supported(turn, node, last.Format)
            : GroupFormat.First;
}
