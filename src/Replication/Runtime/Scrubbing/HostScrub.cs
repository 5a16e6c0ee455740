using Microsoft.Extensions.Logging;
using Replication.Diagnostics;
using Replication.Groups;
using Replication.Groups.Persistence;
using Replication.Groups.Repair;
using Replication.Groups.Scheduling;
using Replication.Groups.Shell;
using Replication.Raft.Primitives;
using Replication.Storage.Engine;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Storage.Manifests;
using Replication.Storage.Wal;

namespace Replication.Runtime.Scrubbing;

/// <summary>Verifies and repairs the files that a start needs, other than tables, on a thread of its own.</summary>
internal sealed class HostScrub(
    HostRuntime runtime, HostParts parts, NodeFiles files, WalRepair wal, ScrubBudget budget, ILogger logger)
{
    // What opening a file counts as, and how much is read between two pauses.
    private const int FileBytes = 32 << 10;
    private const int StepBytes = 1 << 20;

    private static readonly TimeSpan Tick = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan ListInterval = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan MaxRetryDelay = TimeSpan.FromMinutes(1);

    // The start has just read these files, though perhaps from the page cache.
    private static readonly TimeSpan FirstDelay = TimeSpan.FromMinutes(10);

    // Each damaged file, by its own path or its group's folder, with the check that repairs or clears it.
    private readonly Dictionary<string, (string File, Func<IEnumerable<long>> Check)> _damaged = [];
    private StepLoop? _loop;
    private IEnumerator<long>? _steps;
    private Instant _passAt;
    private Instant _listAt;
    private Instant _stepAt;
    private Instant _retryAt;
    private TimeSpan _retryDelay = Tick;
    private (int Count, string? File) _logged;
    private volatile string? _damagedFile;
    private volatile int _count;

    /// <summary>Gets a damaged file that is not repaired yet; null if there is none. Thread-safe.</summary>
    public string? DamagedFile => wal.DamagedFile ?? _damagedFile;

    /// <summary>Gets how often damage was found since the start. Thread-safe.</summary>
    public int Count => _count + wal.Count;

    /// <inheritdoc cref="NodeFiles.Problem"/>
    public string? AccessProblem => files.Problem;

    private TimeSpan Interval => parts.Options.ScrubInterval;

    public void Start(MonotonicClock clock, IInbox writer)
    {
        _passAt = Interval == TimeSpan.Zero ? Instant.Never : clock.Now + Min(Interval, FirstDelay);
        _listAt = Interval == TimeSpan.Zero ? Instant.Never : clock.Now + ListInterval;
        _loop = new("replication scrub", new LoopInbox(clock), _ => Step(clock.Now, writer), runtime.Failed);
        _loop.Start();
    }

    public Task StopAsync() => _loop?.StopAsync() ?? Task.CompletedTask;

    private static TimeSpan Min(TimeSpan left, TimeSpan right) => left < right ? left : right;

    private Instant Step(Instant now, IInbox writer)
    {
        if (!files.MayWait())
        {
            return Instant.Never;
        }

        files.Probe();
        if (now >= _listAt)
        {
            _listAt = now + ListInterval;
            FindDeleted();
        }

        if (_steps is null && now >= _passAt)
        {
            (_steps, _passAt) = (CheckAll().GetEnumerator(), now + Interval);
        }
        else if (_steps is null && _damaged.Count > 0 && now >= _retryAt)
        {
            _steps = _damaged.Values.ToArray().SelectMany(each => each.Check()).GetEnumerator();
            _retryDelay = Min(2 * _retryDelay, MaxRetryDelay);
        }

        if (_steps is not null && now >= _stepAt)
        {
            Advance(_steps, now);
        }

        LogWalDamage();
        if (wal.NeedsFlush)
        {
            writer.Post(PersistBatch.Empty(writer));
        }

        return Instant.Min(now + Tick, _steps is null ? _passAt : _stepAt);
    }

    // A start refuses these, so they cannot wait for the next pass.
    private void FindDeleted()
    {
        try
        {
            wal.FindDeleted();
            string[] deleted =
            [
                .. (files.Copies?.Paths ?? []).GroupBy(FilePath.Parent).SelectMany(folder =>
                    folder.Except(files.List(folder.Key).Select(name => FilePath.Combine(folder.Key, name)))),
            ];
            _ = deleted.SelectMany(CheckSmallFile).Count();
        }
        catch (StorageFailedException error) when (FileErrors.IsTemporary(error))
        {
            // The node is stopping, so the listing did not wait.
        }
    }

    private void Advance(IEnumerator<long> steps, Instant now)
    {
        long bytes = 0;
        while (bytes < StepBytes && steps.MoveNext())
        {
            bytes += FileBytes + steps.Current;
        }

        if (bytes < StepBytes)
        {
            steps.Dispose();
            (_steps, _retryAt) = (null, now + _retryDelay);
        }

        _stepAt = budget.Reserve(now, bytes);
    }

    private IEnumerable<long> CheckAll() => (files.Copies?.Paths ?? []).SelectMany(CheckSmallFile)
        .Concat(runtime.GroupIds.ToArray().SelectMany(CheckGroup))
        .Concat(wal.Scrub());

    private IEnumerable<long> CheckSmallFile(string path)
    {
        bool isDamaged = files.Copies!.IsDamaged(path);
        Note(path, isDamaged ? path : null, () => CheckSmallFile(path));
        if (isDamaged)
        {
            files.Copies.Rewrite(path);
        }

        yield return 0;
    }

    private IEnumerable<long> CheckGroup(GroupId id)
    {
        string folder = DirectoryLayout.StateOf(id);
        string? damaged = null;
        GroupPlace? place = runtime.FindPlace(id);
        if (place?.Hosted.Engine is LsmEngine engine && engine.Scrubber.CheckManifest())
        {
            damaged = FilePath.Combine(folder, ManifestForm.FileName);
        }
        else if (place is { Hosted.Own: not null })
        {
            CheckpointCheck check = new(parts.Files, place);
            foreach (long bytes in check.Run())
            {
                yield return bytes;
            }

            // A removed group leaves its place before its files are deleted.
            damaged = ReferenceEquals(runtime.FindPlace(id), place) ? check.DamagedFile : null;
            if (damaged is not null)
            {
                place.Loop.Inbox.Post(new RewriteCommand(place.Group));
            }
        }

        Note(folder, damaged, () => CheckGroup(id));
        yield return 0;
    }

    private void Note(string key, string? damaged, Func<IEnumerable<long>> check)
    {
        if (damaged is null && _damaged.Remove(key, out (string File, Func<IEnumerable<long>>) repaired))
        {
            logger.FileRepaired(repaired.File);
            _damagedFile = _damaged.Values.FirstOrDefault().File;
        }
        else if (damaged is not null && _damaged.TryAdd(key, (damaged, check)))
        {
            logger.FileDamaged(damaged);
            (_damagedFile, _retryDelay) = (damaged, Tick);
            _count++;
        }
    }

    // Reads find damage too, and its repair may be over before this thread looks.
    private void LogWalDamage()
    {
        if (wal.Count != _logged.Count)
        {
            _logged = (wal.Count, wal.DamagedFile ?? DirectoryLayout.Log);
            logger.FileDamaged(_logged.File);
        }

        if (_logged.File is { } file && wal.DamagedFile is null)
        {
            _logged.File = null;
            logger.FileRepaired(file);
        }
    }

    private sealed class RewriteCommand(ReplicaGroup group) : ExecutorItem
    {
        public override ReplicaGroup? Addressee => group;

        public override void Deliver(GroupExecutor executor) => group.Checkpoints.Rewrite();
    }
}
