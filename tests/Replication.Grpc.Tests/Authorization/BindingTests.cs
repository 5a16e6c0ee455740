using Replication.Kv.Transactions;

namespace Replication.Grpc.Tests.Authorization;

[Trait("Size", "Large")]
public sealed class BindingTests : GuardedNodeTest
{
    private const string Shared = Policy + """
          - {principals: ["*"], stores: [kv], prefixes: [shared/, _locks/job/], allow: [read, write]}
          - {principals: ["*"], stores: [log, counter], allow: [read, write]}

        """;

    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    [Fact]
    public async Task A_lease_is_safe_from_others_and_one_without_an_owner_keeps_working()
    {
        Assert.True(await ReloadAsync(Shared));
        RemoteKeyValueStore ana = As("ana").KeyValueStore("kv"), app = As("app").KeyValueStore("kv");
        long unbound = (await Local.GrantLeaseAsync(Hour)).Id;
        await app.PutAsync("app/1", "", leaseId: unbound);
        await DeniedAsync(() => ana.KeepAliveAsync(unbound).AsTask(), "keys outside");

        long id = (await ana.GrantLeaseAsync(Hour)).Id;
        KeyValueTransaction attach = new KeyValueTransaction().Else(TxnOperation.Put("app/2", "", leaseId: id));
        RemoteKeyValueStore root = As("root").KeyValueStore("kv");
        await DeniedAsync(() => app.TryCommitAsync(attach).AsTask(), "another principal");
        await DeniedAsync(() => root.WriteTentativeAsync(attach).AsTask(), "another principal");
        await DeniedAsync(() => app.KeepAliveAsync(id).AsTask(), "another principal");
        await DeniedAsync(() => app.RevokeLeaseAsync(id).AsTask(), "another principal");

        // A new token is the same owner, and a key that is already attached may be written by others.
        await As("ana").KeyValueStore("kv").PutAsync("shared/1", "", leaseId: id);
        await app.PutAsync("shared/1", "changed", leaseId: id);
        Assert.NotNull(await ana.KeepAliveAsync(id));
        Assert.NotNull(await app.KeepAliveAsync(unbound));
        Assert.True(await root.RevokeLeaseAsync(id) && await root.RevokeLeaseAsync(unbound));
        Assert.Equal(0, Local.Replica.Head!.LeaseBytes);

        // The next id could become another's lease before this write is applied.
        attach = new KeyValueTransaction().Else(TxnOperation.Put("app/2", "", leaseId: id + 1));
        await Assert.ThrowsAsync<KeyValueStoreException>(() => app.TryCommitAsync(attach).AsTask());
    }

    [Fact]
    public async Task A_bound_lease_expires_and_a_lock_needs_only_its_own_prefix()
    {
        Assert.True(await ReloadAsync(Shared));
        RemoteKeyValueStore store = Holding("urn:app").KeyValueStore("kv");
        long brief = (await store.GrantLeaseAsync(TimeSpan.FromSeconds(1))).Id;
        await using LockHandle held = await store.AcquireLockAsync("job", Hour);
        Assert.StartsWith($"_locks/job/~{held.FencingToken.Revision:x16}", held.Key, StringComparison.Ordinal);
        Assert.NotNull(await Holding("urn:app").KeyValueStore("kv").KeepAliveAsync(held.LeaseId));
        await DeniedAsync(() => As("urn:app").KeyValueStore("kv").KeepAliveAsync(held.LeaseId).AsTask());

        TxnOperation outside = TxnOperation.Put(held.Key, "").StampedAt("_locks/job".Length);
        await DeniedAsync(() => store.TryCommitAsync(new KeyValueTransaction().Then(outside)).AsTask());
        await Wait.UntilAsync(async () => await store.GetLeaseAsync(brief) is null);
    }

    [Theory, InlineData("kv"), InlineData("log"), InlineData("counter")]
    public async Task A_retry_session_exists_only_for_its_principal(string group)
    {
        Assert.True(await ReloadAsync(Shared));
        ReplicationClient ana = As("ana"), app = As("app");
        ClientSession session = await (group == "kv" ? ana.KeyValueStore(group).OpenSessionAsync()
            : group == "log" ? ana.ReplicatedLog(group).OpenSessionAsync()
            : ana.StateMachine(group).OpenSessionAsync());
        RequestId request = session.Next();
        var first = await WriteAsync(ana);

        Assert.Equal((RejectReason.None, RejectReason.SessionExpired), (first.Reason, (await WriteAsync(app)).Reason));
        Assert.False(await CloseAsync(app));
        Assert.Equal(first, await WriteAsync(ana));
        Assert.True(await CloseAsync(ana));

        ValueTask<bool> CloseAsync(ReplicationClient client) =>
            group == "kv" ? client.KeyValueStore(group).CloseSessionAsync(session)
            : group == "log" ? client.ReplicatedLog(group).CloseSessionAsync(session)
            : client.StateMachine(group).CloseSessionAsync(session);

        async Task<(RejectReason Reason, long Index)> WriteAsync(ReplicationClient client)
        {
            byte[] one = BitConverter.GetBytes(1L);
            switch (group)
            {
                case "kv":
                    var put = await client.KeyValueStore(group).TryPutAsync("shared/1"u8.ToArray(), one, request);
                    return (put.Reason, put.Id.Index.Value);
                case "log":
                    var appended = await client.ReplicatedLog(group).TryAppendAsync(one, request);
                    return (appended.Reason, appended.Id.Index.Value);
                default:
                    var proposed = await client.StateMachine(group).TryProposeAsync(one, request);
                    return (proposed.Reason, proposed.Id.Index.Value);
            }
        }
    }

    [Fact]
    public async Task The_former_setting_may_stay_in_a_policy_but_cannot_turn_owners_off()
    {
        Assert.True(await ReloadAsync(Shared + "bindToPrincipal: true"));
        Assert.False(await ReloadAsync(Shared + "bindToPrincipal: false"));
    }

    [Theory, InlineData("read, write"), InlineData("write")]
    public async Task A_caller_with_a_prefix_revokes_in_a_session_that_then_covers_the_deletes(string rights)
    {
        Assert.True(await ReloadAsync(Policy.Replace("[read, write]", $"[{rights}]", StringComparison.Ordinal)));
        StoreSession session = new();
        IKeyValueStore store = As("app").KeyValueStore("kv").WithSession(session);
        long id = (await store.GrantLeaseAsync(Hour)).Id;
        long written = (await store.PutAsync("app/1", "", leaseId: id)).Revision;

        Assert.True(await store.RevokeLeaseAsync(id));

        Assert.Equal(written + 1, session.Token.Positions[0].Revision);
    }

    protected override void Define(Hosting.ReplicaHostDefinition node)
    {
        base.Define(node);
        node.StateMachines["counter"] = new Recipes.Counter();
    }
}
