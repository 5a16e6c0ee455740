using System.Text.Json;
using Replication.Backup.Copying;
using Replication.Backup.Format;
using Replication.Geo.State;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Hosting;
using Replication.Storage.Identity;

namespace Replication.Grpc.Remote;

/// <summary>Sends a restored copy of a store or log to a cluster.</summary>
internal sealed class RemoteRestore(RemoteCatalog catalog, RemoteCaller caller) : IRestoreCluster
{
    /// <summary>Gets the copy's number of replicas; null for that of the original.</summary>
    public int? Replicas { get; init; }

    public bool AllowsOtherAccess { get; init; }

    public async Task<RestoreOrigin?> FindAsync(string name, CancellationToken token) =>
        await catalog.ListAsync(name, token).ConfigureAwait(false) is [var store] ? store.Origin : null;

    public Task CreateAsync(string name, GroupState original, RestoreOrigin origin, CancellationToken token)
    {
        // Only with the default count do partitions also fit a smaller cluster.
        bool hasDefault = original is { Partition: not null, Layout.Replicas: StoreLayout.DefaultReplicas };
        CreateRestoredStoreRequest request = new()
        {
            Group = name,
            Kind = (StoreKind)original.Kind,
            Replicas = Replicas ?? (hasDefault ? 0 : original.Layout?.Replicas ?? 0),
            Partitions = original.Partition?.Count ?? 0,
            Origin = StoreOrigin.Of(origin),
            AllowOtherAccess = AllowsOtherAccess,
        };
        return catalog.CreateAsync(request, token);
    }

    public async Task<RestoreStatus> RunAsync(string group, RestoreStep step, CancellationToken token)
    {
        RestoreStepRequest request = new()
        {
            Group = group,
            ContentId = step.ContentId,
            From = ApiConversions.Wrap(step.From),
            Page = ApiConversions.Wrap(step.Page),
            Seed = step.Seed is null ? "" : JsonSerializer.Serialize(step.Seed, LinkJson.Default.SeedProgress),
            Open = step.Opens,
        };
        try
        {
            return await new StoreCalls(group, caller)
                .WriteAsync(StoreMethods.Restore, request, StatusOf, token).ConfigureAwait(false);
        }
        catch (ArgumentException error)
        {
            // The node may not have opened the new group yet.
            RestoreOrigin? listed =
                await FindAsync(Primitives.PartitionName.StoreOf(group), token).ConfigureAwait(false);
            if (listed?.ContentId != step.ContentId)
            {
                throw new Errors.ReplicationException($"'{group}' was deleted during the restore.", error);
            }

            return new(RestorePhase.Loading) { Problem = error.Message };
        }
    }

    private static RestoreStatus StatusOf(RestoreStepResponse response) =>
        new((RestorePhase)response.Phase, response.Next.Memory)
        {
            Problem = response.Problem is "" ? null : response.Problem,
        };
}
