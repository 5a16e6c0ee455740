using System.Diagnostics;
using System.Text.Json.Nodes;
using KvProcesses.Processes;
using Microsoft.Data.Sqlite;
using Replication.Grpc;
using Replication.Kv;

namespace Replication.ProcessTests.Commands;

public sealed class GatewayCommandTests : ToolTestBase
{
    [Fact]
    public Task Get_scan_and_explain_work_against_a_gateway() => WithDevAsync(["--nodes", "1"], async () =>
    {
        using ReplicationClient cluster = Connect();
        await cluster.KeyValueStore("kv").PutAsync("orders/1", "paid");
        await cluster.KeyValueStore("kv").PutAsync("orders/2", "open");
        await SucceedAsync("store", "create", "p", "--partitions=2");
        await using (SqliteConnection database = new($"Data Source={PathOf("old.db")};Pooling=false"))
        {
            database.Open();
            using SqliteCommand create =
                new("CREATE TABLE t (k TEXT, v TEXT); INSERT INTO t VALUES ('x', 'archived')", database);
            create.ExecuteNonQuery();
        }

        await File.WriteAllTextAsync(PathOf("gateway.yaml"), $$"""
            listen: 127.0.0.1:0
            sources:
              eu: {type: cluster, endpoints: ["{{Connection[1]}}"], timeout: 1min}
              parts: {type: cluster, endpoints: ["{{Connection[1]}}"], store: p, timeout: 1min}
              hot: {type: cache, of: eu, prefix: orders/}
              old: {type: sqlite, path: old.db, table: t, keyColumn: k, valueColumn: v, timeout: 1min}
              gone: {type: sqlite, path: gone.db, table: t, keyColumn: k, breakDuration: 10min}
            mounts:
              - {prefix: o/eu/, sources: [hot, eu], sourcePrefix: orders/}
              - {prefix: o/old/, sources: [old]}
              - {prefix: z/, sources: [gone], required: false}
            """);
        Connection = [];
        Process gateway = Start("gateway", "--config", PathOf("gateway.yaml"));
        Assert.Matches(
            @"(?s)'orders/1'.*1 +eu.*excluded +hot.*serves only",
            await SucceedAsync("explain", "o/eu/1", "--config", PathOf("gateway.yaml")));
        Connection = ["--endpoints", new Uri($"{JsonNode.Parse(await NextLineAsync(gateway))!["address"]}").Authority];

        Assert.Equal("paid", await SucceedAsync("get", "o/eu/1"));
        Assert.Equal(0, (int)(await JsonAsync("status"))["node"]!);
        string[] rows = ["o/eu/1\tpaid", "o/eu/2\topen", "o/old/x\tarchived"];
        Assert.Equal(rows, Lines(await SucceedAsync("scan", "--prefix", "o/")));
        await FailAsync(9, "Mount 'z/' cannot be read", "scan");
        ProgramResult partial = await RunAsync("scan", "--partial", "optional");
        Assert.Equal(rows, Lines(partial.Output));
        Assert.Contains("gone", partial.Error);
        Assert.Contains("failed recently", $"{await JsonAsync("explain", "z/1")}");

        using ReplicationClient client = Connect();
        RangeQuery small = new(KeyRange.Prefix("o/")) { Limit = 1 };
        Assert.Equal(3, await client.KeyValueStore("kv").EnumerateAsync(small).CountAsync());
        string warnings = "";
        while (!warnings.Contains("Source parts: Its store is partitioned", StringComparison.Ordinal))
        {
            warnings += await gateway.StandardError.ReadLineAsync().WaitAsync(TimeSpan.FromMinutes(1))
                ?? throw new EndOfStreamException(warnings);
        }

        PosixSignals.Send(gateway.Id, PosixSignals.Terminate);
        Assert.Equal(0, await ExitCodeAsync(gateway));
        Assert.Contains("Source old: Every get reads all", warnings + await gateway.StandardError.ReadToEndAsync());
    });
}
