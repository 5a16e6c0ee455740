using Replication.Errors;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using static Replication.StoreRequest;

namespace Replication.Grpc.Remote;

/// <summary>Sends the kinds of <see cref="StoreRequest"/> to one store.</summary>
internal sealed class StoreRequests(string name, RemoteCaller caller, StoreCalls calls, IndexCalls indexes)
{
    public ValueTask<T> ExecuteAsync<T>(StoreRequest<T> request, CancellationToken token) => request switch
    {
        GrantLease r => r.Return<T>(calls.GrantAsync(
            new() { Group = name, TtlMs = Durations.ToMs(r.Ttl) }, response => LeaseOf(response)!.Value, token)),
        KeepAlive r => r.Return<T>(calls.WriteAsync(StoreMethods.KeepAlive, Lease(r.LeaseId), LeaseOf, token)),
        RevokeLease r => r.Return<T>(
            calls.WriteAsync(StoreMethods.RevokeLease, Lease(r.LeaseId), response => response.Found, token)),
        GetLease r => r.Return<T>(
            calls.ReadAsync(StoreMethods.GetLease, Lease(r.LeaseId), CallKind.Read, LeaseOf, token)),
        ListLeases r => r.Return<T>(calls.ReadAsync(
            StoreMethods.ListLeases, new() { Group = name, AfterId = r.AfterId }, CallKind.Read, LeasesOf, token)),
        OpenSession r => r.Return<T>(caller.OpenSessionAsync(KeyValueMethods.OpenSession, name, r.Timeout, token)),
        CloseSession r => r.Return<T>(caller.CloseSessionAsync(KeyValueMethods.CloseSession, name, r.Session, token)),
        CreateIndex r => r.Return<T>(indexes.CreateAsync(r.Index, token)),
        DropIndex r => r.Return<T>(indexes.DropAsync(r.Index, token)),
        Compact r => r.Return<T>(
            calls.WriteAsync(StoreMethods.Compact, new() { Group = name, Revision = r.Revision }, _ => true, token)),
        HoldHistory r => r.Return<T>(calls.WriteAsync(StoreMethods.Hold, ToApi(r), _ => true, token)),
        WriteTentative r => r.Return<T>(calls.WriteAsync(
            KeyValueMethods.TentativeTxn, r.Transaction.ToApi(name, default),
            response => TentativeWrite.Parse(response.WriteId), token)),
        GetOutcome r => r.Return<T>(calls.ReadAsync(
            KeyValueMethods.GetOutcome, new() { Group = name, WriteId = r.Write.ToString() }, CallKind.Read,
            response => new TentativeOutcome((TentativeState)response.State, response.Header.Position), token)),
        _ => throw Unknown(request),
    };

    private static LeaseInfo? LeaseOf(LeaseResponse lease) => !lease.Found ? null
        : new LeaseInfo(lease.LeaseId, Durations.FromMs(lease.TtlMs), Durations.FromMs(lease.RemainingMs))
        {
            ExpiresAt = lease.ExpiresAtUnixMs is > 0 and long at ? DateTimeOffset.FromUnixTimeMilliseconds(at) : null,
        };

    private static IReadOnlyList<LeaseSummary> LeasesOf(ListLeasesResponse page) =>
    [
        .. page.Leases.Select(listed =>
            new LeaseSummary(LeaseOf(listed.Lease).GetValueOrDefault(), listed.KeyCount, listed.FirstKey.Memory)),
    ];

    private LeaseRequest Lease(long id) => new() { Group = name, LeaseId = id };

    private HoldRequest ToApi(HoldHistory hold) => new()
    {
        Group = name,
        HoldId = hold.HoldId,
        Revision = hold.Revision,
        DurationMs = Durations.ToMs(hold.Duration),
    };
}
