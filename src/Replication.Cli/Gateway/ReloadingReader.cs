using Microsoft.Extensions.Logging;
using Replication.Federation;
using Replication.Grpc;

namespace Replication.Cli.Gateway;

/// <summary>Serves the last valid version of a gateway's file and its secrets. Thread-safe.</summary>
internal sealed partial class ReloadingReader : IGatewayReader, IAsyncDisposable
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);

    private readonly Func<WatchedFiles, GatewayFile> _load;
    private readonly ILogger _logger;
    private readonly CancellationTokenSource _stop = new();
    private readonly List<Task> _retiring = [];
    private readonly Task _polling;
    private volatile LoadedFederation _current;
    private bool _isRequested;

    /// <param name="first">The first version, which this now owns.</param>
    /// <param name="files">What was read for it.</param>
    /// <param name="load">Reads the file again.</param>
    /// <param name="logger">Receives the results of reloads.</param>
    public ReloadingReader(
        LoadedFederation first, WatchedFiles files, Func<WatchedFiles, GatewayFile> load, ILogger logger)
    {
        (_current, _load, _logger) = (first, load, logger);
        _polling = PollAsync(files);
    }

    public GatewayFile File => _current.File;

    /// <summary>Makes the next poll reload, whether or not a file has changed.</summary>
    public void RequestReload() => Volatile.Write(ref _isRequested, true);

    public ValueTask<GatewayResult<KeyValueReadResult>> GetAsync(
        ReadOnlyMemory<byte> key, GatewayRead read, CancellationToken cancellationToken) =>
        RunAsync(reader => reader.GetAsync(key, read, cancellationToken));

    public ValueTask<GatewayResult<KeyValuePage>> ReadRangeAsync(
        RangeQuery query, GatewayRead read, CancellationToken cancellationToken) =>
        RunAsync(reader => reader.ReadRangeAsync(query, read, cancellationToken));

    public ValueTask<string> ExplainAsync(
        ReadOnlyMemory<byte> key, GatewayRead read, CancellationToken cancellationToken) =>
        RunAsync(reader => reader.ExplainAsync(key, read, cancellationToken));

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _polling.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Task.WhenAll(_retiring.Append(_current.DisposeAsync().AsTask()));
        _stop.Dispose();
    }

    [LoggerMessage(8704, LogLevel.Information, "Reloaded {Sources} sources and {Mounts} mounts.")]
    private static partial void LogReloaded(ILogger logger, int sources, int mounts);

    [LoggerMessage(8705, LogLevel.Error, "The sources and mounts were not reloaded, and stay as they were: {Reason}")]
    private static partial void LogRefused(ILogger logger, string reason);

    private async ValueTask<T> RunAsync<T>(Func<GatewayReader, ValueTask<T>> read)
    {
        LoadedFederation version = _current;
        while (!version.TryEnter())
        {
            ObjectDisposedException.ThrowIf(version == _current, this);
            version = _current;
        }

        try
        {
            return await read(version.Reader);
        }
        finally
        {
            version.Leave();
        }
    }

    private async Task PollAsync(WatchedFiles files)
    {
        using PeriodicTimer timer = new(PollInterval);
        while (await timer.WaitForNextTickAsync(_stop.Token))
        {
            if (!files.PollForChange() && !Interlocked.Exchange(ref _isRequested, false))
            {
                continue;
            }

            try
            {
                files = new();
                await ReplaceAsync(Open(_load(files)));
            }
            catch (Exception e)
            {
                LogRefused(_logger, e.Message);
            }
        }
    }

    private LoadedFederation Open(GatewayFile file)
    {
        try
        {
            // The new mounts may rely on them, as an egress rule does on a policy.
            if (file.FixedKeysChangedFrom(File).ToArray() is [_, ..] keys)
            {
                throw new ArgumentException(
                    $"A change of '{string.Join("', '", keys)}' needs a restart. Restart the gateway, or undo it.");
            }

            (FederationOptions next, FederationOptions old) = (file.Federation, File.Federation);
            (next.Access, next.LoggerFactory) = (old.Access, old.LoggerFactory);
            (next.Region, next.RequiresAttestedRegion) = (old.Region, old.RequiresAttestedRegion);
            return new(file, _logger);
        }
        catch
        {
            file.Federation.DisposeUnusedSources();
            file.Dispose();
            throw;
        }
    }

    private async Task ReplaceAsync(LoadedFederation next)
    {
        await next.WarmUpAsync(_current, _stop.Token);
        _retiring.RemoveAll(task => task.IsCompleted);
        if (next.Faults.ToArray() is [_, ..] faults)
        {
            _retiring.Add(next.DisposeAsync().AsTask());
            LogRefused(_logger, string.Join(' ', faults));
            return;
        }

        (LoadedFederation old, _current) = (_current, next);
        _retiring.Add(old.DisposeAsync().AsTask());
        LogReloaded(_logger, next.File.Federation.Sources.Count, next.File.Federation.Mounts.Count);
    }
}
