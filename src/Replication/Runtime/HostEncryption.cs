using System.Diagnostics;
using Microsoft.Extensions.Logging;
using Replication.Diagnostics;
using Replication.Encryption;
using Replication.Hosting;
using Replication.Storage.Encrypting;
using Replication.Storage.Identity;
using Replication.Storage.Records;

namespace Replication.Runtime;

/// <summary>Unlocks a host's directory, rewrites its plain files and follows its master key.</summary>
internal sealed class HostEncryption(ReplicaHostDefinition definition, EncryptedFileSystem files, IKeyWrapper keys)
    : IAsyncDisposable
{
    private const long MarginBytes = 1 << 20;
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan Slice = TimeSpan.FromMilliseconds(50);

    private readonly ILogger _logger = definition.LoggerFactory.CreateLogger("Replication");
    private CancellationTokenSource? _stop;
    private Task _running = Task.CompletedTask;
    private string? _keyProblem;
    private string? _sweepProblem;

    public NodeKeys Keys => new(keys, () => files.Keys.State.Key);

    /// <summary>Gets why the keys, as last read, would not open the directory; otherwise null.</summary>
    public string? StartProblem { get; private set; }

    public EncryptionStatus Status =>
        new(files.Keys.State.Key.KeyId, files.Keys.State.HasPlainText, _keyProblem ?? _sweepProblem);

    /// <summary>Checks the key, converts the directory of an earlier release, and then turns encryption on. In this
    /// order, a bad key and a refused conversion both change nothing.</summary>
    /// <returns>Null for a plain node.</returns>
    public static async Task<HostEncryption?> OpenAsync(
        ReplicaHostDefinition definition, Func<Task> convert, CancellationToken token)
    {
        (DataDirectory directory, IKeyWrapper? keys) = (definition.Directory, definition.Options.Keys);
        var files = await EncryptedDirectory.UnlockAsync(directory.View, keys, token).ConfigureAwait(false)
            as EncryptedFileSystem;
        if (keys is null)
        {
            await convert().ConfigureAwait(false);
            return null;
        }

        EncryptedDirectory.RequireBuiltIn(definition.Engines, definition.Records);
        if (files is null)
        {
            Func<EncryptedFileSystem> enable =
                await EncryptedDirectory.PrepareAsync(directory.View, keys, token).ConfigureAwait(false);
            await convert().ConfigureAwait(false);
            RequireSpace(directory);
            files = enable();
        }

        directory.Encrypt(files);
        return new(definition, files, keys);
    }

    public void Start(Action<Exception> failed, CancellationToken faulted)
    {
        _stop = CancellationTokenSource.CreateLinkedTokenSource(faulted);
        CancellationToken token = _stop.Token;
        Task sweep = files.Keys.State.HasPlainText
            ? Task.Factory.StartNew(() => Sweep(token), token, TaskCreationOptions.LongRunning, TaskScheduler.Default)
            : Task.CompletedTask;
        _running = Task.WhenAll(WatchAsync(sweep), WatchAsync(FollowKeyAsync(token)));

        async Task WatchAsync(Task work)
        {
            try
            {
                await work.ConfigureAwait(false);
            }
            catch (OperationCanceledException)
            {
                // The host stops.
            }
            catch (Exception error)
            {
                failed(error);
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        if (_stop is not null)
        {
            await _stop.CancelAsync().ConfigureAwait(false);
            await _running.ConfigureAwait(false);
            _stop.Dispose();
        }
    }

    // The WAL fills up its last plain segment.
    private static void RequireSpace(DataDirectory directory)
    {
        long needed = new RecordGeometry(new() { Directory = DirectoryLayout.Log }).SegmentBytes + MarginBytes;
        if (KeyRing.IsUsed(directory.View) && directory.View.GetFreeBytes() is var free && free < needed)
        {
            throw new DataDirectoryException(
                $"Turning encryption on needs {needed >> 20} MiB of free disk space, but there are {free >> 20} MiB. "
                + "Add space, or start without the key. The directory is not encrypted yet.");
        }
    }

    // It rests half of the time, which leaves the disk to the node's own work.
    private void Sweep(CancellationToken token)
    {
        _logger.SweepStarted();
        PlainTextSweep sweep = new(files, definition.Options.DiskReserveBytes);
        Stopwatch busy = Stopwatch.StartNew();
        foreach (bool waits in sweep.Run())
        {
            Report(ref _sweepProblem, sweep.Problem);
            if (waits || busy.Elapsed >= Slice)
            {
                token.WaitHandle.WaitOne(waits && sweep.Problem is not null ? PollInterval : Slice);
                busy.Restart();
            }

            token.ThrowIfCancellationRequested();
        }

        _logger.SweepFinished();
    }

    private async Task FollowKeyAsync(CancellationToken token)
    {
        // A service may report an alias as current and wrap under a version, so the stored id need not equal this.
        string followed = files.Keys.State.Key.KeyId;
        while (true)
        {
            WrappedKey old = files.Keys.State.Key;
            WrappedKey? next = null;
            try
            {
                // A wrapper that blocks must not keep the host from stopping.
                (followed, next) = await Task.Run(() => WrapIfChangedAsync(followed, token), token).WaitAsync(token)
                    .ConfigureAwait(false);
                Report(ref _keyProblem, null);
            }
            catch (Exception error)
            {
                token.ThrowIfCancellationRequested();
                Report(ref _keyProblem, error.Message);
            }

            if (next is not null && next.KeyId != old.KeyId)
            {
                files.Keys.Update(state => state with { Key = next });
                _logger.MasterKeyRotated(next.KeyId, old.KeyId);
            }

            await Task.Delay(PollInterval, token).ConfigureAwait(false);
        }
    }

    private async Task<(string Id, WrappedKey? Key)> WrapIfChangedAsync(string followed, CancellationToken token)
    {
        string current = await ReadCheckedIdAsync(followed, token).ConfigureAwait(false);
        if (current == followed)
        {
            return (current, null);
        }

        if (files.GetFreeBytes() < MarginBytes)
        {
            throw new EncryptionKeyException($"The disk is too full to change to master key {current}. Add space.");
        }

        return (current, await Keys.WrapCheckedAsync(files.Keys.DataKey, token).ConfigureAwait(false));
    }

    private async Task<string> ReadCheckedIdAsync(string followed, CancellationToken token)
    {
        try
        {
            string current = keys.CurrentKeyId;
            if (current != followed)
            {
                await Keys.CheckAsync(token).ConfigureAwait(false);
            }

            StartProblem = null;
            return current;
        }
        catch (Exception error) when (!token.IsCancellationRequested)
        {
            StartProblem = error.Message;
            throw;
        }
    }

    private void Report(ref string? known, string? problem)
    {
        if (Interlocked.Exchange(ref known, problem) is null && problem is not null)
        {
            _logger.EncryptionProblem(problem);
        }
    }
}
