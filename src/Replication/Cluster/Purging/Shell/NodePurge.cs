using Replication.Cluster.Placement.Shell;
using Replication.Cluster.Record;
using Replication.Cluster.Record.Shell;
using Replication.Cluster.Standby.Shell;
using Replication.Geo.State;
using Replication.Groups.Persistence;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Runtime;
using Replication.Storage.Engine;
using Replication.Storage.Identity;
using Replication.Storage.Manifests;

namespace Replication.Cluster.Purging.Shell;

/// <summary>A node's part in a round of a purge: leads the purge of the groups that it leads, and tells what its own
/// files still have. The replicas do the work by themselves. Thread-safe.</summary>
internal sealed class NodePurge(CatalogContext host, HostRuntime runtime, HostPlacement placement, StandbyAgent standby)
{
    private static readonly TimeSpan LeaderTime = TimeSpan.FromSeconds(2);

    private IFileSystem Files => host.Definition.Directory.View;

    public async Task<PurgeMessage> ServeAsync(PurgeMessage round, CancellationToken token)
    {
        // Listing directories must not occupy a thread that receives heartbeats.
        await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        HostedGroup[] replicas = [.. round.Groups.Select(host.Groups.Find).OfType<HostedGroup>()];
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(token);
        limit.CancelAfter(LeaderTime);
        LeaderPurge[] leaders =
        [
            .. replicas.Where(group => group.Links is { Replica.IsLeader: true }).Select(
                group => new LeaderPurge(group.Links!.Replica, round, standby.Record, placement.View.Nodes)),
        ];
        bool[] hasLed = await Task.WhenAll(leaders.Select(leader => leader.TryRunAsync(limit.Token)))
            .ConfigureAwait(false);
        leaders = [.. leaders.Where((_, at) => hasLed[at])];
        IEnumerable<PurgeNote?> own = round.Step == PurgeStep.Survey
            ? []
            : replicas.Select(group => CheckReplica(group, round)).Append(CheckFormerReplicas(round));
        return new(round.Store)
        {
            Groups = [.. leaders.Select(leader => leader.Name)],
            Targets = [.. leaders.Select(leader => leader.NewTarget).OfType<PurgeTarget>()],
            Notes = [.. leaders.SelectMany(leader => leader.Notes).Concat(own.OfType<PurgeNote>()).Distinct()],
        };
    }

    // Returns null once none of the replica's files has anything that was deleted before the target.
    private PurgeNote? CheckReplica(HostedGroup group, PurgeMessage round)
    {
        GroupStatus status = group.Client.Status;
        bool isReceiving = Files.List(DirectoryLayout.SnapshotsOf(group.Id)).Count > 0;
        if (group.Client.IsWitness || (status.Raft.LastLogId == LogId.Zero && status.Damage is null && !isReceiving)
            || Array.Find(round.Targets, each => each.Group == group.Name) is not { } target)
        {
            return null;
        }

        if (group.Engine is not LsmEngine engine || status.Damage is not null)
        {
            return Waiting($"has a replica of '{group.Name}' that is damaged or has a custom engine.");
        }

        if (engine.PublishedMetadata is not GroupHead head || !LeaderPurge.HasBegun(head, target))
        {
            // The leader says why it has not begun, so only a replica that is behind makes progress here.
            long received = group.Client.Snapshots?.DataBytes ?? 0;
            return Waiting(
                status.AppliedId.Index.Value >= target.Index && !isReceiving
                    ? "has not begun."
                    : $"is behind, at entry {status.AppliedId.Index} of '{group.Name}' with {received} bytes.");
        }

        ManifestStore tables = engine.Store;
        long purged = tables.Current.PurgedIndex;
        return purged != head.PurgeIndex ? Working("is rewriting its tables.")
            : status.Raft.CompactedIndex.Value < purged - 1 ? Waiting("keeps log entries for a node that is behind.")
            : CheckLog(group.Id, purged)
                ?? (isReceiving ? Waiting("is receiving a snapshot.")
                    : tables.HasPinsBefore(purged) ? Waiting("keeps old files for a backup, a copy or a read.")
                    : DeleteUnused(tables));
    }

    private PurgeNote? DeleteUnused(ManifestStore tables)
    {
        try
        {
            tables.Folder.DeleteUnused();
            Files.SyncDirectory(tables.Folder.Directory);
            return null;
        }
        catch (StorageFailedException) when (Files.List(tables.Folder.Directory).Count == 0)
        {
            return Working("is deleting a replica.");
        }
        catch (StorageFailedException error)
        {
            runtime.Failed(error);
            throw;
        }
    }

    // Covers the replicas that were deleted or have moved away, and those that do not run.
    private PurgeNote? CheckFormerReplicas(PurgeMessage round)
    {
        CatalogState catalog = placement.View.Catalog;
        if (catalog.Changes.Count < round.CatalogChanges
            || host.Groups.All.Any(group => Concerns(group.Name) && IsDeleted(group.Record)))
        {
            return Waiting("has not followed a deletion yet.");
        }

        if (runtime.Dormant.Find(round.Store) is not null)
        {
            return Waiting("has a dormant replica. Deploy a version that defines it there, or remove the group.");
        }

        return host.Records.Gone.Where(gone => Concerns(gone.Name))
            .Select(gone => CheckLog(gone.Id, LogPurge.MarkOf(gone))
                ?? (HasFiles(gone.Id) ? Working("is deleting a replica.") : null))
            .FirstOrDefault(note => note is not null);

        // A long name is cut short in that of its kept copy.
        bool Concerns(string group) => PartitionName.StoreOf(group) == round.Store || KeptName.IsKept(group);

        bool IsDeleted(GroupRecord group) => catalog.Removed.Contains(group.Id);

        bool HasFiles(GroupId id) =>
            Files.List(DirectoryLayout.StateOf(id)).Count + Files.List(DirectoryLayout.SnapshotsOf(id)).Count > 0;
    }

    private PurgeNote? CheckLog(GroupId group, long mark)
    {
        LogPurge log = runtime.LogPurge;
        if (log.HasPurged(group, mark))
        {
            return null;
        }

        log.Hasten();
        return !log.IsSupported ? Waiting("has a custom record log, which only the application can purge.")
            : log.LacksSpace ? Waiting("needs about 140 MiB of free disk space to purge its write-ahead log.")
            : runtime.Scrub?.DamagedFile is { } file ? Waiting($"has yet to repair '{file}'.")
            : Working("is purging its write-ahead log.");
    }

    private PurgeNote Waiting(string text) => PurgeNote.Waiting($"Node {host.Self} {text}");

    private PurgeNote Working(string text) => runtime.IsDiskFull
        ? Waiting($"{text} Its disk is full, so it may need more space.")
        : PurgeNote.Working($"Node {host.Self} {text}");
}
