using Grpc.Core;
using Replication.Cluster.Record.Shell;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Remote;

/// <summary>Asks for the partitions of a store or log.</summary>
internal static class RemotePartitions
{
    /// <summary>Learns their routes and returns their number. Gateways have no partitions.</summary>
    public static async Task<int?> CountAsync(
        RemoteCaller caller, RouteTable routes, string name, GroupKind? kind, CancellationToken token)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        var result = await caller.CallAsync(StoreMethods.Locate, new LocateRequest { Group = name }, token)
            .ConfigureAwait(false);
        if (result.Failure?.StatusCode is StatusCode.Unimplemented or StatusCode.NotFound)
        {
            return null;
        }

        LocateResponse found = result.Response ?? throw RemoteOutcomes.OfFailedRead(result, name, token);
        CatalogArguments.RequireKind(
            name, kind, !found.HasIsLog ? null : found.IsLog ? GroupKind.ReplicatedLog : GroupKind.KeyValueStore);
        foreach (GroupRoute route in found.Routes)
        {
            routes.Learn(route);
        }

        return found.Partitions > 0 ? found.Partitions : null;
    }
}
