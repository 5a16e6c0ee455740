using Grpc.Core;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Serving;
using Replication.Kv;

namespace Replication.Grpc.Api;

/// <summary>Serves <c>replication.v1.Leases</c>.</summary>
internal sealed class LeaseService(KeyValueApi api) : Leases.LeasesBase
{
    public override async Task<LeaseResponse> Grant(GrantLeaseRequest request, ServerCallContext context) =>
        ResponseOf(await api.For(context).Calls.WriteStoreAsync(request.Group, store =>
            store.GrantLeaseAsync(Durations.FromMs(request.TtlMs), context.ShortWorkToken())).ConfigureAwait(false));

    public override async Task<LeaseResponse> KeepAlive(LeaseRequest request, ServerCallContext context) =>
        ResponseOf(await api.For(context).Calls.WriteStoreAsync(request.Group, store =>
            store.KeepAliveAsync(request.LeaseId, context.ShortWorkToken())).ConfigureAwait(false));

    public override async Task<LeaseResponse> Revoke(LeaseRequest request, ServerCallContext context) => new()
    {
        Found = await api.For(context).Calls.WriteStoreAsync(request.Group, store =>
            store.RevokeLeaseAsync(request.LeaseId, context.ShortWorkToken())).ConfigureAwait(false),
    };

    public override async Task<LeaseResponse> Get(LeaseRequest request, ServerCallContext context) =>
        ResponseOf(await api.For(context).Calls.ReadStoreAsync(request.Group, store =>
            store.GetLeaseAsync(request.LeaseId, context.ShortWorkToken())).ConfigureAwait(false));

    public override async Task<ListLeasesResponse> List(ListLeasesRequest request, ServerCallContext context)
    {
        IReadOnlyList<LeaseSummary> page = await api.For(context).Calls.ReadStoreAsync(request.Group, store =>
            store.ListLeasesAsync(request.AfterId, context.ShortWorkToken())).ConfigureAwait(false);
        return new() { Leases = { page.Select(ToApi) } };
    }

    private static ListedLease ToApi(LeaseSummary summary) => new()
    {
        Lease = ResponseOf(summary.Lease),
        KeyCount = summary.KeyCount,
        FirstKey = ApiConversions.Copy(summary.FirstKey),
    };

    private static LeaseResponse ResponseOf(LeaseInfo? found) => found is not { } lease ? new() : new()
    {
        Found = true,
        LeaseId = lease.Id,
        TtlMs = (long)lease.Ttl.TotalMilliseconds,
        RemainingMs = (long)lease.Remaining.TotalMilliseconds,
        ExpiresAtUnixMs = lease.ExpiresAt?.ToUnixTimeMilliseconds() ?? 0,
    };
}
