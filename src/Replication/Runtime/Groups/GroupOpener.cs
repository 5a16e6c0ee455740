using Replication.Backup.Restoring;
using Replication.Groups;
using Replication.Groups.Scheduling;
using Replication.Groups.Shell;
using Replication.Storage.Wal;

namespace Replication.Runtime;

/// <summary>Builds a host's replicas, and spreads them over its executors. Thread-safe once the host runs.</summary>
internal sealed class GroupOpener(
    HostParts parts, (ulong Seed, int BootId) start, MonotonicClock clock, WorkerPool workers, HostLinks links,
    ExecutorLoop[] executors, WriteAheadLog log, Func<GroupId, GroupPlace?> findPlace, Func<Exception?> refusal)
{
    private readonly IInbox _transfers = workers.CreateQueue();
    private readonly HostPrefetch _prefetch = new(workers, parts);
    private long _groupsPlaced;

    /// <summary>Gets or sets the catalog's group, if the host started with one.</summary>
    public GroupId RecoveredCatalog { get; set; }

    public GroupOrigin Origin(HostedGroup group, RecoveredGroup recovered) => new()
    {
        Name = group.Name,
        Id = group.Id,
        Record = group.Record,
        IsAccepted = parts.Directory.RestorePlan is null ? null : HasMetCatalogLeader,
        StartsAt = clock.Now,
        Config = parts.Config(group.Record, start.Seed, start.BootId),
        Machine = group.Machine,
        Duties = (IGroupDuties?)group.Duties ?? group.LogDuties,
        Guard = group.Guard,
        MachineQueue = workers.CreateQueue(),
        Prefetcher = _prefetch.For(group),
        IsUserCode = group.IsUserCode,
        Background = group.IsUserCode ? workers.CreateQueue() : null,
        Transfers = group.IsUserCode ? null : _transfers,
        IsWitness = parts.Directory.Self.IsWitness,
        Files = parts.Files,
        Recovered = recovered,
    };

    public GroupPlace Place(GroupOrigin origin, HostedGroup hosted)
    {
        long placed = Interlocked.Increment(ref _groupsPlaced);
        ExecutorLoop loop = executors[(placed - 1) % executors.Length];
        GroupSettings settings =
            parts.Settings(hosted.Record, start.BootId, Math.Max(placed, parts.Groups.Count));
        return Attach(new(origin, settings, loop.Executor.Turn, log.Read), loop, hosted);
    }

    /// <summary>Gives a replica a client, and what callers use on top of that.</summary>
    public GroupPlace Attach(ReplicaGroup group, ExecutorLoop loop, HostedGroup hosted)
    {
        HostedGroupClient client = new(group, loop.Inbox, clock, loop.Completions, loop.CallersStep, refusal);
        hosted.Attach(client, parts.Options, links, parts.Metrics);
        return new GroupPlace(group, loop, hosted);
    }

    // A restored share has one voter, so a node that its peers refuse could otherwise serve it alone.
    private bool HasMetCatalogLeader() =>
        findPlace(RecoveredCatalog)?.Group.Status.Raft.LastLogId.Index > CatalogRestore.SeedIndex;
}
