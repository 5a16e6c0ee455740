using Google.Protobuf;
using Replication.Access;
using Replication.Access.Binding;
using Replication.Access.Filtering;
using Replication.Access.Rules;
using Replication.Etcd.Calls;
using Replication.Etcd.Protocol;
using Replication.Kv.Leases;
using Replication.Kv.Shell;
using Replication.Primitives;

namespace Replication.Etcd.Leases;

/// <summary>etcd's Lease service. Its times are whole seconds. Thread-safe.</summary>
internal sealed class LeaseService(EtcdStore store)
{
    // With its default timeouts, etcd raises a shorter time to the first, and refuses more than the second.
    private const long MinSeconds = 2;
    private const long MaxRequestedSeconds = 9_000_000_000;

    private LeaseReader Reader => new(store.Replica);

    public async ValueTask<LeaseGrantResponse> GrantAsync(LeaseGrantRequest request, EtcdCall call)
    {
        OwnerId? owner = call.Access is { } check ? DemandGrant(check, request.ID) : null;
        long seconds = request switch
        {
            { TTL: > MaxRequestedSeconds } => throw EtcdErrors.LeaseTtlTooLarge(),
            { ID: < 0 or long.MaxValue } => throw EtcdErrors.Unsupported(
                $"lease ID {request.ID} is not supported. Give 1 to {long.MaxValue - 1}, or 0 to have one assigned."),
            _ => Math.Clamp(request.TTL, MinSeconds, LeaseRow.MaxTtl / 1000),
        };
        (long id, long revision) =
            await store.Store.Etcd.GrantAsync(request.ID, seconds * 1000, owner, call.Token).ConfigureAwait(false);
        return id == 0
            ? throw EtcdErrors.LeaseExists()
            : new() { Header = store.Header(revision), ID = id, TTL = seconds };
    }

    public async ValueTask<LeaseRevokeResponse> RevokeAsync(LeaseRevokeRequest request, EtcdCall call)
    {
        (long ttl, long revision) = await DemandUseAsync(call, request.ID, revokes: true).ConfigureAwait(false)
            ? await store.Store.Etcd.RevokeAsync(request.ID, call.Token).ConfigureAwait(false)
            : default;
        return ttl == 0 ? throw EtcdErrors.LeaseNotFound() : new() { Header = store.Header(revision) };
    }

    /// <summary>Handles one message of a keep-alive stream. An unknown lease gets a time of 0.</summary>
    public async ValueTask<LeaseKeepAliveResponse> KeepAliveAsync(LeaseKeepAliveRequest request, EtcdCall call)
    {
        (long ttl, long revision) = await DemandUseAsync(call, request.ID, revokes: false).ConfigureAwait(false)
            ? await store.Store.Etcd.KeepAliveAsync(request.ID, call.Token).ConfigureAwait(false)
            : (0, store.Replica.Head!.Revision);
        long seconds = (long)Reader.Renewed(request.ID, ttl).Remaining.TotalSeconds;
        return new() { Header = store.Header(revision), ID = request.ID, TTL = seconds };
    }

    public async ValueTask<LeaseTimeToLiveResponse> TimeToLiveAsync(LeaseTimeToLiveRequest request, EtcdCall call)
    {
        AccessCheck? access = call.Access;
        if (access is { } check)
        {
            await LeaseCheck.DemandAsync(
                check, AccessRights.Read | AccessRights.Write, store.Store, [request.ID], call.Token)
                .ConfigureAwait(false);
        }

        using ResponseMemory memory = new(store, call);
        while (true)
        {
            if (await Reader.InspectAsync(request.ID, request.Keys, memory.TryHold, call.Token).ConfigureAwait(false)
                is (var found, { } keys, var size, var revision))
            {
                keys.ForEach(key => access?.Key(AccessRights.Read, key.Span));
                memory.KeepUntilSent(size);
                return new()
                {
                    Header = store.Header(revision),
                    ID = request.ID,
                    TTL = (long?)found?.Remaining.TotalSeconds ?? -1,
                    GrantedTTL = (long?)found?.Ttl.TotalSeconds ?? 0,
                    Keys = { keys.Select(UnsafeByteOperations.UnsafeWrap) },
                };
            }

            await WaitAsync(memory).ConfigureAwait(false);
        }
    }

    public async ValueTask<LeaseLeasesResponse> LeasesAsync(LeaseLeasesRequest _, EtcdCall call)
    {
        call.Access?.All(AccessRights.Read, KeyRange.All);
        using ResponseMemory memory = new(store, call);
        while (true)
        {
            if (await Reader.ListIdsAsync(memory.TryHold, call.Token).ConfigureAwait(false)
                is ({ } ids, var size, var revision))
            {
                memory.KeepUntilSent(size);
                IEnumerable<LeaseStatus> leases = ids.Select(id => new LeaseStatus { ID = id });
                return new() { Header = store.Header(revision), Leases = { leases } };
            }

            await WaitAsync(memory).ConfigureAwait(false);
        }
    }

    // The list may grow meanwhile.
    private static ValueTask WaitAsync(ResponseMemory memory) =>
        memory.WaitAsync(memory.WantedBytes, memory.WantedBytes + (memory.WantedBytes / 4));

    // An owner is checked before a write is proposed, which is safe only if an id is never granted twice.
    private static OwnerId? DemandGrant(in AccessCheck check, long id)
    {
        check.Any(AccessRights.Write, KeyRange.All);
        return !check.Binds ? null
            : id == 0 ? Owners.Require(check, "a lease")
            : throw check.Deny($"lease {id}", "under an access policy, the store must choose the id. Give 0");
    }

    // Returns false if the lease is known not to exist.
    private async ValueTask<bool> DemandUseAsync(EtcdCall call, long id, bool revokes)
    {
        if (call.Access is not { } check)
        {
            return true;
        }

        await LeaseCheck.DemandAsync(check, AccessRights.Write, store.Store, [id], call.Token, revokes)
            .ConfigureAwait(false);
        return LeaseCheck.Admit(check, store.Store, id, revokes);
    }
}
