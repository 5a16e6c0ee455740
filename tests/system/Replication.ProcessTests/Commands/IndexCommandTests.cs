using System.Text.Json.Nodes;
using Replication.Hosting;

namespace Replication.ProcessTests.Commands;

public sealed class IndexCommandTests : ToolTestBase
{
    private static readonly IndexMember[] Mail = [new("mail", IndexMemberType.String) { IgnoreCase = true }];

    [Fact]
    public Task Indexes_are_listed_inspected_and_dropped() => WithDevAsync(["--nodes=1"], async () =>
    {
        using ReplicationClient client = Connect();
        RemoteKeyValueStore store = client.KeyValueStore("kv");
        await store.PutStringAsync("u/1", """{"mail":"ann"}""");
        await store.PutStringAsync("u/2", """{"mail":"\u0041nn"}""");
        await store.PutStringAsync("u/3", $$"""{"mail":"{{new string('a', 2000)}}"}""");
        IndexDefinition users = new("u/", "mail", Mail, isUnique: true), staff = new("s/", "mail", Mail, true);
        await store.CreateIndexAsync(users);
        await store.CreateIndexAsync(staff);

        string[] lines = Lines(await SucceedAsync("index", "inspect", "mail", "--prefix=u/"));
        Assert.Matches(
            $"^mail +u/ +{users.Id} +1 +mail:string:ignore-case +yes +invalid +no +1 +1 +0 +0 *$", lines[1]);
        Assert.Equal(["duplicate\tu/1\tann", "duplicate\tu/2\tAnn", "oversized\tu/3"], lines[2..]);
        var limited = await RunAsync("index", "inspect", $"--id={users.Id}", "--limit=1", "--json");
        Assert.Equal(
            $$"""{"problem":"duplicate","id":"{{users.Id}}","key":"u/1","values":["ann"]}""",
            Assert.Single(Lines(limited.Output)[1..]));
        Assert.Contains("Raise --limit", limited.Error);

        File.WriteAllText(PathOf("staff.csv"), "id,mail\n1,bob\n2,BOB\n");
        await FailAsync(9, "Line 3, key 's/2'", "import", PathOf("staff.csv"), "--key=id", "--key-prefix=s/");
        await FailAsync(2, "--prefix or --id", "index", "drop", "mail");
        await FailAsync(11, "no index 'mail' on 'u'", "index", "drop", "mail", "--prefix=u");
        await FailAsync(2, "accepts duplicates", "index", "drop", "mail", $"--id={users.Id}");
        await SucceedAsync("index", "drop", "mail", $"--id={users.Id}", "--yes");
        Assert.Equal(staff, (await store.ListIndexesAsync()).Indexes.Single().Definition);

        await client.CreateStoreAsync("s", GroupKind.KeyValueStore, new StoreLayout { Partitions = 3 });
        PartitionedStore parts = await client.OpenPartitionedStoreAsync("s");
        await parts.Partitions[0].CreateIndexAsync(new("u/", "mail", Mail));
        await parts.Partitions[2].CreateIndexAsync(new("u/", "mail", Mail));
        JsonNode listed = await JsonAsync("index", "list", "--store=s");
        Assert.Equal(
            ["partial", "ready", "missing", "ready"],
            listed["partitions"]!.AsArray().Prepend(listed).Select(each => $"{each!["state"]}"));
        Assert.DoesNotMatch("(?i)keys read", await SucceedAsync("index", "list", "--store=s"));
        await SucceedAsync("index", "drop", "mail", "--store=s");
        Assert.Empty(await SucceedAsync("index", "list", "--store=s", "--json"));
    });
}
