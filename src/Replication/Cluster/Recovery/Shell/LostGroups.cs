using Replication.Backup;
using Replication.Backup.Format;
using Replication.Backup.Restoring;
using Replication.Backup.Scheduling;
using Replication.Backup.Shell;
using Replication.Cluster.Record.Shell;
using Replication.Groups;
using Replication.Groups.Recovering;
using Replication.Groups.Snapshots;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;

namespace Replication.Cluster.Recovery.Shell;

/// <summary>What takes the place of a group without a survivor: a backup, or nothing.</summary>
internal sealed record Replacement(string Group, GroupBackup? Backup)
{
    /// <summary>Gets whose backup it is; null if it is this cluster's own.</summary>
    public BackupOwner? Owner { get; init; }
}

/// <summary>Gives a group without a survivor a replica on this node. It is held until a recovery continues from it.
/// </summary>
internal sealed class LostGroups(CatalogContext host, RecoveryLoop loop)
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(10);

    /// <summary>Tells whether an interrupted command has already filled, or emptied, a group that a plan continues.
    /// </summary>
    public static bool IsInstalled(RecoveryPlan plan, string name, bool hasBackup) =>
        plan.Groups.Any(group => group.Name == name && ReplacementSnapshot.EndsAt(group.Kept, hasBackup));

    /// <summary>Checks that a group can be replaced, and changes nothing.</summary>
    public async Task<Replacement> PlanAsync(
        RecoveryPlan plan, string name, IBackupStorage? backups, CancellationToken token)
    {
        GroupRecord record = Find(plan, name);
        if (backups is null)
        {
            return new(name, null);
        }

        GroupBackup backup =
            await GroupBackup.FindAsync(backups, host.Definition.Options.Keys, record, token).ConfigureAwait(false);
        ClusterHistory history = new(
            host.Definition.Options.ClusterId,
            host.Groups.All.Select(group => HostBackupSource.Describe(group, host.Incarnation))
                .Where(state => state.Origin is not null).ToDictionary(state => state.Name),
            IsStandby: false);
        Guid[] directories = HostBackupSource.DirectoriesOf(host.Definition.Directory);
        return new(name, backup)
        {
            Owner = BackupOwner.Find(backup.Choice.Backup, history, directories, host.Incarnation),
        };
    }

    public async Task InstallAsync(RecoveryPlan plan, Replacement replacement, CancellationToken token)
    {
        GroupRecord record = Find(plan, replacement.Group);
        if (loop.Known.Placement.Find(record.Id) is { } placed)
        {
            await host.Changes.PlaceAsync(record with { Generation = placed.Generation, Founders = null })
                .WaitAsync(token).ConfigureAwait(false);
        }

        // The state gets a term above those of every incomplete copy, so that the next plan prefers it.
        long number = 1 + Math.Max(plan.Number, RecoveryTerms.NumberOf(replacement.Backup?.Term ?? Term.Zero));
        await RepeatAsync(record, replica => replica.Recovery.Hold(number), token).ConfigureAwait(false);
        RaftMember self =
            loop.Known.Placement.Roster.Find(host.Self)?.Member ?? host.Definition.Directory.Self.InGroup();
        ReplacementSnapshot writer =
            new(host.Definition.Directory, record, new([self with { Role = MemberRole.Voter }]));
        ReceivedSnapshot snapshot = await BlockingStream.RunAsync(
            () => writer.Write(replacement.Backup, number, host.Definition.Options.DiskReserveBytes))
            .ConfigureAwait(false);
        await RepeatAsync(record, replica => replica.Recovery.Install(snapshot), token).ConfigureAwait(false);
    }

    private GroupRecord Find(RecoveryPlan plan, string name)
    {
        string[] lost = [.. plan.Groups.Where(group => group.Source.IsNone).Select(group => group.Name)];
        GroupRecord? record = loop.Known.Catalog.Groups.GetValueOrDefault(name)?.Group;
        string? problem = !lost.Contains(name)
            ? $"'{name}' cannot be filled or emptied: it has a surviving replica, or is not the name of a group. "
                + (lost is [] ? "Every group has a survivor." : $"These have none: {string.Join(", ", lost)}.")
            : record is null
                ? $"'{name}' is not a store or log of this node's catalog. Recover without it first. A state machine "
                    + "or per-node group needs a new name, or a restore of the cluster."
            : host.Definition.Directory.Self.IsWitness || !host.Allows(record.OptionsName, host.Self)
                ? $"Node {host.Self} may not hold '{name}'. Give --endpoints of a node that may."
            : null;
        return problem is null ? record! : throw RecoveryPlanner.Refusal(problem);
    }

    private async Task RepeatAsync(GroupRecord record, Func<ReplicaGroup, bool> step, CancellationToken token)
    {
        for (ReplicaCall? call = null; call is not { HasEnded: true, IsDone: true };)
        {
            host.Changes.ThrowIfStopped();
            if (host.Groups.Find(record.Name)?.Id != record.Id)
            {
                throw RecoveryPlanner.Refusal(
                    $"Node {host.Self} cannot host '{record.Name}' now. Repeat the command, or use another node.");
            }

            if (call is not { HasEnded: false })
            {
                call = new ReplicaCall(step);
                loop.Post(record.Id, call);
            }

            await Task.Delay(Pause, host.Time, token).ConfigureAwait(false);
        }
    }
}
