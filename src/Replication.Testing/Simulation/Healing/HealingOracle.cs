using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Testing.Simulation.Faults;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Probes;

namespace Replication.Testing.Simulation.Healing;

/// <summary>Checks each action of self-healing, and that after the faults it restores what it can and comes to rest.
/// </summary>
internal sealed class HealingOracle(SimulatedCluster cluster, FaultPlan plan)
{
    private const long Millisecond = 1_000_000;
    private const int RestRounds = 12;

    // Turns are taken by reports, so they exclude each other only while all reports arrive.
    private readonly bool _isCalm = !cluster.Config.IsPlaced
        && plan.Faults.All(fault => fault.Kind is FaultKind.Wipe or FaultKind.SlowDisk);
    private readonly long[,] _deliveredAt = new long[cluster.Config.Nodes + 1, cluster.Config.Nodes + 1];
    private (int Node, long At) _lastAction;
    private int _moves;

    private SimulationConfig Config => cluster.Config;

    public void Begin()
    {
        foreach (SimulatedGroup group in cluster.Groups.Where(_ => Config.Spares > 0))
        {
            SpareOperator.Demote(cluster, group);
        }
    }

    public void Delivered(int from, int to) => _deliveredAt[from, to] = cluster.Now;

    /// <summary>Tells whether a node is no longer a member because self-healing or a move has replaced it.</summary>
    public bool WasReplaced(SimulatedGroup group, SimulatedNode node) =>
        (Config.SelfHealing == SelfHealingMode.On || group.IsPlaced || Config.ChangesNodes)
        && group.Leader?.RaftOf(group).Membership is { } members && members.Find(new NodeId(node.Number)) is null;

    /// <summary>Tells whether a node is neither a spare nor replaced.</summary>
    public bool Votes(SimulatedGroup group, SimulatedNode node) => Config.Spares == 0
        || group.Leader?.RaftOf(group).Membership.IsVoter(new NodeId(node.Number)) != false;

    /// <summary>A leader proposes a replacement, given as the new members and the outgoing ones.</summary>
    public void Replacing(SimulatedNode leader, SimulatedGroup group, Membership change)
    {
        (Membership before, Membership after) = (new(change.Outgoing), change.Leave());
        RaftMember[] removed = [.. before.Members.Where(member => after.Find(member.Id) is null)];
        RaftMember[] promoted = [.. after.Members.Where(member => member.Votes && !before.IsVoter(member.Id))];
        string action = $"node {leader.Number} proposes {change}";
        Acting(leader, group, action, [.. promoted.Select(member => member.Id.Value)]);

        // The leader's clock may run fast.
        long silenceMin = (long)(Config.ReplaceVoterAfterMilliseconds * Millisecond * (1 - Config.ClockDriftMax));
        foreach (RaftMember member in removed)
        {
            long silence = cluster.Now - _deliveredAt[member.Id.Value, leader.Number];
            if (silence < silenceMin)
            {
                group.Oracle.Violate(
                    "healing-premature", $"{action}, but heard from node {member.Id} {silence / Millisecond} ms ago");
            }
        }

        // As the cluster is now, and as it would be if the voter worked and there were no spare.
        Membership nominal = new(before.Members.Where(member => !promoted.Any(spare => spare.Id == member.Id)));
        if ((Tolerance.Loss(before, after, Config.CommitRule, node => removed.Any(member => member.Id.Value == node))
            ?? Tolerance.Loss(nominal, after, Config.CommitRule, _ => false)) is { } loss)
        {
            group.Oracle.Violate("healing-tolerance", $"{action}, which no longer survives {loss}");
        }
    }

    /// <summary>A leader hands over.</summary>
    public void Moving(SimulatedNode leader, SimulatedGroup group, int target)
    {
        string action = $"node {leader.Number} moves leadership to node {target}";
        Acting(leader, group, action, [target]);
        if (Config.PriorityOf(target) < Config.PriorityOf(leader.Number))
        {
            group.Oracle.Violate("healing-priority", $"{action}, which has a lower priority");
        }

        // The start and each loss, with its elections and its replacement, unbalance the leaders at most twice.
        if (!Config.IsPlaced && plan.Faults.All(fault => fault.Kind == FaultKind.Wipe)
            && ++_moves > 2 * (1 + plan.Faults.Count) * (cluster.Groups.Length - 1))
        {
            group.Oracle.Violate("healing-oscillates", $"{action}; that is move {_moves}, with no slow disk");
        }
    }

    /// <summary>After the faults, waits until self-healing has done nothing for longer than its delays, and checks that
    /// nothing is left to do.</summary>
    public void AwaitRest()
    {
        if (Config.SelfHealing == SelfHealingMode.Off)
        {
            return;
        }

        // Elections and idle groups need some time before the delays start.
        long quiet = Millisecond * (Math.Max(Config.ReplaceVoterAfterMilliseconds, Config.MoveLeaderAfterMilliseconds)
            + Config.IdleHeartbeatMilliseconds + (20 * Config.ElectionTimeoutMaxMilliseconds));
        for (int round = 1; cluster.Violation is null; round++)
        {
            long start = cluster.Now;
            cluster.RunUntil(start + quiet);
            bool isAtRest = _lastAction.At < start;
            SimulatedGroup? degraded = Array.Find(cluster.Groups, CouldBeRepaired);
            if (isAtRest && degraded is null)
            {
                break;
            }

            if (round == RestRounds)
            {
                cluster.Violate(
                    degraded is null ? "healing-oscillates" : "healing-redundancy",
                    $"{round * quiet / Millisecond} ms after the last fault, " + (degraded is null
                        ? $"node {_lastAction.Node} still acts"
                        : $"group {degraded.Name} still has a lost voter, and a spare in its region"));
            }
        }

        if (cluster.Nodes.Any(node => node.IsAlive && cluster.Groups.Any(group => WasReplaced(group, node))))
        {
            cluster.Probes.Reached(Probe.ReplacedVoterReturned);
        }
    }

    private bool CouldBeRepaired(SimulatedGroup group)
    {
        if (Config.SelfHealing != SelfHealingMode.On || group.Leader?.RaftOf(group).Membership is not { } members)
        {
            return false;
        }

        return members.Members.Any(voter => voter.Votes && cluster.Node(voter.Id).IsLost
            && members.Members.Any(spare => spare.Role == MemberRole.Learner && spare.Region == voter.Region
                && !cluster.Node(spare.Id).IsLost && spare.Id.Value != Config.ExcludedNode));
    }

    private void Acting(SimulatedNode leader, SimulatedGroup group, string action, int[] targets)
    {
        if (Config.SelfHealing != SelfHealingMode.On)
        {
            group.Oracle.Violate("healing-dry-run", $"{action} in a dry run");
        }

        if (targets.Contains(Config.ExcludedNode))
        {
            group.Oracle.Violate("healing-residency", $"{action}, but a rule excludes node {Config.ExcludedNode}");
        }

        bool followsAnother = _lastAction.Node != leader.Number
            && cluster.Now - _lastAction.At < Config.ElectionTimeoutMaxMilliseconds * Millisecond;
        if (_isCalm && (followsAnother || cluster.Groups.Any(IsChangingMembers)))
        {
            group.Oracle.Violate("healing-concurrent", $"{action} during an action of node {_lastAction.Node}");
        }

        _lastAction = (leader.Number, cluster.Now);
    }

    private static bool IsChangingMembers(SimulatedGroup group) => group.Leader?.RaftOf(group) is RaftStatus status
        && (status.Membership.IsJoint || status.CommitIndex < status.MembershipIndex);
}
