using System.Text;
using System.Text.Json.Nodes;
using Grpc.Core;
using Grpc.Health.V1;
using Microsoft.AspNetCore.Http;
using Replication.Etcd.Calls;
using Replication.Etcd.Json;
using Replication.Etcd.Members;
using Replication.Grpc.Health;
using static Grpc.Health.V1.HealthCheckResponse.Types;

namespace Replication.Etcd.Serving;

/// <summary>etcd's HTTP probes, and <c>grpc.health.v1</c>. None needs credentials.</summary>
internal sealed class HealthChecks(EtcdStore store, MaintenanceService maintenance, CancellationToken stopping)
{
    private const string Corruption = "data_corruption";
    private const string Serializable = "serializable_read";
    private const string Linearizable = "linearizable_read";
    private const string NonLearner = "non_learner";

    private static readonly TimeSpan WatchInterval = TimeSpan.FromSeconds(1);

    // A restart does not help a standby, or a node that catches up or repairs its data.
    private string? LivenessProblem => maintenance.HasFailed ? "STOPPED" : null;

    /// <returns>Null if the path is not that of a check.</returns>
    public Task? TryServe(HttpContext http, string path) => path.Split('/') switch
    {
        ["", "health"] => ServeHealthAsync(http),
        ["", "livez"] or ["", "livez", Serializable] =>
            ServeAsync(http, [Serializable], (_, _) => Task.FromResult(LivenessProblem)),
        ["", "readyz"] => ServeAsync(http, ReadinessChecks(http.Request.Query), FindProblemAsync),
        ["", "readyz", (Corruption or Serializable or Linearizable or NonLearner) and var name] =>
            ServeAsync(http, [name], FindProblemAsync),
        _ => null,
    };

    public async Task<HealthCheckResponse> CheckAsync(HealthCheckRequest request, ServerCallContext call)
    {
        ServingStatus status = await StatusAsync(request.Service, call.CancellationToken).ConfigureAwait(false);
        return status != ServingStatus.ServiceUnknown
            ? new() { Status = status }
            : throw EtcdErrors.Of(StatusCode.NotFound, $"unknown service. Give none, or '{HealthService.Readiness}'.");
    }

    public async Task WatchAsync(EtcdStream<HealthCheckRequest, HealthCheckResponse> stream, CancellationToken aborted)
    {
        using CancellationTokenSource ended = CancellationTokenSource.CreateLinkedTokenSource(aborted, stopping);
        try
        {
            HealthCheckRequest? request = await stream.ReadAsync(ended.Token).ConfigureAwait(false);
            ServingStatus? sent = null;
            while (request is not null)
            {
                ServingStatus status = await StatusAsync(request.Service, ended.Token).ConfigureAwait(false);
                if (status != sent)
                {
                    sent = status;
                    await stream.WriteAsync(new() { Status = status }).ConfigureAwait(false);
                }

                await Task.Delay(WatchInterval, store.Time, ended.Token).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException)
        {
            throw EtcdErrors.Stopped();
        }
    }

    private static async Task ServeAsync(
        HttpContext http, IEnumerable<string> checks, Func<string, CancellationToken, Task<string?>> findProblem)
    {
        StringBuilder lines = new();
        bool isHealthy = true;
        foreach (string check in checks.Where(name => !http.Request.Query["exclude"].Contains(name)))
        {
            string? problem = await findProblem(check, http.RequestAborted).ConfigureAwait(false);
            lines.Append(problem is null ? $"[+]{check} ok\n" : $"[-]{check} failed: {problem}\n");
            isHealthy &= problem is null;
        }

        (http.Response.StatusCode, http.Response.ContentType) = (isHealthy ? 200 : 503, "text/plain; charset=utf-8");
        string body = !isHealthy ? $"{lines}" : http.Request.Query.ContainsKey("verbose") ? $"{lines}ok\n" : "ok\n";
        await http.Response.WriteAsync(body, http.RequestAborted).ConfigureAwait(false);
    }

    private IEnumerable<string> ReadinessChecks(IQueryCollection query)
    {
        yield return Corruption;
        yield return Serializable;
        if (query["serializable"] != "true")
        {
            yield return Linearizable;
        }

        // Unlike in etcd, a learner serves every call, so it is ready.
        if (!maintenance.IsLearner)
        {
            yield return NonLearner;
        }
    }

    private async Task<string?> FindProblemAsync(string check, CancellationToken token) => check switch
    {
        Corruption => store.Replica.Group.Status.Damage is null ? null : "ALARM CORRUPT",
        NonLearner => maintenance.IsLearner ? "LEARNER" : null,
        _ => await maintenance.FindProblemAsync(check == Linearizable, needsSpace: false, token).ConfigureAwait(false),
    };

    private async Task<ServingStatus> StatusAsync(string service, CancellationToken token)
    {
        if (service is not ("" or HealthService.Readiness))
        {
            return ServingStatus.ServiceUnknown;
        }

        string? problem =
            service is "" ? LivenessProblem : await FindProblemAsync(Linearizable, token).ConfigureAwait(false);
        return problem is null ? ServingStatus.Serving : ServingStatus.NotServing;
    }

    private async Task ServeHealthAsync(HttpContext http)
    {
        IQueryCollection query = http.Request.Query;
        string? problem = await maintenance.FindProblemAsync(
            query["serializable"] != "true", !query["exclude"].Contains("NOSPACE"), http.RequestAborted)
            .ConfigureAwait(false);
        JsonObject body = new() { ["health"] = problem is null ? "true" : "false", ["reason"] = problem ?? "" };
        await JsonGateway.SendAsync(http, problem is null ? 200 : 503, body).ConfigureAwait(false);
    }
}
