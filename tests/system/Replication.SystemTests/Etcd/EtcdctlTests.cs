using System.Text.Json.Nodes;

namespace Replication.SystemTests.Etcd;

[Collection(nameof(EtcdCluster))]
public sealed class EtcdctlTests(EtcdCluster cluster) : IClassFixture<EtcdCluster>
{
    private readonly Etcdctl _ctl = new(cluster.Endpoints);

    [Fact]
    public async Task Put_get_and_del()
    {
        Assert.Equal("OK", await _ctl.RunAsync("put kv/b 1"));
        long past = await PutAsync("kv/a 2");
        Assert.Equal("OK kv/a 2", await _ctl.RunAsync("put kv/a 3 --prev-kv"));

        Assert.Equal("kv/a 3 kv/b 1", await _ctl.RunAsync("get kv/ --prefix"));
        Assert.Equal("kv/a 2", await _ctl.RunAsync($"get kv/a --rev={past}"));
        Assert.Equal("kv/b", await _ctl.RunAsync("get kv/ kv0 --sort-by=CREATE --order=ASCEND --limit=1 --keys-only"));
        Assert.Equal("2 kv/a 3 kv/b 1", await _ctl.RunAsync("del kv/ --prefix --prev-kv"));
        Assert.Equal("", await _ctl.RunAsync("get kv/ --prefix"));
    }

    [Fact]
    public async Task Txn_takes_each_branch()
    {
        const string CreateOrRead = "create(\"txn\") = \"0\"\n\nput txn first\n\nget txn\n\n";

        Assert.Equal("SUCCESS OK", await _ctl.RunAsync("txn", CreateOrRead));
        Assert.Equal("FAILURE txn first", await _ctl.RunAsync("txn", CreateOrRead));
    }

    [Fact]
    public async Task Watch_replays_and_follows()
    {
        using BackgroundProgram watch = _ctl.Start($"watch w/ --prefix --prev-kv --rev={await PutAsync("w/a 1")}");
        await watch.PrintsAsync("PUT\nw/a\n1");
        await PutAsync("w/a 2");
        await _ctl.RunAsync("del w/a");

        await watch.PrintsAsync("PUT\nw/a\n1\nPUT\nw/a\n1\nw/a\n2\nDELETE\nw/a\n2\nw/a");
    }

    [Fact]
    public async Task Leases_are_renewed_and_revoked_and_expire()
    {
        string brief = (await _ctl.RunAsync("lease grant 2")).Split(' ')[1];
        string id = (await _ctl.RunAsync("lease grant 600")).Split(' ')[1];
        await PutAsync($"leased 1 --lease={id}");

        await _ctl.UntilAsync("lease list", id);
        Assert.Matches(@"TTL\(600s\).*keys\(\[leased]\)", await _ctl.RunAsync($"lease timetolive {id} --keys"));
        Assert.Matches(@"keepalived with TTL\(600\)", await _ctl.RunAsync($"lease keep-alive --once {id}"));
        await _ctl.RunAsync($"lease revoke {id}");
        Assert.Equal("", await _ctl.RunAsync("get leased"));
        await _ctl.UntilAsync($"lease timetolive {brief}", "already expired");
    }

    [Theory]
    [InlineData("lock mutex --ttl=600", "mutex/")]
    [InlineData("elect office candidate", "office/")]
    public async Task The_second_contender_waits_for_the_first(string command, string prefix)
    {
        using BackgroundProgram first = _ctl.Start(command);
        await first.PrintsAsync(prefix);
        using BackgroundProgram second = _ctl.Start(command);
        await _ctl.UntilAsync($"get {prefix} --prefix --keys-only", $"{prefix}.* {prefix}");
        Assert.DoesNotMatch(prefix, second.Output);

        first.Interrupt();
        await second.PrintsAsync(prefix);
    }

    [Fact]
    public async Task Compaction_ends_older_reads_and_watches()
    {
        long old = await PutAsync("compacted 1");
        long kept = await PutAsync("compacted 2");
        await _ctl.RunAsync($"compaction {kept} --physical");

        Assert.Equal("compacted 2", await _ctl.RunAsync($"get compacted --rev={kept}"));

        // A watch is local, so it goes to a node whose read has seen the compaction.
        Etcdctl node = new(cluster.Urls[0]);
        foreach (string command in (string[])[$"get x --rev={old}", $"watch x --rev={old}", $"compaction {kept}"])
        {
            Assert.Matches("required revision has been compacted", (await node.TryAsync(command)).Error);
        }
    }

    [Fact]
    public Task One_endpoint_reveals_three_healthy_members_and_their_leader() => Wait.PassesAsync(async () =>
    {
        Etcdctl node = new(cluster.Urls[0]);
        JsonArray members = (await node.JsonAsync("member list"))["members"]!.AsArray();
        Assert.Equal(cluster.Urls.Order(), members.Select(member => $"{member!["clientURLs"]![0]}").Order());

        JsonNode[] status =
            [.. (await node.JsonAsync("endpoint status --cluster")).AsArray().Select(each => each!["Status"]!)];
        string[] ids = [.. members.Select(member => $"{member!["ID"]}").Order()];
        Assert.Equal(ids, status.Select(each => $"{each["header"]!["member_id"]}").Order());
        Assert.Contains(Assert.Single(status.Select(each => $"{each["leader"]}").Distinct()), ids);

        JsonNode health = await node.JsonAsync("endpoint health --cluster");
        Assert.Equal(3, health.AsArray().Count(each => (bool)each!["health"]!));
    });

    [Fact]
    public async Task Make_mirror_copies_to_and_from_etcd()
    {
        using RealEtcd etcd = new();
        await EtcdCluster.HealthyAsync(etcd.Url);
        await MirrorAsync(_ctl, etcd.Url, "out/");
        await MirrorAsync(new(etcd.Url), cluster.Urls[0], "in/");
    }

    [Fact]
    [Trait("Size", "Full")]
    public async Task Check_perf_passes() => Assert.Matches("PASS$", await _ctl.RunAsync("check perf"));

    private static async Task MirrorAsync(Etcdctl source, string destination, string prefix)
    {
        Etcdctl copy = new(destination);
        await source.RunAsync($"put {prefix}a 1");
        using BackgroundProgram mirror = source.Start($"make-mirror --prefix={prefix} {destination}");
        await copy.UntilAsync($"get {prefix} --prefix", $"^{prefix}a 1$");
        await source.RunAsync("txn", $"\ndel {prefix}a\nput {prefix}b 2\n\n\n");
        await copy.UntilAsync($"get {prefix} --prefix", $"^{prefix}b 2$");
    }

    private async Task<long> PutAsync(string arguments) =>
        (long)(await _ctl.JsonAsync($"put {arguments}"))["header"]!["revision"]!;
}
