using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Replication.Lifetime;

/// <summary>Liveness fails only on a fault, which a restart can fix. Readiness also needs current data.</summary>
internal sealed class NodeHealthCheck(ReplicationNode node, IEnumerable<SingletonJobService> jobs, bool isReadiness)
    : IHealthCheck
{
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
                ? await FindAwaitedSeedAsync(cancellationToken).ConfigureAwait(false)
            : "The node cannot serve current data. Its log gives the reason.";
        return problem is null
            ? HealthCheckResult.Healthy()
            : new HealthCheckResult(context.Registration.FailureStatus, problem, node.Fault);
    }

    private async Task<string?> FindAwaitedSeedAsync(CancellationToken cancellationToken)
    {
        foreach (SingletonJobService job in jobs)
        {
            if (await job.DelaysReadinessAsync(cancellationToken).ConfigureAwait(false))
            {
                return $"Seed job '{job.Name}' has not succeeded yet.";
            }
        }

        return null;
    }
}
