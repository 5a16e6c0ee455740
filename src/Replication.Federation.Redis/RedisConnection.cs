using System.Diagnostics;
using StackExchange.Redis;

namespace Replication.Federation.Redis;

/// <summary>Provides a multiplexer, and replaces its own one when that seems to be stuck. Thread-safe.</summary>
/// <remarks>The driver reconnects by itself, but it needs four times its timeout to notice a connection that was
/// dropped silently, and it stays with a demoted server whose name now leads to another.</remarks>
internal sealed class RedisConnection : IAsyncDisposable
{
    private static readonly TimeSpan Silence = TimeSpan.FromSeconds(3);

    // The least time between attempts, while there is no connection and while there is a doubtful one.
    private static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(0.5), RenewalPause = TimeSpan.FromSeconds(3);

    private readonly Lock _lock = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly ConfigurationOptions? _configuration;
    private volatile IConnectionMultiplexer? _current;
    private Task<IConnectionMultiplexer>? _attempt;
    private Task _retired = Task.CompletedTask;
    private long _attemptedAt;
    private volatile bool _isDoubted;

    /// <summary>Uses the application's multiplexer, which is neither replaced nor disposed.</summary>
    public RedisConnection(IConnectionMultiplexer multiplexer) => _current = multiplexer;

    public RedisConnection(string connectionString, string option)
    {
        _configuration = Parse(connectionString) ?? throw new ArgumentException(
            $"{option} is not a valid StackExchange.Redis connection string. "
                + "Use the form 'HOST:PORT,password=PASSWORD', not a URL.");

        // A failed attempt ends with its cause, and a later read starts the next.
        _configuration.AbortOnConnectFail = true;
        _configuration.ConnectRetry = 1;
        _configuration.BacklogPolicy = BacklogPolicy.FailFast;
        _configuration.IncludeDetailInExceptions = false;
    }

    /// <summary>Gets a multiplexer. No caller can cancel an attempt to connect, which may outlast many reads.</summary>
    public ValueTask<IConnectionMultiplexer> GetAsync()
    {
        ObjectDisposedException.ThrowIf(_stop.IsCancellationRequested, typeof(RedisSource));
        if (_current is not { } current || (_configuration is not null && !current.IsConnected))
        {
            return new(Connect(RetryPause));
        }

        if (_isDoubted)
        {
            Doubt();
        }

        return new(current);
    }

    /// <summary>Awaits a command, and doubts the connection if there is no reply.</summary>
    public async Task<T> WatchAsync<T>(Task<T> command)
    {
        await ((Task)command).WaitAsync(Silence).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _isDoubted = false;
        if (!command.IsCompleted || command.Exception?.InnerException is RedisTimeoutException)
        {
            Doubt();
        }

        return await command.ConfigureAwait(false);
    }

    /// <summary>Connects anew in the background. Reads use the present connection until that succeeds.</summary>
    public void Doubt()
    {
        if (_configuration is not null)
        {
            _isDoubted = true;
            _ = Connect(RenewalPause);
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync().ConfigureAwait(false);
        Task attempt;
        lock (_lock)
        {
            attempt = _attempt ?? Task.CompletedTask;
        }

        await attempt.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _retired.ConfigureAwait(false);
        if (_configuration is not null && Interlocked.Exchange(ref _current, null) is { } current)
        {
            await current.DisposeAsync().ConfigureAwait(false);
        }
    }

    private static ConfigurationOptions? Parse(string text)
    {
        try
        {
            // The driver would take a URL for a host name, and quote it with its password in errors.
            ConfigurationOptions parsed = ConfigurationOptions.Parse(text);
            return parsed.EndPoints.Count == 0
                || parsed.EndPoints.Any(host => $"{host}".Contains("://", StringComparison.Ordinal)) ? null : parsed;
        }
        catch (ArgumentException)
        {
            return null;
        }
    }

    private Task<IConnectionMultiplexer> Connect(TimeSpan pause)
    {
        lock (_lock)
        {
            if (_stop.IsCancellationRequested)
            {
                return _attempt ?? throw new ObjectDisposedException(nameof(RedisSource));
            }

            if (_attempt is null || (_attempt.IsCompleted && Stopwatch.GetElapsedTime(_attemptedAt) >= pause))
            {
                _attemptedAt = Stopwatch.GetTimestamp();
                _attempt = Task.Run(ReplaceAsync);
                _ = _attempt.ContinueWith(static failed => failed.Exception, TaskScheduler.Default);
            }

            return _attempt;
        }
    }

    private async Task<IConnectionMultiplexer> ReplaceAsync()
    {
        IConnectionMultiplexer fresh =
            await ConnectionMultiplexer.ConnectAsync(_configuration!.Clone()).ConfigureAwait(false);
        if (Interlocked.Exchange(ref _current, fresh) is { } old)
        {
            _retired = Task.WhenAll(_retired, RetireAsync(old));
        }

        _isDoubted = false;
        return fresh;
    }

    // The server may only be slow, so running commands get their time.
    private async Task RetireAsync(IConnectionMultiplexer old)
    {
        await Task.Delay(_configuration!.AsyncTimeout, _stop.Token)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await old.CloseAsync(allowCommandsToComplete: false).ConfigureAwait(false);
        await old.DisposeAsync().ConfigureAwait(false);
    }
}
