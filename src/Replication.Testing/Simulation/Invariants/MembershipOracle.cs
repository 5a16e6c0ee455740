using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Testing.Simulation.Invariants;

/// <summary>Checks that every node goes by the latest members in its log, committed or not, and that leaders change
/// them one step at a time (thesis §4.1).</summary>
/// <remarks>Other rules count majorities of the members that a node says it has: here it is checked that it is
/// right.</remarks>
internal sealed class MembershipOracle(ClusterOracle oracle, SimulatedCluster cluster)
{
    // Every entry with members that was seen in any log, in order of their indexes; first those that the group began
    // with.
    private readonly List<(LogId Id, Membership Membership)> _entries = [(LogId.Zero, oracle.Group.Founders)];

    // What each node went by when its last turn ended, and what it should.
    private readonly (Membership Own, Membership Latest)[] _seen =
        new (Membership, Membership)[cluster.Config.Nodes + 1];

    /// <summary>Gets the latest members that are known to be committed.</summary>
    public Membership Committed => _entries.Last(entry => oracle.IsCommitted(entry.Id)).Membership;

    /// <summary>The catalog has chosen the first members of a placed group.</summary>
    public void Founded(Membership founders) => _entries[0] = (LogId.Zero, founders);

    /// <summary>A node appends an entry that holds members.</summary>
    /// <param name="node">The node.</param>
    /// <param name="entry">The entry; its log ends before it.</param>
    public void Appended(int node, in LogEntry entry)
    {
        LogId id = entry.Id;
        if (_entries.Exists(known => known.Id == id))
        {
            return;
        }

        // Nobody but the leader that made it can have it by now.
        if (cluster.Deployments?.IsSeed(oracle.Group, id.Index.Value) != true)
        {
            CheckOrder(node, id, cluster.Nodes[node - 1].RaftOf(oracle.Group).CommitIndex.Value);
        }

        int place = _entries.FindLastIndex(known => known.Id.Index <= id.Index) + 1;
        Membership membership = MembershipCodec.Read(entry.Payload);
        _entries.Insert(place, (id, membership));
        if (oracle.Group.IsPlaced)
        {
            (LogId previous, Membership before) = LatestUpTo(node, id.Index.Value - 1);
            cluster.Write($"{node} appends {id} with the members {membership}{cluster.Suffix(oracle.Group)}");
            cluster.Placement!.Changing(oracle.Group, previous, before, membership);
        }

        if (Quorum.IsHeldByWitnesses(membership.Members) || Quorum.IsHeldByWitnesses(membership.Outgoing))
        {
            oracle.Violate("witness-majority", $"node {node} appends the members {membership} as entry {id}");
        }
    }

    /// <summary>A turn of a node ended.</summary>
    public void TurnEnded(int node, in RaftStatus status)
    {
        (LogId id, Membership latest) = LatestUpTo(node, status.LastLogId.Index.Value);
        if (_seen[node] == (status.Membership, latest))
        {
            return;
        }

        _seen[node] = (status.Membership, latest);

        // The founders are not in the log, so a node that joins does not know them.
        bool isJoining = (!oracle.Group.IsEverywhere || latest.Find(new NodeId(node)) is null) && id == LogId.Zero
            && status.Membership.Members.Count == 0;
        if (!isJoining && !latest.Equals(status.Membership))
        {
            oracle.Violate("members-of-log", $"node {node} goes by the members {status.Membership}, but the latest in "
                + $"its log are {latest}");
        }
    }

    private void CheckOrder(int node, LogId id, long committed)
    {
        long before = LatestUpTo(node, id.Index.Value - 1).Id.Index.Value;
        if (committed < before || oracle.TermAt(node, Math.Min(committed, id.Index.Value - 1)) != id.Term.Value)
        {
            oracle.Violate("members-in-order", $"node {node} changes the members by entry {id} when {committed} "
                + $"entries are committed: the change before it is entry {before}, and one of its own term must be, "
                + "too");
        }
    }

    private (LogId Id, Membership Membership) LatestUpTo(int node, long last)
    {
        int at = _entries.Count - 1;
        while (at > 0 && (_entries[at].Id.Index.Value > last
            || oracle.TermAt(node, _entries[at].Id.Index.Value) != _entries[at].Id.Term.Value))
        {
            at--;
        }

        return _entries[at];
    }
}
