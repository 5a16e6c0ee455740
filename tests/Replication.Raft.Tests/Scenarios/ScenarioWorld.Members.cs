using Replication.Raft.Primitives;
using Replication.Raft.Tests.Clusters;

namespace Replication.Raft.Tests.Scenarios;

/// <summary>Commands for members that come and go, and for snapshots.</summary>
internal sealed partial class ScenarioWorld
{
    private readonly Dictionary<string, SnapshotInstalled> _snapshots = [];

    private void ChangeOrCopy(string verb, ScenarioArguments arguments)
    {
        ClusterNode node = Node(arguments.Number(0));
        switch (verb)
        {
            case "members":
                node.Step(new ChangeMembership(ReadMembers(arguments)));
                _trace.Insert(0, $"{node.Id}: {node.LastProposal}");
                break;
            case "take":
                SnapshotInstalled taken = node.TakeSnapshot();
                _snapshots[arguments.Word(1)] = taken;
                _trace.Add($"{node.Id}: snapshot of {taken.Id} with members {taken.Membership}");
                break;
            case "install":
                node.Step(_snapshots[arguments.Word(1)]);
                break;
            case "ended":
                node.Step(new SnapshotEnded(new NodeId(arguments.Number(1))));
                break;
            default:
                Node(arguments.Number(1)).Step(node.TakeSnapshot());
                node.Step(new SnapshotEnded(new NodeId(arguments.Number(1))));
                break;
        }
    }

    // "members 1 voters=1,2,4 learners=5 moved=2": node 2 is at another address from then on.
    private static Membership ReadMembers(ScenarioArguments arguments)
    {
        int[] voters = arguments.List("voters") ?? [];
        int[] learners = arguments.List("learners") ?? [];
        int[] moved = arguments.List("moved") ?? [];
        return new Membership(voters.Concat(learners).Select(id => new RaftMember(
            new NodeId(id),
            Role: voters.Contains(id) ? MemberRole.Voter : MemberRole.Learner,
            Address: moved.Contains(id) ? "elsewhere" : string.Empty)));
    }
}
