using Microsoft.Extensions.Logging;
using Replication.Federation;

namespace Replication.Cli.Gateway;

/// <summary>The reader of one version of a gateway's file. It owns the file, and outlasts the reads that use it.
/// Thread-safe.</summary>
internal sealed class LoadedFederation : IAsyncDisposable
{
    private static readonly TimeSpan MaxStartDelay = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan MaxReloadDelay = TimeSpan.FromSeconds(10);

    private readonly TaskCompletionSource _idle = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly FederatedReader _reader;
    private readonly StartupChecks _checks;
    private readonly Lock _lock = new();
    private int _reads;
    private bool _isRetired;

    public LoadedFederation(GatewayFile file, ILogger logger)
    {
        (File, _reader) = (file, new(file.Federation));
        Reader = new(_reader);
        _checks = new(file, logger);
    }

    public GatewayFile File { get; }

    public GatewayReader Reader { get; }

    /// <inheritdoc cref="StartupChecks.Faults"/>
    public IEnumerable<string> Faults => _checks.Faults;

    /// <summary>Waits briefly for the checks, and for the caches that serve in the version that this replaces.
    /// Slower ones continue in the background.</summary>
    public async Task WarmUpAsync(LoadedFederation? previous, CancellationToken cancellationToken)
    {
        IEnumerable<Task> loads =
            from source in File.Federation.Sources.Values
            where previous?.File.Federation.Sources.GetValueOrDefault(source.Name)?.Source
                is WatchCache { HasCopy: true }
            select (source.Source as WatchCache)?.LoadAsync(cancellationToken) ?? Task.CompletedTask;
        await Task.WhenAll(loads.Append(_checks.Completion))
            .WaitAsync(previous is null ? MaxStartDelay : MaxReloadDelay, cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Begins a read, which must call <see cref="Leave"/>. Fails once disposal has begun.</summary>
    public bool TryEnter()
    {
        lock (_lock)
        {
            _reads += _isRetired ? 0 : 1;
            return !_isRetired;
        }
    }

    public void Leave()
    {
        lock (_lock)
        {
            if (--_reads == 0 && _isRetired)
            {
                _idle.SetResult();
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        Task reads;
        lock (_lock)
        {
            (_isRetired, reads) = (true, _reads == 0 ? Task.CompletedTask : _idle.Task);
        }

        await reads;
        await _checks.DisposeAsync();
        await _reader.DisposeAsync();
        File.Dispose();
    }
}
