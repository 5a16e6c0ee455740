using Replication.Groups.Proposals;
using Replication.Raft;
using Replication.Testing.Simulation.Events;
using Replication.Testing.Simulation.Nodes;
using Replication.Testing.Simulation.Probes;

namespace Replication.Testing.Simulation.Faults;

/// <summary>An operator who takes nodes out of the groups and in again: asks the leader of each, until its members are
/// those wanted.</summary>
/// <remarks>As the product's own steps: who comes in learns first, then all change at once.</remarks>
internal sealed class MembershipOperator : SimulationActor
{
    private const int LookKind = 1;
    private const long IntervalNanoseconds = 100_000_000;
    private readonly SimulatedCluster _cluster;

    // What each node shall be, at place number - 1; null for no member.
    private readonly FaultKind?[] _absent;
    private bool _isLooking;

    public MembershipOperator(SimulatedCluster cluster)
    {
        Number = 5000;
        _cluster = cluster;
        _absent = new FaultKind?[cluster.Config.Nodes];
    }

    /// <summary>Takes a vote away, or gives it back.</summary>
    /// <param name="node">Whose.</param>
    /// <param name="how">By which fault; null to give it back.</param>
    /// <returns>False if the others would be no group, or a witness would hold data.</returns>
    public bool TryWant(int node, FaultKind? how)
    {
        FaultKind? before = _absent[node - 1];
        _absent[node - 1] = how;
        if (how is not null && !IsPossible())
        {
            _absent[node - 1] = before;
            return false;
        }

        if (!_isLooking)
        {
            _isLooking = true;
            _cluster.Schedule(this, _cluster.Now, LookKind);
        }

        return true;
    }

    public override void Handle(in SimulationEvent due)
    {
        foreach (SimulatedGroup group in _cluster.Groups)
        {
            LookAt(group);
        }

        // Also when all is as wanted: an earlier wish may still be on its way.
        _cluster.Schedule(this, _cluster.Now + IntervalNanoseconds, LookKind);
    }

    private void LookAt(SimulatedGroup group)
    {
        // Witnesses that are back wait for voters that aren't.
        if (group.Leader is not { } leader || !IsPossible())
        {
            return;
        }

        RaftStatus status = leader.RaftOf(group);
        if (status.Membership.IsJoint || status.CommitIndex < status.MembershipIndex)
        {
            return;
        }

        RaftMember[] wanted = Wanted();
        if (wanted.AsSpan().SequenceEqual([.. status.Membership.Members]))
        {
            NoteAbsent();
            return;
        }

        AskForTooFewVoters(leader, group, status.Membership);
        RaftMember[] learning = [.. status.Membership.Members, .. wanted
            .Where(member => member.HoldsData && status.Membership.Find(member.Id) is null)
            .Select(member => member with { Role = MemberRole.Learner })];
        Ask(leader, group, status.Membership, learning.Length > status.Membership.Members.Count ? learning : wanted);
    }

    // A slip of the hand: one voter with data less is left than there are witnesses. It is refused before anything
    // is sent, and so changes no run.
    private static void AskForTooFewVoters(SimulatedNode leader, SimulatedGroup group, Membership present)
    {
        RaftMember[] witnesses = [.. present.Members.Where(member => member.Role == MemberRole.Witness)];
        if (witnesses.Length < 2)
        {
            return;
        }

        IEnumerable<RaftMember> voters = present.Members.Where(member => member.Role == MemberRole.Voter);
        try
        {
            Ask(leader, group, present, [.. voters.Take(witnesses.Length - 1), .. witnesses]);
        }
        catch (ArgumentException)
        {
            leader.Cluster.Probes.Reached(Probe.WitnessMajorityRefused);
        }
    }

    private RaftMember[] Wanted() =>
        [.. Enumerable.Range(1, _absent.Length).Select(Member).OfType<RaftMember>()];

    // Not by the rules of the product: they are checked.
    private bool IsPossible()
    {
        RaftMember[] wanted = Wanted();
        int witnesses = wanted.Count(member => member.Role == MemberRole.Witness);
        int voters = wanted.Count(member => member.Role == MemberRole.Voter);
        return voters >= Math.Max(_cluster.Config.CommitRule.DataCopiesMin, Math.Max(witnesses, 1))
            && Enumerable.Range(1, _absent.Length).All(node =>
                _absent[node - 1] != FaultKind.MemberDemoted || !_cluster.Config.IsWitness(node));
    }

    private RaftMember? Member(int node) => _absent[node - 1] switch
    {
        null => SimulatedCluster.NewMember(_cluster.Config, node),
        FaultKind.MemberDemoted =>
            SimulatedCluster.NewMember(_cluster.Config, node) with { Role = MemberRole.Learner },
        _ => null,
    };

    private void NoteAbsent()
    {
        for (int node = 1; node <= _absent.Length; node++)
        {
            if (_absent[node - 1] is { } how)
            {
                _cluster.Nodes[node - 1].Strikes.Add(how);
                _cluster.Probes.Reached(Probe.MembersChanged);
            }
        }
    }

    private static void Ask(SimulatedNode leader, SimulatedGroup group, Membership present, RaftMember[] members) =>
        leader.Process!.Home.Post(new Wish
        {
            Group = leader.Process.Replicas[group.Index].Group,
            Payload = MembershipRequest.ToPayload(members, present),
        });

    // What became of it is seen by the members.
    private sealed class Wish : Proposal
    {
        public override bool TryTake() => true;

        public override void Complete(in ProposalCompletion completion)
        {
        }

        public override void Expire(LogId id)
        {
        }
    }
}
