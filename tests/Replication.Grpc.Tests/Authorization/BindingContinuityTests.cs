using Replication.Access;
using Replication.Backup;
using Replication.Grpc.Tests.Linking;
using Replication.Grpc.Tests.Security;
using Replication.Hosting;

namespace Replication.Grpc.Tests.Authorization;

[Trait("Size", "Large")]
public sealed class BindingContinuityTests : IAsyncLifetime
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);
    private static readonly Guid Cluster = Guid.NewGuid();
    private static readonly ClusterMember Member = new(new(1), new("http://127.0.0.1:1"));
    private static readonly byte[] Key = [1];

    private readonly string _backups = Directory.CreateTempSubdirectory("replication-binding-").FullName;

    private AccessController Access { get; } = new(AccessPolicy.Parse(
        "{version: 1, rules: [{principals: '*', stores: '*', allow: [read, write]}]}"));

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await Access.DisposeAsync();
        Directory.Delete(_backups, recursive: true);
    }

    [Fact]
    public async Task Owners_survive_a_restart_and_a_full_backup_and_an_increment_seals_its_leases()
    {
        InMemoryFileSystem disk = new(), restoredDisk = new();
        DirectoryBackupStorage location = new(_backups);
        long early, late;
        RequestId request;
        await using (ReplicaHost host = await StartAsync(disk))
        {
            early = await GrantAsync(host);
            request = (await As("ana", host).OpenSessionAsync()).Next();

            // Enough for a checkpoint.
            await host.KeyValueStore("kv").PutAsync(Key, new byte[200_000]);
            await host.BackupAsync(location, new() { Incremental = true });
            late = await GrantAsync(host);
            await host.BackupAsync(location, new() { Incremental = true });
        }

        await using ReplicaHost restarted = await StartAsync(disk);
        await AssertBoundAsync(restarted, early);
        await AssertBoundAsync(restarted, late);
        Assert.Equal(RejectReason.SessionExpired, (await As("bob", restarted).TryPutAsync(Key, Key, request)).Reason);
        Assert.Equal(WriteOutcome.Committed, (await As("ana", restarted).PutAsync(Key, Key, request)).Outcome);

        await BackupArchive.RestoreAsync(location, restoredDisk, Cluster, Member);
        await using ReplicaHost restored = await StartAsync(restoredDisk);
        await AssertBoundAsync(restored, early);
        await AssertSealedAsync(restored, late);
        Assert.Equal(RejectReason.SessionExpired, (await As("ana", restored).TryPutAsync(Key, Key, request)).Reason);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task A_lease_that_came_through_a_link_is_renewed_but_takes_no_more_keys(bool isForced)
    {
        using TestAuthority authority = new();
        await using Site east = await new Site(authority).StartAsync(), west = await new Site(authority).StartAsync();
        await west.FollowAsync(east);
        long id = await GrantAsync(east.Nodes[1]);
        await west.ReachAsync((await east.Store.PutAsync("last", "")).Revision);
        await Assert.ThrowsAsync<Replication.NotPrimaryException>(
            () => As("ana", west.Nodes[1]).KeepAliveAsync(id).AsTask());

        await Site.RetryAsync(() => isForced ? west.Links.FailoverAsync("dr") : west.Links.SwitchoverAsync("dr"));

        await AssertSealedAsync(west.Nodes[1], id);
        await AssertBoundAsync(west.Nodes[1], await GrantAsync(west.Nodes[1]));
    }

    [Fact]
    public async Task A_cluster_without_stores_or_logs_opens_sessions_with_owners()
    {
        await using ReplicaHost host = await new TestCluster(TestCluster.InMemory(1))
        {
            Define = node =>
            {
                TestCluster.DefineNothing(node);
                node.StateMachines["counter"] = new Recipes.Counter();
            },
        }.StartNodeAsync(1);

        var counter = host.StateMachine<Recipes.Counter>("counter");
        StoreRequest.OpenSession bound = new(Hour) { BoundId = long.MaxValue };
        Assert.Equal(Hour, (await counter.OpenSessionAsync(bound, default)).Timeout);
    }

    private static Task<ReplicaHost> StartAsync(InMemoryFileSystem disk) =>
        new TestCluster(TestCluster.InMemory(1))
        {
            Id = Cluster,
            NewDisk = _ => disk,
            Define = node =>
            {
                TestCluster.DefineNothing(node);
                node.KeyValueStores.Add("kv");
                node.StateMachines["counter"] = new Recipes.Counter();
                node.Options.CheckpointLogBytes = 64 << 10;
                node.Options.ReadTimeout = node.Options.WriteTimeout = Patience;
            },
        }.StartNodeAsync(1);

    private AuthorizedStore As(string subject, ReplicaHost host) =>
        new(host.KeyValueStore("kv"), Access, new() { Subject = subject });

    private async Task<long> GrantAsync(ReplicaHost host)
    {
        long id = (await As("ana", host).GrantLeaseAsync(Hour)).Id;
        await As("ana", host).PutAsync($"ana/{id}", "", leaseId: id);
        return id;
    }

    private async Task AssertBoundAsync(ReplicaHost host, long id)
    {
        await Assert.ThrowsAsync<AccessDeniedException>(() => As("bob", host).PutAsync("bob", "", leaseId: id));
        await As("ana", host).PutAsync($"more/{id}", "", leaseId: id);
    }

    private async Task AssertSealedAsync(ReplicaHost host, long id)
    {
        var error = await Assert.ThrowsAsync<KeyValueStoreException>(
            () => As("bob", host).PutAsync("bob", "", leaseId: id));
        Assert.Contains("owner is unknown", error.Message, StringComparison.Ordinal);
        await As("ana", host).PutAsync($"ana/{id}", "changed", leaseId: id);
        Assert.NotNull(await As("ana", host).KeepAliveAsync(id));
    }
}
