using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Options;

namespace Replication.Standby;

/// <summary>Reports a standby's failed <see cref="PrimaryHealthCheck"/> without running it.</summary>
/// <remarks>The framework logs an error for each failed check, which would be one for every probe of a standby.
/// </remarks>
internal sealed class QuietHealthChecks(HealthCheckService inner, IServiceProvider provider) : HealthCheckService
{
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
        if (!PrimaryHealthCheck.Refuses(provider.GetRequiredService<ReplicationNode>()))
        {
            return await inner.CheckHealthAsync(predicate, cancellationToken).ConfigureAwait(false);
        }

        HealthReport report = await inner
            .CheckHealthAsync(check => check.Name != PrimaryHealthCheck.Name && IsWanted(check), cancellationToken)
            .ConfigureAwait(false);
        Dictionary<string, HealthReportEntry> entries = new(report.Entries, StringComparer.OrdinalIgnoreCase);
        foreach (HealthCheckRegistration own in provider.GetRequiredService<IOptions<HealthCheckServiceOptions>>()
            .Value.Registrations.Where(check => check.Name == PrimaryHealthCheck.Name && IsWanted(check)))
        {
            entries[own.Name] = new(
                own.FailureStatus, PrimaryHealthCheck.Refusal, TimeSpan.Zero, exception: null, data: null, own.Tags);
        }

        return new(entries, report.TotalDuration);

        bool IsWanted(HealthCheckRegistration check) => predicate?.Invoke(check) != false;
    }
}
