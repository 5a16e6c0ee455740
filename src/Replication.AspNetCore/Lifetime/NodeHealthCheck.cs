using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Replication.Stores;

namespace Replication.Lifetime;

/// <summary>Liveness fails only on a fault, which a restart can fix. Readiness also needs current data.</summary>
internal sealed class NodeHealthCheck(ReplicationNode node, IServiceProvider services, bool isReadiness) : IHealthCheck
{
    public const string ReadyName = "replication-ready";

    private const string Undecided =
        "This empty cluster does not know yet whether it is the primary. Run 'replication standby status'.";

    public async Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        string? problem = node.Fault is not null ? "The node has failed and needs a restart."
            : !isReadiness ? null
            : !node.IsStarted ? ReplicationNode.NotStarted
            : node is { Role: { Role: null }, AcceptsWrites: false } ? Undecided
            : await node.IsReadyAsync().WaitAsync(cancellationToken).ConfigureAwait(false)
                ? await FindAwaitedHelperAsync(cancellationToken).ConfigureAwait(false)
            : "The node cannot serve current data. Its log gives the reason.";
        return problem is null
            ? HealthCheckResult.Healthy()
            : new HealthCheckResult(context.Registration.FailureStatus, problem, node.Fault);
    }

    private async Task<string?> FindAwaitedHelperAsync(CancellationToken cancellationToken)
    {
        if (services.GetService<StartCheckService>() is { } checks
            && await checks.FindProblemAsync(cancellationToken).ConfigureAwait(false) is { } problem)
        {
            return problem;
        }

        if (RequiredSettings.FindProblem(services.GetServices<RequiredSettings>()) is { } missing)
        {
            return missing;
        }

        foreach (SingletonJobService job in services.GetServices<SingletonJobService>())
        {
            if (await job.DelaysReadinessAsync(cancellationToken).ConfigureAwait(false))
            {
                return $"Seed job '{job.Name}' has not succeeded yet.";
            }
        }

        return null;
    }
}
