using Replication.Backup.Format;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;

namespace Replication.Backup.Restoring;

/// <summary>The cluster that a restore founds. Members with the same plan compute the same one.</summary>
internal sealed record RestoredCluster(
    Guid Id, RestoreChoice Choice, EpochFloors Floors, RestoreLayout Layout, int Incarnation)
{
    /// <summary>Gets the plan that its members share; null if one node restores without a plan.</summary>
    public PlanId? Plan { get; private init; }

    public static async Task<ClusterRestorePlan> PlanAsync(BackupLocation location, Guid id, RestoreOptions options)
    {
        if (options is { Members.Count: 0 } or { PlanId: not null })
        {
            throw Invalid("A new restore plan needs the members, and takes no id of an earlier plan.");
        }

        RestoredCluster cluster = await ChooseAsync(location, id, options.Members, options, null).ConfigureAwait(false);
        RestoreChoice choice = cluster.Choice;
        List<OtherHistory> others = await OtherHistory.FindAsync(location, choice, options).ConfigureAwait(false);
        PlanId plan = new(
            choice.Backup.Number, location.Complete.Max(), cluster.Incarnation, Random.Shared.Next(1, int.MaxValue));
        return new(
            plan.For(id, cluster.Layout, choice.Plans, cluster.Floors, options).ToString(), plan.Backup,
            [.. cluster.Layout.Nodes.Select(node => cluster.Describe(node.NodeId))],
            [
                .. choice.Warnings.Union(location.ReadWarning is { } unread ? [unread] : []),
                .. others.Select(other => other.Warning),
            ]);
    }

    /// <summary>Decides what a node restores, and checks it against the plan before anything is written.</summary>
    public static async Task<RestoredCluster> ForNodeAsync(
        BackupLocation location, Guid id, ClusterMember node, RestoreOptions options)
    {
        IReadOnlyList<ClusterMember> members = options.Members.Count > 0 ? options.Members : [node];
        if (!members.Contains(node))
        {
            throw Invalid($"The members must include node {node.NodeId}, with the same address, region and priority.");
        }

        if (options.PlanId is null)
        {
            return members.Count == 1
                ? await ChooseAsync(location, id, members, options, null).ConfigureAwait(false)
                : throw Invalid("Several members need a plan. Call PlanRestoreAsync once, and set PlanId on each.");
        }

        PlanId plan = PlanId.Parse(options.PlanId);
        RestoredCluster cluster = await ChooseAsync(
            location, id, members, options.WithBackup(options.Backup ?? plan.Backup), plan).ConfigureAwait(false);
        return plan == plan.For(id, cluster.Layout, cluster.Choice.Plans, cluster.Floors, options)
            ? cluster with { Plan = plan, Incarnation = plan.Incarnation }
            : throw Invalid(
                $"This restore does not match plan {options.PlanId}. Check the id for a typo, and use the plan's "
                + "location, backup, groups, revision or time, epoch, cluster id, members, policy and release. If "
                + "backups were deleted since, make a new plan and restore every member again.");
    }

    public RestorePlan[] ShareOf(NodeId node) =>
        Array.FindAll(Choice.Plans, plan => Layout.MembersOf(plan.Last).Find(node) is not null);

    /// <summary>Draws a positive number for a group that every member must restore to the same state.</summary>
    public long EntropyOf(string group) => Plan?.Derive(group) ?? Random.Shared.NextInt64(1, long.MaxValue);

    public IdentityContent NewIdentity(NodeId node) =>
        Initialize(Id, node, Layout.Nodes) with { Incarnation = Incarnation, RestorePlan = Plan?.ToString() };

    private static async Task<RestoredCluster> ChooseAsync(
        BackupLocation location, Guid id, IReadOnlyList<ClusterMember> members, RestoreOptions options, PlanId? plan)
    {
        RestoreChoice choice = await RestoreChoice.MakeAsync(location, options).ConfigureAwait(false);
        EpochFloors floors =
            await RestoreEpochs.FindAsync(location, options, plan?.LastBackup ?? int.MaxValue).ConfigureAwait(false);
        GroupState[] groups = Array.ConvertAll(choice.Plans, each => each.Last);
        IReadOnlyList<ClusterMember> founders = Initialize(id, members[0].NodeId, members).Founders;

        // The old cluster may have been recovered or restored since the backup, so the next number may be in use.
        int incarnation =
            Math.Max(groups.Max(group => group.Incarnation) + 1, GroupState.IncarnationAt(DateTimeOffset.UtcNow));
        return new(id, choice, floors, new(founders, groups, options.AllowsPlacement), incarnation);
    }

    // Validates the members as an initialization does.
    private static IdentityContent Initialize(Guid id, NodeId node, IReadOnlyList<ClusterMember> members)
    {
        InMemoryFileSystem draft = new();
        DataDirectory.Initialize(draft, id, node, members, Guid.NewGuid());
        return IdentityFile.Read(draft);
    }

    private static BackupException Invalid(string message) => new(BackupError.Invalid, message);

    private RestoreShare Describe(NodeId node)
    {
        RestorePlan[] share = ShareOf(node);
        long bytes = share.SelectMany(plan => plan.Copies).SelectMany(copy => copy.Files)
            .Sum(file => (long)(file.UncompressedBytes > 0 ? file.UncompressedBytes : file.Bytes));
        return new(node, [.. share.Select(plan => plan.Last.Name)], bytes);
    }
}
