using Microsoft.Extensions.Diagnostics.HealthChecks;
using Replication.Grpc;
using Replication.Grpc.Remote;

namespace Replication;

/// <summary>Is healthy while one of the nodes that the clients know can serve current data.</summary>
internal sealed class ClientHealthCheck(IReadOnlyList<ReplicationClient> clusters) : IHealthCheck
{
    public async Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        // A silent node must not delay the result. Its call ends at the probe's timeout.
        List<string> problems = [];
        await foreach (Task<string?> asked in Task
            .WhenEach(clusters.SelectMany(cluster => cluster.Endpoints).Select(FindProblemAsync))
            .WithCancellation(cancellationToken).ConfigureAwait(false))
        {
            if (await asked.ConfigureAwait(false) is not { } problem)
            {
                return HealthCheckResult.Healthy();
            }

            problems.Add(problem);
        }

        return new(context.Registration.FailureStatus, $"No node is ready. {string.Join(' ', problems)}");
    }

    private static async Task<string?> FindProblemAsync(Endpoint node)
    {
        try
        {
            return await node.Probe.IsReadyAsync().ConfigureAwait(false)
                ? null
                : $"{node.Address.Authority} cannot serve current data.";
        }
        catch (CallException error)
        {
            return $"{node.Address.Authority}: {error.Status.Detail.TrimEnd('.')}.";
        }
    }
}
