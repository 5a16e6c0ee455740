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
    private static readonly TimeSpan RetryTime = TimeSpan.FromMinutes(1);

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
        return RetryAsync(() => catalog.CreateAsync(request, token), token);
    }

    public Task<RestoreStatus> RunAsync(string group, RestoreStep step, CancellationToken token)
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
        return RetryAsync(() => SendAsync(request, token), token);
    }

    private static async Task<T> RetryAsync<T>(Func<Task<T>> call, CancellationToken token)
    {
        using CancellationTokenSource giveUp = new(RetryTime);
        return await Backoff.RetryAsync(call, giveUp.Token, token).ConfigureAwait(false);
    }

    private async Task<RestoreStatus> SendAsync(RestoreStepRequest request, CancellationToken token)
    {
        string group = request.Group;
        try
        {
            RestoreStepResponse response = await new StoreCalls(group, caller)
                .WriteAsync(StoreMethods.Restore, request, static reply => reply, token).ConfigureAwait(false);
            return response.Problem is ""
                ? new((RestorePhase)response.Phase, response.Next.Memory)
                : throw Unavailable(response.Problem);
        }
        catch (GroupNotFoundException error)
        {
            // The node may not have opened the new group yet.
            RestoreOrigin? listed =
                await FindAsync(Primitives.PartitionName.StoreOf(group), token).ConfigureAwait(false);
            throw listed?.ContentId == request.ContentId
                ? Unavailable(error.Message)
                : new ReplicationException($"'{group}' was deleted during the restore.", error);
        }

        QuorumUnavailableException Unavailable(string problem) =>
            new($"'{group}' does not accept the restore. {problem}", Replication.RejectReason.NoQuorum, default);
    }
}
