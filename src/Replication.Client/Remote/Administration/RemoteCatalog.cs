using Replication.Cluster.Purging;
using Replication.Cluster.Record.Shell;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Hosting;
using static Replication.Grpc.Remote.ClusterMethods;
using WireReason = Replication.Grpc.Api.V1.RejectReason;

namespace Replication.Grpc.Remote;

/// <summary>Calls <c>replication.v1.Catalog</c>. Thread-safe.</summary>
internal sealed class RemoteCatalog(RemoteCaller caller)
{
    public async Task<StoreInfo> CreateAsync(string name, GroupKind kind, CancellationToken token)
    {
        CatalogArguments.Check(name, kind);
        CreateStoreRequest request = new() { Group = name, Kind = (StoreKind)kind };
        return Read((await CallAsync(CreateStore, request, name, token).ConfigureAwait(false)).Store);
    }

    public async Task<StoreInfo> CreateAsync(string name, GroupKind kind, StoreLayout layout, CancellationToken token)
    {
        CatalogArguments.Check(name, kind);
        StoreLayout.Check(name, layout);
        if (!layout.IsPlaced)
        {
            return await CreateAsync(name, kind, token).ConfigureAwait(false);
        }

        CreatePlacedStoreRequest request = new()
        {
            Group = name,
            Kind = (StoreKind)kind,
            Replicas = layout.Replicas ?? 0,
            Partitions = layout.Partitions ?? 0,
        };
        return Read((await CallAsync(CreatePlacedStore, request, name, token).ConfigureAwait(false)).Store);
    }

    public Task<CreateStoreResponse> CreateAsync(CreateRestoredStoreRequest request, CancellationToken token) =>
        CallAsync(CreateRestoredStore, request, request.Group, token);

    /// <summary>Lists all names; null if the policy hides some of the catalog's.</summary>
    public async Task<IReadOnlyList<StoreInfo>?> TryListAllAsync(CancellationToken token)
    {
        ListStoresResponse response = await CallAsync(ListStores, new(), "the catalog", token).ConfigureAwait(false);
        return response.HasHidden ? null : [.. response.Stores.Select(Read)];
    }

    /// <summary>Lists one name, or all if it is empty.</summary>
    public async Task<IReadOnlyList<StoreInfo>> ListAsync(string name, CancellationToken token)
    {
        ListStoresResponse response =
            await CallAsync(ListStores, new() { Group = name }, "the catalog", token).ConfigureAwait(false);
        return [.. response.Stores.Select(Read)];
    }

    public Task UpdateAsync(string name, int? replicas, CancellationToken token)
    {
        CatalogArguments.CheckReplicas(name, replicas);
        return CallAsync(
            UpdateStore, new() { Group = name, Replicas = replicas ?? 0, All = replicas is null }, name, token);
    }

    public async Task<bool> DeleteAsync(string name, GroupId id, CancellationToken token)
    {
        CatalogArguments.CheckLength(name);

        // A partition is never listed. The server explains why it cannot be deleted. Nor is a kept copy, whose name
        // identifies it.
        bool isListed =
            id == default && !Primitives.PartitionName.TryParse(name, out _) && !Primitives.KeptName.IsKept(name);
        if (isListed)
        {
            // The request may be sent more than once, and must not hit a newer group of this name.
            if (await ListAsync(name, token).ConfigureAwait(false) is not [var found])
            {
                return false;
            }

            id = found.Id;
        }

        DeleteStoreRequest request = new() { Group = name, Id = id.Value };
        RemoteResult<DeleteStoreResponse> result =
            await caller.CallAsync(DeleteStore, request, token).ConfigureAwait(false);

        // After an attempt whose reply was lost, the next one finds nothing to delete.
        return ResponseOf(result, name, token).Deleted || (result.MayHaveEntered && isListed);
    }

    /// <summary>Has a node serve one round of a purge.</summary>
    public async Task<PurgeMessage> PurgeAsync(PurgeMessage round, CancellationToken token)
    {
        RemoteResult<PurgeStoreResponse> result =
            await caller.CallAsync(PurgeStore, round.ToRequest(), token).ConfigureAwait(false);

        // The usual advice, to create the group, would not help here.
        return result.Error?.Reason == WireReason.UnknownGroup
            ? throw new GroupNotFoundException(round.Store, RemoteOutcomes.DetailOf(result))
            : ResponseOf(result, round.Store, token).ToMessage(round.Store);
    }

    private static StoreInfo Read(StoreDescription store) =>
        new(store.Group, (GroupKind)store.Kind, new GroupId(store.Id), store.InCatalog)
        {
            IsDeclared = store.Declared,
            Replicas = store.Replicas == 0 ? null : store.Replicas,
            Partitions = store.Partitions == 0 ? null : store.Partitions,
            Origin = store.Origin?.ToStore(),
        };

    private async Task<TResponse> CallAsync<TRequest, TResponse>(
        IRemoteMethod<TRequest, TResponse> method, TRequest request, string name, CancellationToken token)
        where TResponse : class
    {
        // A node that waits for new members must get the time to say why it gave up.
        RemoteCaller chosen = request is UpdateStoreRequest { All: true } ? caller.WithoutAttemptTimeout() : caller;
        return ResponseOf(await chosen.CallAsync(method, request, token).ConfigureAwait(false), name, token);
    }

    private static TResponse ResponseOf<TResponse>(RemoteResult<TResponse> result, string name, CancellationToken token)
        where TResponse : class
    {
        return result.Response ?? throw result switch
        {
            { Error.CatalogError: not CatalogErrorCode.Unspecified and var code } => new CatalogException(
                Enum.IsDefined((CatalogError)code) ? (CatalogError)code : CatalogError.None,
                RemoteOutcomes.DetailOf(result)),
            { LackReason: { } reason } => new CatalogException(CatalogError.MembersNotReady, reason),
            _ => RemoteOutcomes.OfFailedRead(result, name, token),
        };
    }
}
