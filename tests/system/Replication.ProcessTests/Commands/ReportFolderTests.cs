using System.Text.Json.Nodes;
using KvProcesses.Processes;
using Replication.Patterns.Collections;

namespace Replication.ProcessTests.Commands;

/// <summary>A consumer of the events of "orders" reserves stock in another store, and a failover loses both.</summary>
public sealed class ReportFolderTests : ToolTestBase
{
    private static readonly string[] Dev = ["--nodes", "1", "--stores", "orders,inventory", "--logs", "events"];

    [Fact]
    public Task An_effect_comes_back_only_with_its_write_in_another_store() => WithDevAsync(Dev, async () =>
    {
        string[] east = Connection;
        using ReplicationClient former = Connect();
        await WithDevAsync(Dev, async () =>
        {
            using ReplicationClient primary = Connect();
            await LoseOrdersAsync(former, east[1]);
            await primary.KeyValueStore("orders").PutAsync("orders/1", "7");
            string[] west = Connection;
            Connection = east;
            await SucceedAsync("standby", "failback", "--yes", "--output", PathOf("lost"));
            Connection = west;
            await ImportAsync(primary.KeyValueStore("inventory"));
        });
    });

    private async Task LoseOrdersAsync(ReplicationClient east, string address)
    {
        await SucceedAsync("standby", "create", "--source", address);
        await ForAsync(
            () => SucceedAsync("standby", "status"),
            status => status.Contains("Groups: 3 copied", StringComparison.Ordinal));
        foreach (string group in (string[])["--store=orders", "--store=inventory", "--log=events"])
        {
            await SucceedAsync("link", "pause", "standby", group);
        }

        (IKeyValueStore store, IReplicatedLog log) = (east.KeyValueStore("orders"), east.ReplicatedLog("events"));
        JsonCollection<int> orders = new(store, "orders/") { Outbox = log };
        await orders.UpsertAsync("1", 1, [OutboxEvent.Create("placed", 1)]);
        await orders.UpsertAsync("2", 2, [OutboxEvent.Create("placed", 2)]);
        using OutboxRelay relay = new(log, null);
        await relay.MoveBatchAsync(store, default);
        IKeyValueStore inventory = east.KeyValueStore("inventory");
        (Inbox inbox, JsonCollection<int> reserved) = (new(inventory, "stock"), new(inventory, "reserved/"));
        foreach (LogRecord record in await log.ReadAsync(1).ToArrayAsync())
        {
            await inbox.TransactAsync(record, async tx =>
            {
                string order = record.ReadString();
                tx.Upsert(reserved, order, ((await tx.GetAsync(reserved, order))?.Value ?? 0) + 1);
                return tx.Commit();
            });
        }

        await log.AppendStringAsync("note");
        await SucceedAsync("standby", "failover", "--yes");
    }

    private async Task ImportAsync(IKeyValueStore inventory)
    {
        string folder = PathOf("lost");
        await File.WriteAllTextAsync(Path.Combine(folder, "users.jsonl"), """{"key":"a","value":"b"}""");
        await FailAsync(2, "users.jsonl: Line 1: This is no divergence report", "import", folder);
        await FailAsync(2, "--store cannot be combined with a folder", "import", folder, "--store=orders");
        await FailAsync(2, "has no divergence reports", "import", PathOf(""));

        // By itself, a file cannot tell whether the orders come back.
        string file = Assert.Single(Directory.GetFiles(folder, "store-inventory-*"));
        ProgramResult single = await RunAsync("import", file, "--store=inventory");
        Assert.Matches("^0 .*whole folder", $"{single.ExitCode} {single.Error}");
        Assert.Equal(0, await inventory.CountAsync(KeyRange.All));
        File.Delete(Path.Combine(folder, "users.jsonl"));

        Assert.Matches("^Items to bring back: 2", (await RunAsync("import", folder, "--dry-run")).Output);
        Assert.Equal(0, await inventory.CountAsync(KeyRange.All));
        ProgramResult result = await RunAsync("import", folder);

        string decisions = Path.Combine(folder, "decisions.jsonl");
        Assert.Equal(13, result.ExitCode);
        Assert.Equal(
            [
                "Items brought back: 2.",
                "Items that need a decision: 1. Transactions that wrote them: 1. The lost and current values are in "
                    + decisions,
                "Records brought back: 1.",
                "Effects of consumers brought back: 1. Left to the consumers, which make each once: 1.",
                "Outbox events that come back with their writes instead: 2.",
            ],
            Lines(result.Output));
        JsonNode decision = JsonNode.Parse(await File.ReadAllTextAsync(decisions))!;
        Assert.Equal("orders orders/1", $"{decision["store"]} {decision["key"]}");
        await FailAsync(2, "lists the items that need a decision", "import", decisions);
        Assert.Null(await inventory.GetStringAsync("reserved/1"));
        Assert.Equal("1", await inventory.GetStringAsync("reserved/2"));
        JsonNode again = JsonNode.Parse((await RunAsync("import", folder, "--json")).Output)!;
        Assert.Equal("3 0", $"{again["broughtBackBefore"]} {again["imported"]}");
    }
}
