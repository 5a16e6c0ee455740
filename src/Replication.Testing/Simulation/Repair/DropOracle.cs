using Replication.Groups.Repair;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Probes;

namespace Replication.Testing.Simulation.Repair;

/// <summary>Checks when the members of the only group of <c>TightDisks</c> delete their tables.</summary>
internal sealed class DropOracle(SimulatedCluster cluster)
{
    private const long Millisecond = 1_000_000;
    private readonly Dictionary<int, long> _intactAt = [];
    private readonly Dictionary<int, long> _dispensableAt = [];
    private readonly Dictionary<int, long> _removedAt = [];
    private (LogIndex Index, DropGrant? Grant) _committed;
    private Term _term;
    private int _emptied;

    public void Watch(GroupReplica replica, GroupRepair repair)
    {
        repair.Drop.Accepted += () => Dropping(replica.Process.Node.Number, repair);
        if (repair.Drop.IsDropped)
        {
            cluster.Probes.Reached(Probe.StartedWithoutTables);
        }
    }

    /// <summary>Notes the grant after an entry that begins or ends one.</summary>
    public void Applied(LogIndex index, DropGrant? grant) =>
        _committed = index > _committed.Index ? (index, grant) : _committed;

    public void TurnEnded(GroupReplica replica)
    {
        int node = replica.Process.Node.Number;
        if (replica.Group.Repair is not { } repair)
        {
            return;
        }

        _emptied = node == _emptied && !repair.Drop.IsDropped ? 0 : _emptied;
        if (repair.Damage is null)
        {
            _intactAt[node] = cluster.Now;
        }

        if (replica.Group.Raft is { Role: RaftRole.Leader } raft && raft.CurrentTerm >= _term)
        {
            Led(raft);
        }
    }

    /// <summary>Runs a healed cluster until its grant has ended.</summary>
    public void AwaitReturn()
    {
        if (_committed.Grant is { } grant
            && !cluster.RunUntil(cluster.Now + (60_000 * Millisecond), () => _committed.Grant is null))
        {
            cluster.Violate("drop-returned", $"node {grant.Member} still holds the grant after healing");
        }
    }

    private static bool HasMajority(Membership membership, Func<int, bool> counts) =>
        membership.Members.Count(member => member is { Votes: true, HoldsData: true } && counts(member.Id.Value))
        > membership.Members.Count(member => member.Votes) / 2;

    // Nodes act on what they have heard, which is at most three election timeouts old.
    private bool IsRecent(Dictionary<int, long> times, int node) => times.TryGetValue(node, out long at)
        && cluster.Now - at <= ((3 * cluster.Config.ElectionTimeoutMaxMilliseconds) + 100) * Millisecond;

    private void Led(RaftStatus raft)
    {
        if (raft.CurrentTerm > _term && _emptied != 0)
        {
            cluster.Probes.Reached(Probe.GrantInherited);
        }

        _term = raft.CurrentTerm;
        foreach (int node in cluster.Nodes.Select(each => each.Number))
        {
            if (raft.Membership.Find(new NodeId(node)) is null)
            {
                (_removedAt[node], _emptied) = (cluster.Now, node == _emptied ? 0 : _emptied);
            }
            else if (HasMajority(raft.Membership, other => other != node && IsRecent(_intactAt, other)))
            {
                _dispensableAt[node] = cluster.Now;
            }
        }

        if (raft.Membership.Members.Any(member => member.Votes && member.Id.Value == _emptied)
            && !HasMajority(raft.Membership, other => other != _emptied))
        {
            cluster.Violate("drop-members", $"the members {raft.Membership} rely on the empty node {_emptied}");
        }
    }

    private void Dropping(int node, GroupRepair repair)
    {
        cluster.Write($"{node} drops its tables");
        cluster.Probes.Reached(repair.IsActive ? Probe.DamagedTablesDropped : Probe.StaleTablesDropped);
        if (IsRecent(_removedAt, node))
        {
            return;
        }

        if (_emptied != 0)
        {
            cluster.Violate("drop-single", $"node {node} drops its tables while node {_emptied} has none");
        }
        else if (_committed.Grant?.Member.Value != node)
        {
            cluster.Violate("drop-granted", $"node {node} drops its tables without a committed grant");
        }
        else if (!IsRecent(_dispensableAt, node))
        {
            cluster.Violate("drop-majority", $"node {node} drops its tables without a majority of intact data voters");
        }

        _emptied = node;
    }
}
