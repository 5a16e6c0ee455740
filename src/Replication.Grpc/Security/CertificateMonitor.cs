using System.Diagnostics.Metrics;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Logging;

namespace Replication.Grpc.Security;

/// <summary>Periodically reloads a node's certificate files, and reports when its chain expires.</summary>
internal sealed class CertificateMonitor : IAsyncDisposable
{
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan MaxNotice = TimeSpan.FromDays(30);
    private static readonly TimeSpan WarningInterval = TimeSpan.FromDays(1);

    private readonly CancellationTokenSource _stopping = new();
    private readonly Dictionary<(string Thumbprint, bool IsExpired), DateTimeOffset> _nextWarnings = [];
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly Meter _meter;
    private readonly Task _running;
    private TlsCredentials? _watched;

    /// <summary>Starts monitoring.</summary>
    public CertificateMonitor(CertificateSource source, TimeProvider time, ILogger logger, MeterOptions? meter = null)
    {
        (_time, _logger) = (time, logger);
        _meter = new(meter ?? new(MetricNames.Meter));
        Observe(MetricNames.CertificateRemaining, source, "Time until a certificate expires; negative afterwards.",
            certificate => certificate.NotAfter.ToUniversalTime() - time.GetUtcNow().UtcDateTime);
        Observe(MetricNames.CertificateLifetime, source, "The whole validity period of a certificate.",
            certificate => certificate.NotAfter - certificate.NotBefore);
        _running = RunAsync(source, _stopping.Token);
    }

    /// <summary>Tells whether to warn. Automatic renewal usually starts earlier, with a third of the lifetime left.
    /// </summary>
    public static bool IsDue(TimeSpan left, TimeSpan lifetime) => left < MaxNotice && left < lifetime / 5;

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stopping.Dispose();
        _meter.Dispose();
    }

    private void Observe(
        string name, CertificateSource source, string description, Func<X509Certificate2, TimeSpan> read) =>
        _meter.CreateObservableGauge(
            name,
            () => source.Current.Chain.Select((certificate, depth) => new Measurement<double>(
                read(certificate).TotalSeconds, KeyValuePair.Create(MetricNames.CertificateDepth, (object?)depth))),
            "s", description);

    private async Task RunAsync(CertificateSource source, CancellationToken stopping)
    {
        using PeriodicTimer timer = new(Interval, _time);
        WarnOfExpiry(source.Current);
        while (await timer.WaitForNextTickAsync(stopping).ConfigureAwait(false))
        {
            try
            {
                await source.ReloadAsync(stopping).ConfigureAwait(false);
                WarnOfExpiry(source.Current);
            }
            catch (Exception e) when (e is not OperationCanceledException)
            {
                // One failure, such as a thread that could not start, must not end all later renewals.
                _logger.CertificateReloadFailed(e.Message);
            }
        }
    }

    private void WarnOfExpiry(TlsCredentials credentials)
    {
        DateTimeOffset now = _time.GetUtcNow();
        if (credentials != _watched)
        {
            _watched = credentials;
            _nextWarnings.Clear();
        }

        foreach (X509Certificate2 certificate in credentials.Chain)
        {
            DateTimeOffset expiry = certificate.NotAfter.ToUniversalTime();
            TimeSpan left = expiry - now;
            bool isExpired = left < TimeSpan.Zero;
            if (IsDue(left, certificate.NotAfter - certificate.NotBefore)
                && now >= _nextWarnings.GetValueOrDefault((certificate.Thumbprint, isExpired)))
            {
                _nextWarnings[(certificate.Thumbprint, isExpired)] = now + WarningInterval;
                if (isExpired)
                {
                    _logger.CertificateExpired(certificate.Subject, expiry);
                }
                else
                {
                    _logger.CertificateExpiresSoon(certificate.Subject, expiry);
                }
            }
        }
    }
}
