using Microsoft.Extensions.Logging;
using Replication.Diagnostics;
using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Storage.Files;
using Replication.Storage.Tables;

namespace Replication.Runtime.Scrubbing;

/// <summary>A running node's view of its disk, below any encryption. A call that meets a
/// <see cref="FileErrors.IsTemporary">temporary error</see> waits, as it would for a slow disk. Thread-safe.</summary>
/// <remarks>A client's read of a table fails instead, so that it can go to another node.</remarks>
internal sealed class NodeFiles(IFileSystem disk, ILogger logger) : IFileSystem
{
    private const int RetryMilliseconds = 50;
    private const int ProblemMilliseconds = 3_000;
    private const int WarningMilliseconds = 60_000;

    private volatile Failure? _last;
    private string? _unopened;
    private long _warnAt;

    /// <summary>Gets or sets whether calls wait. A start and a stop fail instead.</summary>
    public Func<bool> MayWait { get; set; } = () => false;

    /// <summary>Gets or sets what follows the changes of the small files.</summary>
    public SmallFiles? Copies { get; set; }

    /// <summary>Gets a temporary error of the last few seconds; null if there was none.</summary>
    public string? Problem => _last is { } last && Environment.TickCount64 < last.Until ? last.Message : null;

    /// <summary>Keeps <see cref="Problem"/> current for a file that nobody waits for.</summary>
    public void Probe()
    {
        if (Interlocked.Exchange(ref _unopened, null) is { } path)
        {
            try
            {
                using FileErrors.Scope scope = FileErrors.FailFast();
                Open(path, FileOpenMode.Existing).Dispose();
            }
            catch (StorageFailedException)
            {
                // Open has noted a temporary error again. Otherwise the file may have been deleted meanwhile.
            }
        }
    }

    public IFile Open(string path, FileOpenMode mode) =>
        new Handle(this, path, Retry(path, () => disk.Open(path, mode), isRead: mode == FileOpenMode.Existing));

    public IReadOnlyList<string> List(string directory) => Retry(directory, () => disk.List(directory), isRead: false);

    public void CreateDirectory(string directory) => Retry(directory, disk.CreateDirectory);

    public void Rename(string source, string target) =>
        Change(target, source, () => Retry(source, path => disk.Rename(path, target)));

    public void Delete(string path) => Change(path, source: null, () => Retry(path, disk.Delete));

    public void DeleteDirectory(string directory) => Retry(directory, disk.DeleteDirectory);

    // Only the opening of the directory reports temporary errors, so no failed flush is repeated.
    public void SyncDirectory(string directory) => Retry(directory, disk.SyncDirectory);

    public IDisposable Lock(string path) => disk.Lock(path);

    public long GetFreeBytes() => Retry("", disk.GetFreeBytes, isRead: false);

    long IFileSystem.GetTotalBytes() => Retry("", disk.GetTotalBytes, isRead: false);

    bool IFileSystem.TryLink(string source, string target) => disk.TryLink(source, target);

    private static bool ReadFailsFast(string path) => FileErrors.FailsFast
        || (path.EndsWith(TableFolder.Extension, StringComparison.Ordinal)
            && !WorkerPool.IsOwnThread && !StepLoop.IsInStep);

    private void Change(string path, string? source, Action change)
    {
        if (Copies is { } copies && SmallFiles.Covers(path))
        {
            copies.Change(path, source, change);
        }
        else
        {
            change();
        }
    }

    private void Retry(string path, Action<string> call) => Retry(
        path,
        () =>
        {
            call(path);
            return true;
        },
        isRead: false);

    private T Retry<T>(string path, Func<T> call, bool isRead)
    {
        while (true)
        {
            try
            {
                return call();
            }
            catch (StorageFailedException error) when (FileErrors.IsTemporary(error) && MayWait())
            {
                Pause(path, error, isRead);
            }
        }
    }

    private void Pause(string path, StorageFailedException error, bool isRead)
    {
        string message = $"'{(path.Length == 0 ? "." : path)}': {FileErrors.CauseOf(error)}.";
        (long now, long warnAt) = (Environment.TickCount64, Volatile.Read(ref _warnAt));
        _last = new(message, now + ProblemMilliseconds);
        if (now >= warnAt && Interlocked.CompareExchange(ref _warnAt, now + WarningMilliseconds, warnAt) == warnAt)
        {
            logger.FileInaccessible(message);
        }

        if (isRead && ReadFailsFast(path))
        {
            Volatile.Write(ref _unopened, path);
            throw new StorageFailedException(
                $"This node cannot access {message} Retry, or use another node.", error.InnerException)
            { IsRefusedRead = true };
        }

        Thread.Sleep(RetryMilliseconds);
    }

    private sealed record Failure(string Message, long Until);

    private sealed class Handle(NodeFiles owner, string path, IFile file) : IFile
    {
        public long Length => file.Length;

        public int Read(long offset, Span<byte> destination)
        {
            while (true)
            {
                try
                {
                    return file.Read(offset, destination);
                }
                catch (StorageFailedException error) when (FileErrors.IsTemporary(error) && owner.MayWait())
                {
                    owner.Pause(path, error, isRead: true);
                }
            }
        }

        public void Write(long offset, ReadOnlySpan<byte> source) => file.Write(offset, source);

        public void WriteDirect(long offset, ReadOnlySpan<byte> source) => file.WriteDirect(offset, source);

        public void Sync() => file.Sync();

        public void DropCache() => file.DropCache();

        public void SetLength(long length) => file.SetLength(length);

        public void Dispose() => file.Dispose();
    }
}
