using System.Collections.Concurrent;
using System.Security.Cryptography;
using Replication.Diagnostics;
using Replication.Groups;
using Replication.Groups.Moving;
using Replication.Groups.Persistence;
using Replication.Groups.Repair;
using Replication.Groups.Resources;
using Replication.Groups.Scheduling;
using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Runtime.Scrubbing;
using Replication.Storage.Identity;
using Replication.Storage.Wal;

namespace Replication.Runtime;

/// <summary>The running parts of a host: the log's writer, the executors with their groups, the background worker,
/// the transport.</summary>
internal sealed class HostRuntime : IAsyncDisposable
{
    // Saving the time can wait, so it must not stop a node whose disk is full.
    private const long ClockFileSpaceBytes = 1 << 20;

    // A checkpoint that is being written, and the closing of the files, have this long.
    private static readonly TimeSpan DiskTime = TimeSpan.FromSeconds(4);
    private readonly HostParts _parts;
    private readonly MonotonicClock _clock;
    private readonly Instant _startedAt;
    private readonly WriteAheadLog _log;
    private readonly WalLoop _logLoop;
    private readonly LoopInbox _backgroundInbox;
    private readonly StepLoop _backgroundLoop;
    private readonly ExecutorLoop[] _executors;
    private readonly ConcurrentDictionary<GroupId, GroupPlace> _places = [];
    private readonly CancellationTokenSource _faulted = new();
    private readonly QueuedLogger _logger;
    private readonly WorkerPool _workers = new();
    private readonly GroupOpener _opener;
    private readonly ThreadPoolWatch _threadPool;
    private readonly HostLinks _links;
    private readonly DiskHealth _disk = new();
    private readonly ScrubBudget _scrubs = new();
    private readonly NodeMemory _memory;

    // Groups on several executors tell of their members.
    private readonly Lock _membersGate = new();
    private readonly ClusterMembers _members;
    private Exception? _fault;
    private volatile bool _isClosed;
    private bool _isStarted;

    /// <summary>Recovers everything from disk; nothing runs yet.</summary>
    /// <param name="parts">What the host consists of.</param>
    public HostRuntime(HostParts parts)
    {
        _parts = parts;
        _memory = parts.Memory.CreateAccount();
        _logger = new QueuedLogger(parts.LoggerFactory.CreateLogger("Replication"));
        _threadPool = new ThreadPoolWatch(_logger);
        _links = new HostLinks(parts, _logger, () => _places.Values.Select(place => place.Hosted));
        Outboxes = new(() => _places.Values.Select(place => place.Hosted), parts.TimeProvider);
        _clock = new MonotonicClock(parts.TimeProvider);
        _startedAt = _clock.Now;
        _members = new ClusterMembers(parts.Transport);
        WallClock = new HostClock(parts, _clock, Memberships, Failed, _logger);
        int bootId = RandomNumberGenerator.GetInt32(1, int.MaxValue);
        ulong seed = parts.Options.Seed is not 0 and ulong given
            ? given
            : (ulong)RandomNumberGenerator.GetInt32(1, int.MaxValue);
        parts.Directory.RequireLogOfLastStart(DirectoryLayout.Log);
        _log = WriteAheadLog.Open(parts.Records, parts.LogFiles, parts.LogOptions, parts.Catalog.Removed);
        try
        {
            if (_log.Report is { CutFile: { } cutFile } report)
            {
                _logger.TornTailCut(cutFile, report.CutOffset, report.CutBytes);
            }

            parts.Catalog.Vote.LockOutOldReleases(parts.Files, parts.Directory.Incarnation);
            parts.Directory.Begin(new Boot(_log.Report.BootCount, bootId));
            FreeCommand.FinishInterrupted(_log, parts.Files, parts.Catalog.Freed.Concat(parts.Catalog.Groups));
            Dormant = new DormantGroups(parts, _log, _logger, Faulted);
            _logLoop = new WalLoop(_log, parts.LogOptions, _clock, Failed);
            _backgroundInbox = new LoopInbox(_clock);
            _backgroundLoop = new StepLoop("replication background", _backgroundInbox, RunBackground, Failed);
            _executors = CreateExecutors();
            LogPurge = PurgeMarks.CreateLogPurge(parts, _log, _executors, _places);
            _opener = new(parts, (seed, bootId), _clock, _workers, _links, _executors, _log, FindPlace, Refusal);
            Router = new PeerMessageRouter(parts, _places, _executors, WallClock, _logger);
            Router.IsDormant = Dormant.Contains;
            _logger.HostStarted(parts.NodeId.Value, parts.Groups.Count, seed);
            _logger.MemoryLimitIs(parts.Memory.LimitBytes, parts.Memory.CacheBytes);
            if (parts.Groups.Count(group => !group.Record.IsCatalog) is var count
                && count > parts.Memory.Groups.MaxGroups)
            {
                _logger.TooManyGroups(count, parts.Memory.Groups.MaxGroups, GroupCapacity.MebibytesFor(count));
            }

            foreach (HostedGroup group in parts.Groups)
            {
                RecoverGroup(group);
            }

            WallClock.Recover();
            if (parts.Directory.IsRecoveryDue)
            {
                parts.Directory.FinishRecovery();
                _logger.OnlyVoter(parts.NodeId.Value, parts.Directory.Incarnation);
            }
        }
        catch
        {
            _log.Dispose();
            throw;
        }
        finally
        {
            _logger.Flush();
        }
    }

    /// <summary>Gets the error that stopped the host; null while it is well.</summary>
    public Exception? Fault => Volatile.Read(ref _fault);

    /// <summary>Gets a token that fires when the host is faulted.</summary>
    public CancellationToken Faulted => _faulted.Token;

    /// <summary>Gets how long this host has been there, by its own clock.</summary>
    public TimeSpan Uptime => _clock.Now - _startedAt;

    public DormantGroups Dormant { get; }

    public LogPurge LogPurge { get; }

    public HostScrub? Scrub { get; private set; }

    public HostLinks Links => _links;

    public HostClock WallClock { get; }

    public OutboxMonitor Outboxes { get; }

    public ReplicationMetrics Metrics => _parts.Metrics;

    public bool IsDiskFull => _executors.Any(loop => loop.Executor.Turn.IsDiskFull);

    public int RefusedCopies => _disk.RefusedCopies;

    /// <summary>Gets the disk space above the reserve; null until it is measured.</summary>
    public long? FreeBytes =>
        _disk.AvailableBytes is >= 0 and long free ? free - _parts.Options.DiskReserveBytes : null;

    public IEnumerable<GroupId> GroupIds => _places.Select(place => place.Key);

    /// <summary>Gets or sets what is told, on an executor, that a group's members have changed.</summary>
    public Action<GroupId>? MembersObserver { get; set; }

    public HostVitals Vitals => new(
        _parts.TimeProvider.GetUtcNow(), _disk.Flushes.Read(_clock.Now), _disk.AvailableBytes,
        _parts.Options.DiskReserveBytes, _memory.Keys.Bytes, _memory.Keys.MaxBytes);

    /// <summary>Gets or sets what changes the groups; it ends before the files are closed.</summary>
    public GroupChanges? Changes { get; set; }

    /// <summary>Gets or sets the background work of encryption at rest; null on a plain node.</summary>
    public HostEncryption? Encryption { get; set; }

    /// <summary>Gets the handler of the transport.</summary>
    public PeerMessageRouter Router { get; }

    /// <summary>Starts the threads, then the transport.</summary>
    /// <param name="cancellationToken">Stops the start.</param>
    /// <returns>Completes when this node takes part.</returns>
    public async Task StartAsync(CancellationToken cancellationToken)
    {
        _logLoop.Start([.. _executors.Select(executor => executor.Inbox)]);
        _backgroundLoop.Start();
        Dormant.Start(_logLoop.Inbox, _clock, _disk, Failed);
        Changes?.Start();
        foreach (ExecutorLoop executor in _executors)
        {
            executor.Start();
        }

        _isStarted = true;
        new HostGauges(Metrics, () => _places.Values.Select(place => place.Hosted))
            .Register(_parts.Options, _log, _memory, () => _disk.AvailableBytes, () => Scrub);
        Outboxes.Start(Metrics);
        await _parts.Transport.StartAsync(Router, cancellationToken).ConfigureAwait(false);
        _links.Start();
        Encryption?.Start(Failed, Faulted);
    }

    public void StartScrub(NodeFiles files)
    {
        Scrub = new(this, _parts, files, _log.Repair, _scrubs, _logger);
        Scrub.Start(_clock, _logLoop.Inbox);
    }

    public GroupPlace? FindPlace(GroupId group) => _places.GetValueOrDefault(group);

    /// <summary>Hands leadership over.</summary>
    /// <param name="group">The group.</param>
    /// <param name="target">To whom; none for the most up-to-date voter.</param>
    public void TransferLeadership(GroupId group, NodeId target)
    {
        if (_places.TryGetValue(group, out GroupPlace? place))
        {
            place.Loop.Inbox.Post(new TransferCommand(place.Group, target));
        }
    }

    /// <summary>Takes a new group in while the host runs.</summary>
    /// <param name="group">The group, of which the log holds nothing unless it is dormant.</param>
    public void Add(HostedGroup group)
    {
        RecoveredGroup? kept = Dormant.Resume(group.Id);
        GroupOrigin origin = _opener.Origin(group, kept ?? new RecoveredGroup());
        if (kept is not null)
        {
            origin.FinishInstallation(Dormant.Write);
        }

        GroupPlace place = _opener.Place(origin, group);
        kept?.ReleaseEntries();

        // Before anybody can find the group: what comes for it then comes behind this.
        place.Loop.Inbox.Post(new AddCommand(place.Group));
        _places[group.Id] = place;
        Router.GroupAdded(group.Id);
        _logger.GroupCreated(group.Name, _parts.NodeId.Value, group.Record.Kind!.Value);
    }

    /// <summary>Gives a group up, whose removal is durable.</summary>
    /// <param name="group">The group.</param>
    /// <param name="removal">What its calls end with.</param>
    /// <returns>Completes when nothing of it is left but records of the write-ahead log.</returns>
    public Task RemoveAsync(HostedGroup group, GroupRemovedException removal)
    {
        GroupPlace place = _places[group.Id];
        TaskCompletionSource gone = new(TaskCreationOptions.RunContinuationsAsynchronously);
        place.Loop.Inbox.Post(new RemoveCommand(place.Group, removal, gone, () =>
        {
            Close(group.Id);
            GroupCatalog.DeleteStates(_parts.Files, [group.Record with { Kind = null }]);
            _logger.GroupRemoved(group.Name, _parts.NodeId.Value);
        }));
        return gone.Task;
    }

    /// <summary>Lets a running group go on under another name. Its former handles fail from now on.</summary>
    public void Rename(HostedGroup renamed, GroupRemovedException removal)
    {
        GroupPlace place = _places[renamed.Id];
        ((HostedGroupClient)place.Hosted.Client).Retire(removal);
        place.Hosted.EndStreams(removal);
        place.Group.Name = renamed.Name;
        _places[renamed.Id] = _opener.Attach(place.Group, place.Loop, renamed);
        Metrics.GroupRemoved();
    }

    /// <summary>Gets where a group of this node runs.</summary>
    public GroupPlace PlaceOf(GroupId group) => _places[group];

    /// <summary>Closes a group that its executor has stopped. The host closes those that it still finds.</summary>
    public void Close(GroupId group)
    {
        lock (_membersGate)
        {
            _members.Remove(group);
        }

        if (_places.TryRemove(group, out GroupPlace? place))
        {
            place.Group.Dispose();
        }
    }

    /// <summary>Throws if the host is faulted or stopped.</summary>
    public void ThrowIfStopped()
    {
        if (Refusal() is { } refusal)
        {
            throw refusal;
        }
    }

    /// <summary>Faults the host for good; the first error counts. Callable from any thread.</summary>
    /// <param name="error">Why.</param>
    public void Failed(Exception error)
    {
        if (Interlocked.CompareExchange(ref _fault, error, null) is not null)
        {
            return;
        }

        _logger.HostFaulted(error, _parts.NodeId.Value);
        foreach (ExecutorLoop executor in _executors)
        {
            executor.Inbox.Post(new FailCommand(error));
        }

        ThreadPool.UnsafeQueueUserWorkItem(static runtime => runtime.CloseAfterFault(), this, preferLocal: false);
    }

    /// <summary>Stops in order: no new work, leadership away, pending writes ended, everything flushed and
    /// closed. To be called once.</summary>
    /// <returns>Completes when all is closed.</returns>
    public async ValueTask DisposeAsync()
    {
        HostDrain drain = new(_places, _executors, _clock, _parts.TimeProvider);
        if (_isStarted && Fault is null && !_parts.Options.StopsAtOnce
            && !await drain.RunAsync().ConfigureAwait(false))
        {
            _logger.StopCutShort(_parts.NodeId.Value);
        }

        // The executors refuse the last calls first. Closing the transport would cancel them, with an unknown outcome.
        _isClosed = true;
        ObjectDisposedException stopped = new(nameof(ReplicaHost), "The host is stopped.");
        foreach (ExecutorLoop executor in _executors)
        {
            await executor.StopAsync(stopped).ConfigureAwait(false);
        }

        await _parts.Transport.DisposeAsync().ConfigureAwait(false);
        await _links.DisposeAsync().ConfigureAwait(false);
        await CloseDiskAsync().ConfigureAwait(false);
        _parts.Metrics.Dispose();
        _logger.HostStopped(_parts.NodeId.Value);
        _logger.Flush();
    }

    // A disk that hangs must not hang the host: its files then stay open and locked, as after a crash.
    private async Task CloseDiskAsync()
    {
        try
        {
            await Task.Run(CloseFilesAsync).WaitAsync(DiskTime, _parts.TimeProvider).ConfigureAwait(false);
        }
        catch (TimeoutException error)
        {
            _logger.DiskHangs(_parts.NodeId.Value, (int)DiskTime.TotalSeconds);
            _logger.Flush();
            throw new StorageFailedException(
                $"The disk of node {_parts.NodeId} did not finish its I/O within {DiskTime.TotalSeconds} s, or a state "
                    + "machine is blocked. The data directory stays locked until this process ends; the next start "
                    + "recovers as after a crash.",
                error);
        }
    }

    private async Task CloseFilesAsync()
    {
        if (Changes is not null)
        {
            await Changes.StopAsync().ConfigureAwait(false);
        }

        if (Encryption is not null)
        {
            await Encryption.DisposeAsync().ConfigureAwait(false);
        }

        await Outboxes.DisposeAsync().ConfigureAwait(false);
        await (Scrub?.StopAsync() ?? Task.CompletedTask).ConfigureAwait(false);
        await Dormant.StopAsync().ConfigureAwait(false);
        await _workers.StopAsync().ConfigureAwait(false);
        await _backgroundLoop.StopAsync().ConfigureAwait(false);
        WallClock.Close();
        await _logLoop.StopAsync().ConfigureAwait(false);
        _log.Dispose();
        GroupPlace[] places = [.. _places.Values];
        DiskWork.Run(places.Length, at => places[at].Group.Dispose());
    }

    private void MembersChanged(GroupId group, Membership membership)
    {
        lock (_membersGate)
        {
            _members.Set(group, membership);
        }

        MembersObserver?.Invoke(group);
    }

    /// <summary>Lists the distinct memberships of the groups.</summary>
    public Membership[] Memberships()
    {
        lock (_membersGate)
        {
            return [.. _members.Memberships];
        }
    }

    private ExecutorLoop[] CreateExecutors()
    {
        // Also with few groups: more may be created.
        ExecutorLoop[] loops = new ExecutorLoop[Environment.ProcessorCount];
        IInbox measurements = _workers.CreateQueue();

        // Compaction gets at most half of the processors.
        IInbox[] compactions = [.. Enumerable.Range(0, loops.Length < 4 ? 1 : 2).Select(_ => _workers.CreateQueue())];
        for (int i = 0; i < loops.Length; i++)
        {
            LoopInbox inbox = new(_clock);
            TurnContext turn = new()
            {
                Now = _clock.Now,
                UtcUnixMilliseconds = _clock.UtcUnixMilliseconds,
                Transport = _parts.Transport,
                MembersChanged = MembersChanged,
                Background = _backgroundInbox,
                Measurements = measurements,
                Compactions = compactions[i % compactions.Length],
                Memory = _memory,
                Disk = _disk,
                Scrubs = _scrubs,
                Clock = WallClock.Guard,
                Home = inbox,
                Metrics = _parts.Metrics,
                Logger = _logger,
            };
            GroupExecutor executor = new(turn, _logLoop, _log, _parts.Files, _parts.Options.DiskReserveBytes,
                inbox.Quiet) { FlushesMax = _parts.Options.LogFlushesMax };
            loops[i] = new ExecutorLoop(i, executor, inbox, _clock, _logLoop,
                _parts.Options.AllowSynchronousContinuations, Failed) { CallersStep = true };
        }

        return loops;
    }

    private void RecoverGroup(HostedGroup group)
    {
        GroupOrigin origin =
            _opener.Origin(group, _log.Recovered.GetValueOrDefault(group.Id) ?? new RecoveredGroup());
        _opener.RecoveredCatalog = group.Record.IsCatalog ? group.Id : _opener.RecoveredCatalog;
        origin.FinishInstallation(_log);
        if (_parts.Directory.IsRecoveryDue)
        {
            origin.BecomeOnlyVoter(_log);
        }

        GroupPlace place = _opener.Place(origin, group);
        origin.Recovered.ReleaseEntries();
        place.Loop.Executor.Add(place.Group);
        _places[group.Id] = place;
    }

    private Exception? Refusal() => Fault is { } fault ? HostErrors.For(fault)
        : _isClosed ? new ObjectDisposedException(nameof(ReplicaHost), "The host is stopped.")
        : null;

    private Instant RunBackground(InboxItem? items)
    {
        BackgroundWorker.Run(items);
        _threadPool.Check();
        WallClock.Run(maySave: Fault is null && _disk.AvailableBytes >= ClockFileSpaceBytes);
        if (Refusal() is null)
        {
            LogPurge.Run(_clock.Now);
        }

        return _clock.Now + ThreadPoolWatch.CheckInterval;
    }

    // Off the loops: closing connections may take its time, and listeners of the token are not this library's code.
    private async void CloseAfterFault()
    {
        try
        {
            if (_fault is DataDirectoryException { IsRollback: true })
            {
                // Before anybody hears of the fault, and may end the process.
                _parts.Directory.Retire();
            }
        }
        catch (StorageFailedException error)
        {
            _logger.RollbackNotNoted(error, _parts.NodeId.Value);
        }

        try
        {
            _logger.Flush();
            await _faulted.CancelAsync().ConfigureAwait(false);
            await _parts.Transport.DisposeAsync().ConfigureAwait(false);
        }
        catch (Exception error)
        {
            _logger.CloseFailed(error, _parts.NodeId.Value);
        }
    }
}
