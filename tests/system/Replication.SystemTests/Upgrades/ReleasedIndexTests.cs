using KvProcesses.Clients;
using KvProcesses.Processes;
using Replication.Grpc;
using Replication.Kv;

namespace Replication.SystemTests.Upgrades;

[Collection(nameof(UpgradeTestBase))]
[Trait("Size", "Full")]
public sealed class ReleasedIndexTests(ITestOutputHelper output) : UpgradeTestBase(output, "10761f4c")
{
    private const string Ann = """{"mail":"ann"}""";

    private static readonly IndexDefinition Mail = new("u/", "mail", [new("mail", IndexMemberType.String)], true);

    [Fact]
    public async Task A_node_of_0_4_asks_for_an_upgrade_and_its_client_gets_final_refusals_afterwards()
    {
        await UseOneFounderAsync();
        await Cluster.Nodes.StartAllAsync();
        using ReplicationClient client = ConnectPatiently(1);
        RemoteKeyValueStore store = client.KeyValueStore(ClusterClient.Group);
        foreach (Func<Task> call in (Func<Task>[])[
            () => store.CreateIndexAsync(Mail).AsTask(), () => store.DropIndexAsync(Mail).AsTask(),
            () => store.ListIndexesAsync().AsTask(), () => store.ReadIndexAsync(new(Mail)).AsTask()])
        {
            KeyValueStoreException error = await Assert.ThrowsAsync<KeyValueStoreException>(call);
            Assert.Equal(StoreError.UpgradePending, error.Error);
            Assert.Contains("Indexes need release 0.5", error.Message);
        }

        await StopAsync(1);
        await Cluster.Nodes.StartAsync(1, launch => launch with { Assembly = Current });
        await Wait.PassesAsync(() => store.CreateIndexAsync(Mail).AsTask());
        AssertSuccess(await RunAsync(Released, ["put", "u/1", Ann]));

        // A retried refusal would end as a timeout, and a failed condition has exit code 13.
        foreach (string[] write in (string[][])[["put", "u/2", Ann], ["txn", $"if absent(u/2) then put u/2 '{Ann}'"]])
        {
            long before = (await Cluster.Client.ViewAsync(1))!.CommitIndex;
            ProgramResult refused = await RunAsync(Released, write);
            Assert.True(refused.ExitCode == 9 && refused.Error.Contains("unique index 'mail'"), $"{refused}");
            Assert.InRange((await Cluster.Client.ViewAsync(1))!.CommitIndex - before, 0, 10);
        }

        Assert.Single((await store.ReadIndexAsync(new(Mail) { Match = ["\"ann\""] })).Items);
        Assert.Equal($"u/1\t{Ann}\n", (await RunAsync(Released, ["scan"])).Output);
    }
}
