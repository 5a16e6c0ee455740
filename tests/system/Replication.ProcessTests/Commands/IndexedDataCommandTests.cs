using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using KvProcesses.Processes;
using Replication.Hosting;

namespace Replication.ProcessTests.Commands;

public sealed class IndexedDataCommandTests : ToolTestBase
{
    private static readonly IndexDefinition ByCity =
        new("u/", "city", [new("city", IndexMemberType.String), new("age", IndexMemberType.Number)]);

    [Fact]
    public Task No_command_writes_anything_but_an_object_under_an_index() => WithDevAsync(["--nodes=1"], async () =>
    {
        using ReplicationClient client = Connect();
        RemoteKeyValueStore store = client.KeyValueStore("kv");
        await store.CreateIndexAsync(ByCity);
        PartitionedStore parts = await CreatePartitionedAsync(client);
        await File.WriteAllTextAsync(PathOf("marked"), "{}", new UTF8Encoding(encoderShouldEmitUTF8Identifier: true));
        await File.WriteAllLinesAsync(PathOf("rows.csv"), ["id,json", "plain,x", "u/1,{}", "u/2,{} x", "u/3,{}"]);
        string[] import = ["import", PathOf("rows.csv"), "--key=id", "--value=json"];

        await FailAsync(
            2, $"Index {ByCity} covers key 'u/1', so its value must be a JSON object, but it is not valid JSON at "
            + "byte 2 of its line 1. Nothing was written.", "put", "u/1", "{city:Rome}");
        await FailAsync(2, "it is an array", "put", "u/1", "[]", "--ttl=1h", "--store=s");
        await FailAsync(2, "byte order mark", "put", "u/1", "--file", PathOf("marked"), "--durability=tentative");
        await FailAsync(2, "it is empty", "txn", "if absent(a) then put a 1 else put u/1 ''");
        await FailAsync(2, "it is a number", "increment", "u/1");
        await FailAsync(2, "Line 4: Index 'city'", import);
        await FailAsync(2, "Line 4: Index 'city'", [.. import, "--store=s"]);
        Assert.Equal((0, 0), (await store.CountAsync(), await parts.CountAsync()));

        await SucceedAsync("txn", "put u {city; put u/1 ' {} '; delete u/2; increment u0");
        Assert.Equal(3, await store.CountAsync());
    });

    [Fact]
    public Task Broken_json_from_a_program_is_reported_and_listed() => WithDevAsync(["--nodes=1"], async () =>
    {
        using ReplicationClient client = Connect();
        RemoteKeyValueStore store = client.KeyValueStore("kv");
        await store.CreateIndexAsync(ByCity);
        await store.CreateIndexAsync(ByCity.ToVersion2());
        await store.PutStringAsync("u/1", "{city:Rome}");

        ProgramResult doctor = await RunAsync("doctor");
        Assert.True(doctor.ExitCode == 16 && doctor.Output.Contains("not JSON", StringComparison.Ordinal), $"{doctor}");
        Assert.Contains("unreadable\tu/1", Lines(await SucceedAsync("index", "inspect")));
        await FailAsync(9, ByCity.ToVersion2().Id, "index", "find", "city", "Rome");

        await SucceedAsync("put", "u/1", """{"city":"Rome"}""");
        Assert.Equal("u/1\n", await SucceedAsync("index", "find", "city", "Rome", "--keys-only"));
    });

    [Fact]
    public Task Items_are_found_by_values_and_a_range() => WithDevAsync(["--nodes=1"], async () =>
    {
        using ReplicationClient client = Connect();
        RemoteKeyValueStore store = client.KeyValueStore("kv");
        await store.CreateIndexAsync(ByCity);
        await store.CreateIndexAsync(new("u/", "born", [new("born", IndexMemberType.Time)]));
        await store.PutStringAsync("u/a", """{"city":"São \"P\"","age":10,"born":"2001-01-01T00:00:00Z"}""");
        await store.PutStringAsync("u/b", """{"city":"São \"P\"","age":-2,"born":"2002-01-01T00:00:00Z"}""");
        await store.PutStringAsync("u/c", """{"city":"null","age":10}""");
        await store.PutStringAsync("u/d", "{}");

        Assert.Equal("u/b u/a", await KeysAsync("city", "São \"P\""));
        Assert.Equal("u/b", await KeysAsync("city", "São \"P\"", "-2"));
        Assert.Equal("u/b", await KeysAsync("city", "São \"P\"", "--from", "-2", "--to=10"));
        Assert.Equal(
            "u/a", await KeysAsync("city", "São \"P\"", "--from=-2", "--to=10", "--exclude-from", "--include-to"));
        Assert.Equal("u/c", await KeysAsync("city", "null"));
        Assert.Equal("u/d\t{}\n", await SucceedAsync("index", "find", "city", "null", "--as-json"));
        Assert.Equal("u/b u/a", await KeysAsync("born", "--from=2001-01-01T01:00:00+01:00", "--reverse"));
        await FailAsync(2, "member 'age'", "index", "find", "city", "Rome", "ten");
        await FailAsync(2, "only the member(s) city, age", "index", "find", "city", "Rome", "1", "--from=2");

        async Task<string> KeysAsync(params string[] arguments) =>
            string.Join(' ', Lines(await SucceedAsync(["index", "find", .. arguments, "--keys-only"])));
    });

    [Fact]
    public Task A_lookup_merges_partitions_and_continues_after_a_cursor() => WithDevAsync(["--nodes=1"], async () =>
    {
        using ReplicationClient client = Connect();
        PartitionedStore store = await CreatePartitionedAsync(client);
        string[] keys = [.. Enumerable.Range(0, 1100).Select(age => $"u/{age}")];
        await Task.WhenAll(keys.Select((key, age) =>
            store.PutStringAsync(key, JsonSerializer.Serialize(new { city = "Rome", age }))));
        string[] find = ["index", "find", "city", "Rome", "--store=s"];

        ProgramResult first = await RunAsync([.. find, "--limit=3", "--json"]);
        JsonNode[] rows = [.. Lines(first.Output).Select(line => JsonNode.Parse(line)!)];
        string cursor = (string)rows[^1]["cursor"]!;

        Assert.Equal(
            keys[..3].Select(key => (key, store.PartitionOf(key))),
            rows.Select(row => ((string)row["key"]!, (int)row["partition"]!)));
        Assert.Contains($"--after {cursor}", first.Error, StringComparison.Ordinal);
        Assert.Equal(keys[3..], Lines(await SucceedAsync([.. find, "--after", cursor, "--keys-only"])));
        await FailAsync(2, "same lookup", [.. find, "--after", cursor, "--reverse"]);
        await FailAsync(2, "choose one partition", [.. find, "--revision=1"]);

        await store.Partitions[1].DropIndexAsync(ByCity);
        await FailAsync(9, "index", find);
    });

    private static async Task<PartitionedStore> CreatePartitionedAsync(ReplicationClient client)
    {
        await client.CreateStoreAsync("s", GroupKind.KeyValueStore, new StoreLayout { Partitions = 3 });
        PartitionedStore store = await client.OpenPartitionedStoreAsync("s");
        await Task.WhenAll(store.Partitions.Select(partition => partition.CreateIndexAsync(ByCity).AsTask()));
        return store;
    }
}
