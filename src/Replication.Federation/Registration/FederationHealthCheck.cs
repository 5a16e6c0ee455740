using Microsoft.Extensions.Diagnostics.HealthChecks;
using Replication.Federation.Routing;

namespace Replication.Federation.Registration;

/// <summary>Fails if a required mount cannot be read, and is degraded if any other mount or source fails.</summary>
internal sealed class FederationHealthCheck(FederatedReader reader) : IHealthCheck
{
    public async Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        MountHealth[] mounts = await reader.Probe.RunAsync(cancellationToken).ConfigureAwait(false);
        string problems = string.Join(' ', mounts.SelectMany(mount => mount.Problems).Distinct());
        return mounts.Any(mount => mount is { IsReadable: false, Mount.Required: true })
            ? new(context.Registration.FailureStatus, problems)
            : problems.Length > 0 ? HealthCheckResult.Degraded(problems) : HealthCheckResult.Healthy();
    }
}
