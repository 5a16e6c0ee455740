using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Replication.Diagnostics;
using Replication.Groups.Persistence;
using Replication.Groups.Scheduling;
using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Storage.Wal;

namespace Replication.Runtime;

/// <summary>A group that the data directory holds, but that the application does not define.</summary>
/// <param name="Id">Its id.</param>
/// <param name="Record">Its record; null if an earlier release declared it, and so stored no name.</param>
/// <param name="Log">Its part of the write-ahead log.</param>
internal sealed record DormantGroup(GroupId Id, GroupRecord? Record, DormantLog Log)
{
    public string Name => Record?.Name ?? Id.ToString();
}

/// <summary>Keeps a host's dormant groups until they run again or are removed. Thread-safe.</summary>
internal sealed class DormantGroups
{
    private static readonly TimeSpan CleanInterval = TimeSpan.FromSeconds(1);

    private readonly ConcurrentDictionary<GroupId, DormantGroup> _groups = [];
    private readonly Lock _gate = new();
    private readonly HostParts _parts;
    private readonly WriteAheadLog _log;
    private readonly CancellationToken _faulted;
    private IInbox? _writer;
    private StepLoop? _loop;

    /// <summary>Finds the groups at a start, before the log has a writer.</summary>
    public DormantGroups(HostParts parts, WriteAheadLog log, ILogger logger, CancellationToken faulted)
    {
        (_parts, _log, _faulted) = (parts, log, faulted);
        Dictionary<GroupId, GroupRecord> records = parts.Catalog.Groups.ToDictionary(record => record.Id);
        foreach (GroupId id in records.Keys.Union(log.Recovered.Keys).Except(parts.Groups.Select(group => group.Id))
            .Where(id => !parts.Catalog.IsFreed(id)))
        {
            DormantGroup group = _groups[id] = new(id, records.GetValueOrDefault(id), new(id, log, Write));
            HoldsGate |= group.Record is null;
            logger.GroupIsDormant(group.Name);
            if (parts.Directory.IsRecoveryDue)
            {
                RaftMember self = parts.Directory.Self.InGroup();
                FollowReceivedSnapshot(group, new([self]));
                group.Log.BecomeOnlyVoter(self);
            }
        }
    }

    /// <summary>Gets whether the start found a group without a name. The catalog cannot adopt it, and could later start
    /// a second history under its id, so the node does not agree to the record.</summary>
    public bool HoldsGate { get; }

    public IEnumerable<DormantGroup> All => _groups.Values.OrderBy(group => group.Name, StringComparer.Ordinal);

    /// <summary>Says why a dormant group cannot be used.</summary>
    public static string Explain(string name) =>
        $"Group '{name}' is dormant on this node, because the application does not define it. Its data is kept. "
        + "Deploy a version that defines the group.";

    public bool Contains(GroupId id) => _groups.ContainsKey(id);

    public DormantGroup? Find(string name) => _groups.IsEmpty ? null : _groups.Values.FirstOrDefault(
        group => group.Name == name || (group.Record is null && name.Length > 0 && group.Id == GroupId.FromName(name)));

    /// <summary>Starts to keep the groups' entries out of the log's oldest segments.</summary>
    public void Start(IInbox writer, MonotonicClock clock, DiskHealth disk, Action<Exception> failed)
    {
        _writer = writer;
        if (!_groups.IsEmpty)
        {
            _loop = new("replication dormant groups", new LoopInbox(clock), _ => Step(), failed);
            _loop.Start();
        }

        Instant Step() => _faulted.IsCancellationRequested || _groups.IsEmpty ? Instant.Never
            : Clean(disk.AvailableBytes) ? clock.Now + CleanInterval
            : clock.Now;
    }

    /// <summary>Stops that work. The log's writer must still run.</summary>
    public Task StopAsync() => _loop?.StopAsync() ?? Task.CompletedTask;

    /// <summary>Refuses a new group that would misread a dormant group's data, or take its name.</summary>
    /// <exception cref="ArgumentException">It would.</exception>
    public void CheckCreation(GroupRecord wanted)
    {
        if (Find(wanted.Name) is { } group && (group.Record is not null || group.Id != wanted.Id || wanted.IsSeeded
            || GroupKindsFile.Read(_parts.Files).GetValueOrDefault(group.Id).Kind != wanted.Kind))
        {
            throw new ArgumentException(Explain(wanted.Name), nameof(wanted));
        }
    }

    /// <summary>Ends a group's dormancy, and returns its log; null if it was not dormant.</summary>
    public RecoveredGroup? Resume(GroupId id)
    {
        lock (_gate)
        {
            return _groups.TryRemove(id, out DormantGroup? group) ? group.Log.Resume() : null;
        }
    }

    /// <summary>Deletes a group's replica for good.</summary>
    public void Remove(DormantGroup group, string name)
    {
        lock (_gate)
        {
            if (_groups.TryRemove(group.Id, out _))
            {
                GroupRecord removal = new(group.Id, name, Kind: null);
                _parts.Catalog.Write(removal);
                group.Log.Forget();
                GroupCatalog.DeleteStates(_parts.Files, [removal]);
            }
        }
    }

    // Returns whether nothing is left to copy. Like running groups, these leave a quarter of the reserve free.
    private bool Clean(long availableBytes)
    {
        long reserve = _parts.Options.DiskReserveBytes;
        long below = availableBytes < reserve
            ? _log.CleanBelowWhenFull((availableBytes - (reserve / 4)) / 2)
            : _log.CleanBelow;
        lock (_gate)
        {
            bool isDone = true;
            foreach (DormantGroup group in below > 0 ? All : [])
            {
                isDone &= group.Log.Clean(below);
            }

            return isDone;
        }
    }

    // If a crash interrupted an installation, finishing it later would otherwise discard the recovery's entry.
    private void FollowReceivedSnapshot(DormantGroup group, Membership members)
    {
        string folder = DirectoryLayout.SnapshotsOf(group.Id);
        if (_parts.Files.List(folder).Contains(DirectoryLayout.ReceivedSnapshot))
        {
            LogId id = LogId.Zero;
            SnapshotFile.Read(
                _parts.Files, FilePath.Combine(folder, DirectoryLayout.ReceivedSnapshot), (entry, _, _) => id = entry);
            group.Log.ContinueFrom(id, members);
        }
    }

    /// <summary>Returns once a batch is durable.</summary>
    public void Write(WalBatch batch)
    {
        TaskCompletionSource<Exception?> written = new();
        if (_writer is null)
        {
            _log.Append(batch);
            _log.Flush();
            written.SetResult(_log.Fault);
        }
        else
        {
            PersistBatch item = new(_writer) { Wal = batch };
            batch.Completed = (_, error) => written.SetResult(error);
            _writer.Post(item);
        }

        written.Task.Wait(_faulted);
        if (written.Task.Result is { } fault)
        {
            throw new StorageFailedException($"The write-ahead log failed: {fault.Message}", fault);
        }
    }
}
