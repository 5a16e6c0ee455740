using Microsoft.AspNetCore.Diagnostics.HealthChecks;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.AspNetCore.Routing.Matching;

namespace Replication.Configuration;

/// <summary>Responds with 503 until the required settings have loaded, except to health probes.</summary>
/// <remarks>It is part of routing, because a middleware in front of that could not tell a probe from other requests.
/// </remarks>
internal sealed class SettingsGate(IEnumerable<RequiredSettings> settings) : MatcherPolicy, IEndpointSelectorPolicy
{
    public override int Order => int.MaxValue;

    public bool AppliesToEndpoints(IReadOnlyList<Endpoint> endpoints) =>
        RequiredSettings.FindProblem(settings) is not null;

    public Task ApplyAsync(HttpContext httpContext, CandidateSet candidates)
    {
        if (RequiredSettings.FindProblem(settings) is { } problem && !HasProbe(candidates))
        {
            httpContext.SetEndpoint(new(
                Results.Text(problem, statusCode: StatusCodes.Status503ServiceUnavailable).ExecuteAsync,
                EndpointMetadataCollection.Empty, "503 Settings not loaded"));
        }

        return Task.CompletedTask;
    }

    private static bool HasProbe(CandidateSet candidates) => Enumerable.Range(0, candidates.Count).Any(index =>
        candidates.IsValidCandidate(index)
        && candidates[index].Endpoint.RequestDelegate?.Target is HealthCheckMiddleware);
}
