using Replication.Grpc.Api.V1;
using Replication.Grpc.Surveys;
using MemberRole = Replication.Raft.MemberRole;

namespace Replication.Grpc.Doctor;

/// <summary>Withholds a remedy that is right by itself, but would do harm or fail in the state of the whole cluster.
/// Pure.</summary>
internal sealed class Precautions(Survey before, Survey after)
{
    private const string Again = "then run the doctor again.";

    private readonly bool _isRecovering = RecordRules.IsRecovering(after);
    private readonly bool _lacksMajority = RecordRules.RecoveryOf(after) is not null;

    // A restart affects all groups, also those that the examination leaves out.
    private GroupHealth[] Groups => field ??= [.. after.Groups.Select(view => new GroupHealth(before, after, view))];

    private ILookup<string, int> GivenUpMembers => field ??=
        (from view in after.Groups
         from member in Survey.MembersOf(view)
         where after.IsGivenUp(member.NodeId) && !RecordRules.IsLost(after, view)
         select (view.Status.Group, member.NodeId)).ToLookup(each => each.Group, each => each.NodeId);

    public Finding Apply(Finding finding) => ObstacleOf(finding) is { } obstacle
        ? finding with { Remedy = $"{finding.Meanwhile} {obstacle}".TrimStart() }
        : finding with { Remedy = finding.Remedy + Cost(finding.Stops) + Exceptions(finding) };

    // A recovery passes through states without a leader, and with one voter.
    private static bool IsEffectOfRecovery(FindingKind kind) => kind is FindingKind.NoLeader
        or FindingKind.NoCatalogQuorum or FindingKind.NoFaultTolerance or FindingKind.UnderReplicated;

    private static bool MayNotStart(NodeReport? report) =>
        report is { DamagedFile.Length: > 0 } or { FileAccessProblem.Length: > 0 } or { UnusableFiles.Count: > 0 };

    private string? ObstacleOf(Finding finding)
    {
        if (finding.Stops.Count > 0 && finding.Stops.All(node => RecordRules.IsNamedAsLost(after, node)))
        {
            return $"A recovery names {Amounts.Nodes(finding.Stops)} as lost, so this needs no repair.";
        }

        if (_isRecovering && (finding.Stops.Count > 0 || finding.ChangesCluster || IsEffectOfRecovery(finding.Kind)))
        {
            return $"Leave the surviving nodes running while a recovery is unfinished. Resolve that first, {Again}";
        }

        // The other remedy for a node that cannot start is to keep it running, and salvage needs no start.
        int[] fragile = [.. finding.Stops.Where(node => MayNotStart(after.Find(node)?.Report))];
        if (fragile.Length > 0 && finding.Kind is not (FindingKind.DataMismatch or FindingKind.NoLeader))
        {
            return $"Keep {Amounts.Nodes(fragile)} running: a file would stop the next start. Repair it first, {Again}";
        }

        int[] needed = [.. finding.Stops.Where(IsNeededUntilRepair)];
        if (needed.Length > 0)
        {
            return $"Keep {Amounts.Nodes(needed)} running: other members do not work, so writes would stop. Repair "
                + $"those first, {Again}";
        }

        return _lacksMajority && finding.ChangesCluster
            ? $"Nodes, replicas and stores cannot change without a majority. Restore it first, {Again}"
            : null;
    }

    private bool IsNeededUntilRepair(int node) => IsNeededByCatalog(node)
        || Groups.Any(group => group.NeededNodes.Contains(node) && !group.AlwaysNeeds(node));

    // The catalog is not among the reported groups.
    private bool IsNeededByCatalog(int node)
    {
        int[] voters = [.. after.Placement.Nodes.Where(n => n.Role != MemberRole.Learner).Select(n => n.Id.Value)];
        int[] working = Array.FindAll(voters, id => !after.IsDown(id));
        return working.Length < voters.Length && working.Contains(node) && working.Length == (voters.Length / 2) + 1;
    }

    // A group lists a node that was given up until another takes its place, so "the members" may include it.
    private string Exceptions(Finding finding)
    {
        int[] givenUp = !IsEffectOfRecovery(finding.Kind) ? [] :
        [
            .. finding.Groups.SelectMany(name => GivenUpMembers[name]).Concat(finding.Nodes.Where(after.IsGivenUp))
                .Distinct().Order(),
        ];
        return givenUp is [] ? "" : $" A recovery gave up {Amounts.Nodes(givenUp)}, which must never run again.";
    }

    // No repair avoids this outage. That of a single node goes without saying.
    private string Cost(IReadOnlyList<int> stops)
    {
        int[] needed = [.. stops.Where(node => Groups.Any(group => group.NeededNodes.Contains(node)))];
        return needed.Length > 0 && after.Nodes.Count(node => !after.IsGivenUp(node.Id)) > 1
            ? $" Some writes stop while {(needed.Length == 1 ? "" : "one of ")}{Amounts.Nodes(needed)} is down; see "
                + "no-fault-tolerance first."
            : "";
    }
}
