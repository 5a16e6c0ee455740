using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Groups;

/// <summary>Read-only access to a group's Raft core. Only <see cref="ReplicaGroup"/> steps the core.</summary>
internal sealed class RaftView(RaftCore core)
{
    private RaftStatus _status = core.Status;

    /// <summary>Gets the status after the last step. It is cached because the core builds it on every call.</summary>
    public ref readonly RaftStatus Status => ref _status;

    public RaftConfig Config => core.Config;

    public TimeSpan RoundSpacing => core.RoundSpacing;

    public NodeId Self => core.Config.NodeId;

    public bool IsLeader => _status.Role == RaftRole.Leader;

    /// <summary>Gets the leader's view of its peers; empty on other nodes.</summary>
    public IReadOnlyList<PeerStatus> Peers => core.Peers;

    public Term TermAt(LogIndex index) => core.TermAt(index);

    public Membership MembershipAt(LogIndex index) => core.MembershipAt(index);

    /// <summary>Counts the data voters that are known to have flushed an entry.</summary>
    public int DataCopies(LogIndex index) => core.DataCopies(index);

    /// <summary>Gets the last entry whose copies satisfy a rule.</summary>
    public LogIndex CopiedTo(CopyRule rule) => core.CopiedTo(rule);

    /// <summary>Reads the core's status again, after a step.</summary>
    public void Refresh() => _status = core.Status;
}
