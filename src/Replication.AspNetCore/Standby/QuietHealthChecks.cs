using System.Diagnostics;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Options;
using Replication.Lifetime;

namespace Replication.Standby;

/// <summary>Reports the failures that are normal without the framework: a standby's <see cref="PrimaryHealthCheck"/>,
/// and the readiness of a node that has yet to become ready.</summary>
/// <remarks>The framework logs an error for each failed check, which would be one for every probe.</remarks>
internal sealed class QuietHealthChecks(HealthCheckService inner, IServiceProvider provider) : HealthCheckService
{
    private volatile bool _wasReady;

    /// <summary>Wraps the framework's service. One that the application has built itself stays in place.</summary>
    public static void AddTo(IServiceCollection services)
    {
        ServiceDescriptor known = services.Last(each => each.ServiceType == typeof(HealthCheckService));
        if (known is { IsKeyedService: false, ImplementationType: not null })
        {
            object key = typeof(QuietHealthChecks);
            services.Remove(known);
            services.AddKeyedSingleton(typeof(HealthCheckService), key, known.ImplementationType)
                .AddSingleton<HealthCheckService>(provider =>
                    new QuietHealthChecks(provider.GetRequiredKeyedService<HealthCheckService>(key), provider));
        }
    }

    public override async Task<HealthReport> CheckHealthAsync(
        Func<HealthCheckRegistration, bool>? predicate, CancellationToken cancellationToken = default)
    {
        ReplicationNode node = provider.GetRequiredService<ReplicationNode>();
        Dictionary<string, HealthReportEntry> entries = new(StringComparer.OrdinalIgnoreCase);
        long start = Stopwatch.GetTimestamp();
        HealthCheckRegistration[] wanted =
            [.. provider.GetRequiredService<IOptions<HealthCheckServiceOptions>>().Value.Registrations.Where(IsWanted)];

        // An endpoint that asks only for the primary check would otherwise be healthy on a standby.
        if (wanted is [] && PrimaryHealthCheck.NewRegistration() is var primary && IsWanted(primary))
        {
            entries[primary.Name] = EntryOf(primary, await primary.Factory(provider)
                .CheckHealthAsync(new() { Registration = primary }, cancellationToken).ConfigureAwait(false));
        }

        foreach (HealthCheckRegistration own in wanted)
        {
            HealthCheckResult? result = own.Name switch
            {
                PrimaryHealthCheck.Name when PrimaryHealthCheck.Refuses(node) =>
                    new HealthCheckResult(own.FailureStatus, PrimaryHealthCheck.Refusal),
                NodeHealthCheck.ReadyName or PrimaryHealthCheck.Name when !_wasReady && node.Fault is null =>
                    await TryFirstReadinessAsync(own, cancellationToken).ConfigureAwait(false),
                _ => null,
            };
            if (result is { } known)
            {
                entries[own.Name] = EntryOf(own, known);
            }
        }

        HealthReport report = await inner
            .CheckHealthAsync(check => !entries.ContainsKey(check.Name) && IsWanted(check), cancellationToken)
            .ConfigureAwait(false);
        return entries.Count == 0 ? report : new(
            report.Entries.Concat(entries).ToDictionary(StringComparer.OrdinalIgnoreCase),
            Stopwatch.GetElapsedTime(start));

        bool IsWanted(HealthCheckRegistration check) => predicate?.Invoke(check) != false;

        HealthReportEntry EntryOf(HealthCheckRegistration check, HealthCheckResult result) => new(
            result.Status, result.Description, Stopwatch.GetElapsedTime(start), exception: null, data: null,
            check.Tags);
    }

    // Returns null if the framework must run the check, to apply its timeout or to report its exception.
    private async Task<HealthCheckResult?> TryFirstReadinessAsync(HealthCheckRegistration own, CancellationToken token)
    {
        try
        {
            HealthCheckResult? result = own.Timeout != Timeout.InfiniteTimeSpan ? null
                : await own.Factory(provider).CheckHealthAsync(new() { Registration = own }, token)
                    .ConfigureAwait(false);
            if (result is { Status: HealthStatus.Healthy })
            {
                _wasReady = true;
            }

            return result;
        }
        catch (Exception) when (!token.IsCancellationRequested)
        {
            return null;
        }
    }
}
