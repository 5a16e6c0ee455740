using Replication.Salvage;
using Replication.Tests.Salvage;
using static Replication.Tests.Kv.Indexes.IndexClusterTests;
using static Replication.Tests.Kv.Indexes.IndexModel;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Kv.Indexes;

public sealed class IndexSalvageTests
{
    [Fact]
    public async Task Indexes_match_the_salvaged_keys_and_writes_that_depended_on_a_lost_item_are_reported()
    {
        await using SalvageNode node = new();
        await node.StartAsync();
        await node.Host.ReadBarrierAsync(Store);
        await LoadAsync(node.Orders, 50);
        string pad = new Random(1).GetHexString(40_000);
        await node.Orders.PutStringAsync("u/large", $$"""{"email":"a77@x","pad":"LARGE{{pad}}"}""");
        await node.Orders.CreateIndexAsync(Email);
        await node.CheckpointAsync(Store);

        // A salvage drops the log, from which the next one would replay everything.
        await node.StopAsync();
        await node.SalvageAsync();
        await node.StartAsync();
        await FailsAsync(StoreError.UniqueViolation, node.Orders.PutStringAsync("u/refused", User(77)));
        await node.CrashAsync();
        node.Rot(SalvageNode.FolderOf(Store), "LARGE");

        SalvageReport report = await node.SalvageAsync();

        Assert.Equal(
            [(LossKind.Dependent, "u/refused"), (LossKind.Missing, "u/large")],
            report.Groups.SelectMany(group => group.Losses).Select(loss => (loss.Kind, Text(loss.Keys!.Value.From))));
        await node.StartAsync();
        await AssertMatchesScanAsync(node.Orders, [Email]);
        await FailsAsync(StoreError.UniqueViolation, node.Orders.PutStringAsync("u/new", User(5)));
    }
}
