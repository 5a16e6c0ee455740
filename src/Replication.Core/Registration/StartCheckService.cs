using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Replication.Stores;

/// <summary>Fails the start if a <see cref="StartCheck"/> refuses it. Checks that take longer continue in the
/// background, where a refusal is logged and keeps a node from becoming ready.</summary>
internal sealed class StartCheckService(IEnumerable<StartCheck> checks, ILoggerFactory? loggers = null)
    : IHostedLifecycleService, IDisposable
{
    private static readonly RetrySchedule Pauses = new(TimeSpan.FromMilliseconds(100), TimeSpan.FromSeconds(5));

    private readonly StartCheck[] _checks = [.. checks];
    private readonly ILogger _logger = loggers?.CreateLogger("Replication.Injection") ?? NullLogger.Instance;
    private readonly CancellationTokenSource _stop = new();
    private Task[] _first = [];
    private Task _loops = Task.CompletedTask;
    private Task? _whenCurrent;

    /// <summary>Gets or sets how long a cluster that does not respond delays the start.</summary>
    public TimeSpan StartWait { get; set; } = TimeSpan.FromSeconds(2);

    public static void Add(IServiceCollection services, Func<IServiceProvider, StartCheck> create)
    {
        if (!services.Any(service => service.ServiceType == typeof(StartCheckService)))
        {
            // It comes before the hosted services that it may refuse.
            services.AddSingleton<StartCheckService>().Insert(0, ServiceDescriptor.Singleton<IHostedService>(
                provider => provider.GetRequiredService<StartCheckService>()));
        }

        services.AddSingleton(create);
    }

    // Some checks create a store, for which other hosted services may wait in their start.
    public Task StartingAsync(CancellationToken cancellationToken)
    {
        Begin();
        return Task.CompletedTask;
    }

    /// <summary>Begins the checks, unless they have begun.</summary>
    public void Begin()
    {
        if (_first is [])
        {
            CancellationToken stop = _stop.Token;
            _first = Array.ConvertAll(_checks, check => Task.Run(() => check.AttemptAsync(stop), stop));
            _loops = Task.WhenAll(_checks.Zip(_first, (check, attempt) => RepeatAsync(check, attempt, stop)));
        }
    }

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        // A node that waits for its bootstrap must answer health probes meanwhile.
        await Task.WhenAll(_first.Where((_, index) => _checks[index].IsClusterStarted))
            .WaitAsync(StartWait, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (_checks.Where(check => check.FailsStart).Select(check => check.Refusal).OfType<string>().Distinct()
            .ToArray() is [_, ..] refusals)
        {
            await StopAsync(cancellationToken).ConfigureAwait(false);
            throw new InvalidOperationException(string.Join(Environment.NewLine, refusals));
        }
    }

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public async Task StopAsync(CancellationToken cancellationToken)
    {
        await _stop.CancelAsync().ConfigureAwait(false);
        await _loops.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    // The source has no timer, and the container disposes this twice.
    public void Dispose() => _stop.Cancel();

    /// <summary>Tells why a node that serves current data is not ready; null if it is.</summary>
    public async Task<string?> FindProblemAsync(CancellationToken cancellationToken)
    {
        // The earlier attempts may all have come before the node had a quorum.
        _whenCurrent ??= Task.WhenAll(_checks.Where(check => !check.Passed.IsCompleted && !check.IsStandby)
            .Select(check => Task.WhenAny(check.Passed, check.AttemptAsync(_stop.Token))));
        await _whenCurrent.WaitAsync(cancellationToken).ConfigureAwait(false);
        return _checks.Select(check => check.Problem).FirstOrDefault(problem => problem is not null);
    }

    private async Task RepeatAsync(StartCheck check, Task first, CancellationToken stop)
    {
        await first.ConfigureAwait(false);
        string? logged = null;
        for (long retry = 0; !check.Passed.IsCompleted; retry++)
        {
            await Task.Delay(Pauses.DelayOf(retry), stop).ConfigureAwait(false);
            if (check.Refusal is { } refusal && refusal != logged)
            {
                _logger.RegistrationRefused(logged = refusal);
            }

            await check.AttemptAsync(stop).ConfigureAwait(false);
        }
    }
}
