using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Replication.Lifetime;

namespace Replication.Standby;

/// <summary>Tells a load balancer which region writes: the node is ready, and its cluster is the primary.</summary>
internal sealed class PrimaryHealthCheck(ReplicationNode node, IServiceProvider services) : IHealthCheck
{
    public const string Name = "replication-primary";

    public const string Refusal =
        "This cluster does not accept writes now. 'replication standby status' gives its role.";

    private readonly NodeHealthCheck _readiness = new(node, services, isReadiness: true);

    public static HealthCheckRegistration NewRegistration() => new(
        Name, provider => new PrimaryHealthCheck(provider.GetRequiredService<ReplicationNode>(), provider),
        failureStatus: null, tags: ["primary"]);

    /// <summary>Adds the check, unless it is there.</summary>
    public static void AddTo(HealthCheckServiceOptions options)
    {
        if (options.Registrations.All(known => known.Name != Name))
        {
            options.Registrations.Add(NewRegistration());
        }
    }

    public static bool Refuses(ReplicationNode node) => node is { IsStarted: true, AcceptsWrites: false };

    public Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context, CancellationToken cancellationToken = default) => Refuses(node)
        ? Task.FromResult(new HealthCheckResult(context.Registration.FailureStatus, Refusal))
        : _readiness.CheckHealthAsync(context, cancellationToken);
}
