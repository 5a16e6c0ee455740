namespace Replication.SystemTests.Etcd;

[Collection(nameof(EtcdCluster))]
[Trait("Size", "Full")]
public sealed class PatroniTests(EtcdCluster cluster) : IClassFixture<EtcdCluster>
{
    private const string Timeline = "SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)::int";

    [Fact]
    public async Task The_database_fails_over_when_its_primary_dies_and_not_when_the_store_leader_does()
    {
        Etcdctl ctl = new(cluster.Endpoints);
        await using PatroniMember first = new("first"), second = new("second");
        await first.StartAsync(cluster);
        await first.Patroni.PrintsAsync("the leader with the lock");
        await second.StartAsync(cluster);
        await second.Patroni.PrintsAsync("following a leader (first)");
        string before = await StateAsync();

        await cluster.KillLeaderAsync();
        await cluster.StartAsync();
        await cluster.KillLeaderAsync();
        await Task.Delay(TimeSpan.FromSeconds(PatroniMember.TtlSeconds + 5));

        Assert.Equal(before, await StateAsync());
        Assert.Equal("1", await first.QueryAsync(Timeline));
        await first.QueryAsync("CREATE TABLE orders AS SELECT 7 AS id");
        await Wait.PassesAsync(() => second.QueryAsync("TABLE orders"));

        // The two often share a machine.
        await cluster.StartAsync();
        await Task.WhenAll(first.KillAsync(), cluster.KillLeaderAsync());

        await second.Patroni.PrintsAsync("the leader with the lock");
        await Wait.PassesAsync(async () => Assert.Equal("2", await second.QueryAsync(Timeline)));
        Assert.Equal("8", await second.QueryAsync("UPDATE orders SET id = id + 1 RETURNING id"));
        Assert.Equal("second", await ctl.RunAsync("get /service/test/leader --print-value-only"));

        // A demotion restarts PostgreSQL, and a lost lease changes the key's revisions.
        async Task<string> StateAsync() => await first.QueryAsync("SELECT pg_postmaster_start_time()::text")
            + (await ctl.JsonAsync("get /service/test/leader"))["kvs"]![0];
    }
}
