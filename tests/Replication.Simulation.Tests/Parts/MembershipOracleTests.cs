using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Wal;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Invariants;

namespace Replication.Simulation.Tests.Parts;

/// <summary>Rules members-of-log and members-in-order.</summary>
public sealed class MembershipOracleTests
{
    private static readonly Membership Others = new([new RaftMember(new NodeId(1)), new RaftMember(new NodeId(2))]);
    private readonly SimulatedCluster _cluster = CommittedCluster.Start();
    private readonly MembershipOracle _members;
    private readonly RaftStatus _status;
    private readonly int _leader;

    public MembershipOracleTests()
    {
        SimulatedGroup group = _cluster.Groups[0];
        _leader = group.Leader!.Number;
        _status = group.Leader.RaftOf(group);
        _members = new MembershipOracle(group.Oracle, _cluster);
    }

    private LogIndex Next => _status.LastLogId.Index.Next();

    [Fact]
    public void A_node_goes_by_the_latest_members_in_its_log()
    {
        _members.TurnEnded(_leader, _status);
        Assert.Null(_cluster.Violation);

        _members.TurnEnded(_leader, _status with { Membership = Others });
        Assert.Equal("members-of-log", _cluster.Violation?.Rule);
    }

    [Fact]
    public void A_change_waits_until_the_one_before_is_committed()
    {
        Append(_status.CurrentTerm, Next);
        Assert.Null(_cluster.Violation);

        Append(_status.CurrentTerm, Next.Next());
        Assert.Equal("members-in-order", _cluster.Violation?.Rule);
    }

    [Fact]
    public void A_change_waits_until_its_leader_has_committed_something()
    {
        Append(_status.CurrentTerm.Next(), Next);

        Assert.Equal("members-in-order", _cluster.Violation?.Rule);
    }

    private void Append(Term term, LogIndex index)
    {
        WalBatch batch = new();
        batch.Append(_cluster.Groups[0].Id, new LogEntry(
            new LogId(term, index), EntryKind.Membership, new HybridTimestamp(index.Value),
            MembershipCodec.Write(Others)));
        _cluster.Groups[0].Oracle.Submitted(_leader, batch.Operations);
    }
}
