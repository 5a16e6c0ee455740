using System.Collections.Concurrent;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Remote;

/// <summary>The placed groups that a client has heard of. Thread-safe.</summary>
internal sealed class RouteTable(EndpointSet endpoints, TimeProvider time)
{
    // Twice the catalog's limit. The rest were deleted.
    private const int MaxRoutes = 8192;

    private ConcurrentDictionary<string, ReplicaRoute>? _routes;

    public ReplicaRoute? Find(string? group) => group is null ? null : Of(group);

    public ReplicaRoute? Of(string group)
    {
        ReplicaRoute? route = _routes?.GetValueOrDefault(group);
        return endpoints.Peers is not { } peers || route is { IsFresh: true } ? route : Learn(peers.Locate(group));
    }

    public ReplicaRoute? Learn(GroupRoute? hint)
    {
        if (hint is null)
        {
            return null;
        }

        var routes = LazyInitializer.EnsureInitialized(ref _routes, () => new(StringComparer.Ordinal));
        if (!routes.TryGetValue(hint.Group, out ReplicaRoute? route))
        {
            if (routes.Count >= MaxRoutes)
            {
                routes.Clear();
            }

            route = routes.GetOrAdd(hint.Group, new ReplicaRoute(endpoints, time));
        }

        route.Update(hint);
        return route;
    }

    public void Forget(string group) => _routes?.TryRemove(group, out _);
}
