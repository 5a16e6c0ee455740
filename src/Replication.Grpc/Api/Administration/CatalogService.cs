using Grpc.Core;
using Replication.Cluster.Purging;
using Replication.Cluster.Purging.Shell;
using Replication.Cluster.Record.Shell;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Authorization;
using Replication.Grpc.Serving;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Members = Replication.Raft.Membership;

namespace Replication.Grpc.Api;

using WriteOutcome = Replication.Grpc.Api.V1.WriteOutcome;

/// <summary>Serves <c>replication.v1.Catalog</c>.</summary>
/// <param name="catalog">Returns the host's catalog; null while the node starts.</param>
/// <param name="errors">Makes errors.</param>
/// <param name="authorize">As <see cref="Security.OperatorCertificate.Authorize"/>.</param>
/// <param name="placement">Applies residency rules.</param>
internal sealed class CatalogService(
    Func<CatalogCalls?> catalog, ApiErrors errors, Func<ServerCallContext, (string? Refusal, NodeId Node)> authorize,
    MemberPlacement placement) : V1.Catalog.CatalogBase
{
    /// <summary>Gets what returns the host's purges; null while the node starts.</summary>
    public Func<HostPurge?> Purges { get; init; } = () => null;

    public override Task<CreateStoreResponse> CreateStore(CreateStoreRequest request, ServerCallContext context) =>
        RunAsync(request.Group, async calls =>
        {
            Authorize(calls, context);
            GroupKind kind = KindOf(request.Kind);
            Validate(request.Group, () => CatalogArguments.Check(request.Group, kind));
            StoreInfo store = await calls.CreateAsync(
                request.Group, kind, members => PlaceAsync(request.Group, members, context), context.WorkToken())
                .ConfigureAwait(false);
            return new CreateStoreResponse { Store = Describe(store) };
        });

    public override Task<CreateStoreResponse> CreatePlacedStore(
        CreatePlacedStoreRequest request, ServerCallContext context) =>
        RunAsync(request.Group, async calls =>
        {
            Authorize(calls, context);
            GroupKind kind = KindOf(request.Kind);
            StoreLayout layout = new()
            {
                Replicas = request is { Replicas: 0, Partitions: not 0 } ? null : request.Replicas,
                Partitions = request.Partitions == 0 ? null : request.Partitions,
            };
            Validate(request.Group, () => CatalogArguments.Check(request.Group, kind));
            Validate(request.Group, () => StoreLayout.Check(request.Group, layout));
            StoreInfo store = await calls.CreateWithLayoutAsync(request.Group, kind, layout, context.WorkToken())
                .ConfigureAwait(false);
            return new CreateStoreResponse { Store = Describe(store) };
        });

    public override Task<CreateStoreResponse> CreateRestoredStore(
        CreateRestoredStoreRequest request, ServerCallContext context) =>
        RunAsync(request.Group, async calls =>
        {
            Authorize(calls, context);
            (string name, GroupKind kind) = (request.Group, KindOf(request.Kind));
            StoreLayout layout = new()
            {
                Replicas = request.Replicas == 0 ? null : request.Replicas,
                Partitions = request.Partitions == 0 ? null : request.Partitions,
                Origin = request.Origin?.ToStore(),
            };
            Validate(name, () =>
            {
                CatalogArguments.Check(name, kind);
                StoreLayout.Check(name, layout);
                if (layout.Origin is not { Store.Length: > 0 and <= 128, Backup: > 0 })
                {
                    throw new ArgumentException("The origin needs a name of 1 to 128 characters, and a backup number.");
                }
            });
            if (Caller.Of(context) is { } caller)
            {
                RestoreAuthorization.Demand(caller, request);
            }

            StoreInfo store = await calls.CreateRestoredAsync(
                name, kind, layout, members => PlaceAsync(name, members, context), context.WorkToken())
                .ConfigureAwait(false);
            return new CreateStoreResponse { Store = Describe(store) };
        });

    public override Task<UpdateStoreResponse> UpdateStore(UpdateStoreRequest request, ServerCallContext context) =>
        RunAsync(request.Group, async calls =>
        {
            Authorize(calls, context);
            int? replicas = request.All ? null : request.Replicas;
            Validate(request.Group, () =>
            {
                CatalogArguments.CheckReplicas(request.Group, replicas);
                if (request is { All: true, Replicas: not 0 })
                {
                    throw new ArgumentException("The request sets both 'replicas' and 'all'. Set one of them.");
                }
            });
            await calls.Counts.SetAsync(request.Group, replicas, context.WorkToken()).ConfigureAwait(false);
            return new UpdateStoreResponse();
        });

    public override Task<ListStoresResponse> ListStores(ListStoresRequest request, ServerCallContext context) =>
        RunAsync(request.Group, async calls =>
        {
            IEnumerable<StoreInfo> stores = await calls.ListAsync(context.WorkToken()).ConfigureAwait(false);
            bool hasHidden = request.Group.Length == 0
                && stores.Any(store => store.IsInCatalog && Caller.Of(context)?.Sees(store.Name) == false);
            stores = stores.Where(store => (request.Group.Length == 0 || request.Group == store.Name)
                && Caller.Of(context)?.Sees(store.Name) != false);
            return new ListStoresResponse { Stores = { stores.Select(Describe) }, HasHidden = hasHidden };
        });

    public override Task<DeleteStoreResponse> DeleteStore(DeleteStoreRequest request, ServerCallContext context) =>
        RunAsync(request.Group, async calls =>
        {
            Authorize(calls, context);
            Validate(request.Group, () => CatalogArguments.CheckLength(request.Group));
            return new DeleteStoreResponse
            {
                Deleted = await calls.DeleteAsync(request.Group, new(request.Id), context.WorkToken())
                    .ConfigureAwait(false),
            };
        });

    public override Task<PurgeStoreResponse> PurgeStore(PurgeStoreRequest request, ServerCallContext context) =>
        RunAsync(request.Group, async calls =>
        {
            Authorize(calls, context);
            PurgeMessage round = request.ToMessage();
            Validate(request.Group, () =>
            {
                CatalogArguments.CheckLength(request.Group);
                if (!Enum.IsDefined(round.Step) || round.Targets.Concat(round.StandbyTargets).Any(IsInvalid)
                    || Math.Max(round.Targets.Length, round.StandbyTargets.Length) > Primitives.PartitionName.MaxCount)
                {
                    throw new ArgumentException("The step is unknown, or the progress is not that of a response.");
                }
            });
            HostPurge purges = Purges() ?? throw errors.Starting(request.Group, WriteOutcome.Unspecified);
            return (await purges.RunRoundAsync(round, context.WorkToken()).ConfigureAwait(false)).ToResponse();
        });

    private static bool IsInvalid(PurgeTarget target) =>
        target is not { Group.Length: <= 128, Revision: >= 0, FirstKept: >= 0, Index: > 0 };

    private static GroupKind KindOf(StoreKind kind) =>
        kind == StoreKind.Unspecified ? GroupKind.KeyValueStore : (GroupKind)kind;

    private static StoreDescription Describe(StoreInfo store) => new()
    {
        Group = store.Name,
        Kind = (StoreKind)store.Kind,
        Id = store.Id.Value,
        InCatalog = store.IsInCatalog,
        Declared = store.IsDeclared,
        Replicas = store.Replicas ?? 0,
        Partitions = store.Partitions ?? 0,
        Origin = StoreOrigin.Of(store.Origin),
    };

    private void Validate(string group, Action check) => errors.Validate(group, WriteOutcome.Unspecified, () =>
    {
        check();
        return true;
    });

    private void Authorize(CatalogCalls calls, ServerCallContext context)
    {
        (string? refusal, NodeId node) = authorize(context);
        refusal ??= node.IsNone || calls.IsMember(node)
            ? null
            : $"Node {node} is not a member. Use the certificate of an operator or of a current member.";
        if (refusal is not null)
        {
            throw new RpcException(new Status(StatusCode.PermissionDenied, refusal));
        }
    }

    private Task PlaceAsync(string group, Members members, ServerCallContext context) =>
        Caller.Of(context) is { } admin
            ? placement.DemandAsync(
                admin, group, Members.None, new() { Voters = ClusterMember.Of([members]) },
                "Catalog/CreateStore", context.WorkToken())
            : Task.CompletedTask;

    private async Task<T> RunAsync<T>(string group, Func<CatalogCalls, Task<T>> call)
    {
        // The name goes into the error's trailer, which must stay small.
        group = group.Length > 128 ? "" : group;
        try
        {
            return await call(catalog() ?? throw errors.Starting(group, WriteOutcome.Unspecified))
                .ConfigureAwait(false);
        }
        catch (Exception e) when (errors.Explain(e, group, WriteOutcome.Unspecified) is { } explained)
        {
            throw explained;
        }
        catch (ReplicationException e)
        {
            CatalogError reason = (e as CatalogException)?.Error ?? CatalogError.None;
            throw ErrorDetails.ToException(new CallFailure
            {
                Code = (int)StatusCode.FailedPrecondition,
                Message = e.Message,
                Error = new ReplicationError { Group = group, CatalogError = (CatalogErrorCode)reason },
            });
        }
    }
}
