using KvProcesses.Processes;

namespace Replication.SystemTests.Etcd;

[Collection(nameof(EtcdCluster))]
[Trait("Size", "Full")]
public sealed class EtcdctlLoginTests
{
    [Fact]
    public async Task When_its_token_expires_it_logs_in_again_and_keeps_its_watch_and_lock()
    {
        await using EtcdCluster cluster = new()
        {
            Policy = """
                version: 1
                principals: {alice: [{subject: alice, issuer: etcd}]}
                rules: [{principals: [alice], stores: [kv], allow: [read, write]}]
                """,
        };
        string passwords = cluster.PathOf("passwords");
        (await Tool.RunAsync("dotnet", [KvNodeProgram.Assembly, "etcd-password", passwords, "alice"], "secret"))
            .AssertSuccess();
        cluster.Options.AddRange(["--etcd-passwords", passwords, "--etcd-token-lifetime", "10s"]);
        await cluster.InitializeAsync();
        Etcdctl ctl = new(
            $"{cluster.Endpoints} --user=alice:secret --cacert={cluster.PathOf("ca.pem")} "
            + $"--cert={cluster.PathOf("client.pem")} --key={cluster.PathOf("client.key")}");
        using BackgroundProgram watch = ctl.Start("watch job --prefix --rev=1");
        await ctl.RunAsync("put job first");
        await watch.PrintsAsync("first");

        // Releasing the lock is a new call, which carries the token of the first login.
        ToolResult locked = await ctl.TryAsync("lock --ttl=60 job sleep 11");

        locked.AssertSuccess();
        Assert.Contains("invalid auth token", locked.Error, StringComparison.Ordinal);
        await watch.PrintsAsync("DELETE");
        Assert.DoesNotContain("token", watch.Output, StringComparison.Ordinal);
    }
}
