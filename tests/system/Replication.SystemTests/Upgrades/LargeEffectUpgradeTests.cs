using System.Text.Json.Nodes;
using Etcdserverpb;
using Google.Protobuf;
using KvProcesses.Clients;
using KvProcesses.Processes;
using Replication.Grpc;
using Replication.Kv;
using Replication.SystemTests.Etcd;

namespace Replication.SystemTests.Upgrades;

/// <summary>Small requests with large effects, in a cluster of release 0.3 and this build.</summary>
/// <remarks>At this memory limit, one revision keeps at most 8 MiB of history.</remarks>
[Collection(nameof(UpgradeTestBase))]
[Trait("Size", "Full")]
public sealed class LargeEffectUpgradeTests(ITestOutputHelper output) : UpgradeTestBase(
    output, "4b21e51e", "--memory-limit-bytes", "320MiB", "--election-timeout-min", "2s",
    "--election-timeout-max", "4s", "--write-timeout", "1min", "--read-timeout", "1min")
{
    private const int Keys = 50;

    private readonly IReadOnlyList<int> _ports = FreePorts.Take(3);

    [Fact]
    public async Task Both_releases_refuse_and_discard_alike_until_the_gate()
    {
        await Task.WhenAll(LaunchAsync(1, Current), LaunchAsync(2, Released), LaunchAsync(3, Released));
        await EtcdCluster.HealthyAsync(UrlOf(1), UrlOf(2), UrlOf(3));
        foreach (int leader in (int[])[1, 2])
        {
            using ReplicationClient client = ConnectPatiently(leader);
            await client.TransferLeadershipAsync(ClusterClient.Group, new(leader));
            RemoteKeyValueStore store = client.KeyValueStore(ClusterClient.Group);
            (long lease, long revision) = await FillAsync(store);

            Assert.Matches("the write is too large", $"{(await DeleteAsync(leader, Keys))["message"]}");
            await ExpectAsync(Keys, revision, hasHistory: true);
            Assert.Equal("10", $"{(await DeleteAsync(leader, 10))["deleted"]}");
            await ExpectAsync(Keys - 10, revision + 1, hasHistory: true);

            // An empty revision follows each one that discards the history.
            KeyValueBatch appends = new();
            Enumerable.Range(10, Keys - 10).ToList().ForEach(key => appends.Append(KeyOf(key).Memory, new byte[1]));
            (await store.WriteAsync(appends)).EnsureCommitted();
            await ExpectAsync(Keys - 10, revision + 3, hasHistory: false);
            await store.RevokeLeaseAsync(lease);
            await ExpectAsync(0, revision + 5, hasHistory: false);
        }

        // This build replays a refused delete from the release's log, and must refuse it again.
        using ReplicationClient last = ConnectPatiently(1);
        long filled = (await FillAsync(last.KeyValueStore(ClusterClient.Group))).Revision;
        Assert.NotNull((await DeleteAsync(2, Keys))["code"]);
        foreach (int node in (int[])[3, 2])
        {
            await Cluster.KillAsync(node);
            await LaunchAsync(node, Current);
        }

        await PassGateAsync();
        await EtcdCluster.HealthyAsync(UrlOf(1), UrlOf(2), UrlOf(3));
        await ExpectAsync(Keys, filled, hasHistory: true);
        Assert.Equal($"{Keys}", $"{(await DeleteAsync(3, Keys))["deleted"]}");
        await ExpectAsync(0, filled + 2, hasHistory: false);
        await AssertReleaseRefusesTheStateAsync();
    }

    private static async Task<(long Lease, long Revision)> FillAsync(RemoteKeyValueStore store)
    {
        (long lease, long revision) = ((await store.GrantLeaseAsync(TimeSpan.FromHours(1))).Id, 0);
        for (int key = 0; key < Keys; key++)
        {
            KeyValueTransaction put =
                new KeyValueTransaction().Then(TxnOperation.Put($"{key:D2}", new byte[400_000], leaseId: lease));
            revision = (await store.CommitAsync(put)).EnsureCommitted().Position.Revision;
        }

        return (lease, revision);
    }

    private static ByteString KeyOf(int number) => ByteString.CopyFromUtf8($"{number:D2}");

    private async Task AssertReleaseRefusesTheStateAsync()
    {
        AssertSuccess(await RunAsync(Released, ["backup", "create", "--to", Backups]));
        ProgramResult restore = await RunToolAsync(Released,
        [
            "backup", "restore", Backups, "--node-id", "1", "--cluster-id", $"{Guid.NewGuid()}",
            "--data-directory", Path.Combine(Folder, "restored"), "--member", "1=127.0.0.1:1",
        ]);
        Assert.True(restore.ExitCode != 0 && restore.Error.Contains("a state of format 7"), $"{restore}");
    }

    // Each node answers a range from its own replica.
    private async Task ExpectAsync(int keys, long revision, bool hasHistory)
    {
        HashSet<string> lists = [];
        foreach (int node in Cluster.Nodes.NodeIds)
        {
            RangeRequest all = new() { Key = KeyOf(0), RangeEnd = KeyOf(Keys), KeysOnly = true };
            JsonNode now = await SendAsync(node, all);
            JsonNode past = await SendAsync(node, new RangeRequest(all) { Revision = revision - 2 });
            Assert.Equal(
                (node, keys, $"{revision}", hasHistory),
                (node, now["kvs"]?.AsArray().Count ?? 0, $"{now["header"]?["revision"]}", past["code"] is null));
            lists.Add($"{now["kvs"]} {past["kvs"]} {past["message"]}");
        }

        Assert.Single(lists);
    }

    private Task<JsonNode> DeleteAsync(int node, int before) =>
        SendAsync(node, new DeleteRangeRequest { Key = KeyOf(0), RangeEnd = KeyOf(before) });

    private async Task<JsonNode> SendAsync(int node, IMessage request)
    {
        using RawClient client = new(UrlOf(node));
        return await client.SendAsync(useJson: false, request).SingleAsync();
    }

    private string UrlOf(int node) => $"http://127.0.0.1:{_ports[node - 1]}";

    private Task<NodeProcess> LaunchAsync(int node, string build) => Cluster.Nodes.StartAsync(
        node, at => at with { Assembly = build, Options = [.. at.Options, "--etcd", $"127.0.0.1:{_ports[node - 1]}"] });
}
