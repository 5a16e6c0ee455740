using System.Text.Json.Nodes;

namespace Replication.ProcessTests.Commands;

public sealed class CatalogCommandTests : ToolTestBase
{
    [Fact]
    public Task Stores_and_logs_are_created_listed_and_deleted() => WithDevAsync([], async () =>
    {
        JsonNode first = await JsonAsync("store", "create", "invoices");
        Assert.Equal("The log 'events' is ready.\n", await SucceedAsync("store", "create", "events", "--kind", "log"));
        await SucceedAsync("put", "k", "v", "--store", "invoices");
        Assert.Equal("1\n", await SucceedAsync("log", "append", "events", "a"));

        await Task.WhenAll(
            FailAsync(2, "Start with a letter or digit", "store", "create", "my store"),
            FailAsync(2, "store or log is expected", "store", "create", "a", "--kind", "queue"),
            FailAsync(2, "argument 'NAME' missing", "store", "create"),
            FailAsync(9, "already exists", "store", "create", "events"),
            FailAsync(2, "16 hexadecimal digits", "store", "delete", "invoices", "--id", "7", "--yes"),
            FailAsync(2, "Add --yes", "store", "delete", "invoices"),
            FailAsync(11, "no store or log 'invoice'", "store", "delete", "invoice", "--yes"),
            FailAsync(9, "startup definition", "store", "create", "kv"),
            FailAsync(9, "startup definition", "store", "delete", "kv", "--yes"));
        Assert.Equal($"{first}", $"{await JsonAsync("store", "create", "invoices")}");
        Assert.Matches($"invoices\\W+store\\W+{first["id"]}\\W+catalog", await SucceedAsync("store", "list"));

        string[] delete = ["store", "delete", "invoices", "--id", $"{first["id"]}", "--yes"];
        await SucceedAsync(delete);
        string[] listed = Lines(await SucceedAsync("store", "list", "--json"));
        Assert.Equal(["events", "kv"], listed.Select(line => $"{JsonNode.Parse(line)!["name"]}"));
        Assert.EndsWith("\"inCatalog\":false,\"declared\":true}", listed[1], StringComparison.Ordinal);
        Assert.NotEqual($"{first["id"]}", $"{(await JsonAsync("store", "create", "invoices"))["id"]}");
        await FailAsync(11, "Nothing was deleted", delete);
        await FailAsync(11, "k", "get", "k", "--store", "invoices");
    });

    [Fact]
    public Task A_start_with_two_replicas_comes_with_a_warning() => WithDevAsync(["--nodes=2"], async () =>
        Assert.Contains(
            "2 of 3 replicas", $"{await RunAsync("store", "create", "p", "--partitions=1", "--timeout=1min")}",
            StringComparison.Ordinal));

    [Fact]
    public Task A_partitioned_store_is_one_name() => WithDevAsync(["--nodes=1"], async () =>
    {
        JsonNode store = await JsonAsync("store", "create", "p", "--partitions", "2", "--epoch", "5");

        Assert.Equal((3, 2), ((int)store["replicas"]!, (int)store["partitions"]!));
        Assert.Equal(5, (int)(await JsonAsync("store", "raise-epoch", "p", "--epoch", "2"))["epoch"]!);
        await Task.WhenAll(
            FailAsync(2, "from 1 to 1024", "store", "create", "q", "--partitions", "0"),
            FailAsync(2, ": 'p' is a group of another kind", "log", "read", "p"),
            FailAsync(9, "fewer replicas", "store", "create", "q", "--replicas", "3"),
            FailAsync(9, "cannot be deleted alone", "store", "delete", "p#0/2", "--yes"));
        Assert.Matches($"p\\W+store\\W+{store["id"]}\\W+catalog\\W+3\\W+2", await SucceedAsync("store", "list"));
    });

    [Fact]
    public async Task A_restore_prints_the_time_up_to_which_every_partition_has_its_writes()
    {
        JsonNode? backup = null;
        await WithDevAsync(["--nodes=1"], async () =>
        {
            await SucceedAsync("store", "create", "p", "--partitions=2", "--replicas=1");
            await SucceedAsync("put", "k", "v", "--store=p");
            backup = await JsonAsync("backup", "create", "--to", PathOf("backups"), "--groups=p");
        });

        JsonNode restored = await JsonAsync(
            "backup", "restore", PathOf("backups"), "--node-id=1", $"--cluster-id={Guid.NewGuid()}",
            "--data-directory", PathOf("restored"), "--member=1=127.0.0.1:7001");

        Assert.Equal((string)backup!["time"]!, (string?)restored["time"]);
    }

    [Fact]
    public async Task A_restore_onto_one_node_obeys_residency()
    {
        await WithDevAsync(
            ["--nodes=1"], () => SucceedAsync("backup", "create", "--timeout=1min", "--to", PathOf("b")));
        await File.WriteAllTextAsync(
            PathOf("p.yaml"), "version: 1\nrules: []\nresidency: [{stores: [kv], placement: [eu]}]");
        Connection =
        [
            "--node-id=1", $"--cluster-id={Guid.NewGuid()}", "--data-directory", PathOf("new"),
            "--policy", PathOf("p.yaml"),
        ];

        await FailAsync(2, "residency rules do not allow", "backup", "restore", PathOf("b"), "--member=1=127.0.0.1:1");
        await SucceedAsync("backup", "restore", PathOf("b"), "--member=1=127.0.0.1:1,region=eu");
    }

    [Fact]
    public Task Cursors_and_epochs_identify_a_history() => WithDevAsync(["--nodes=1", "--logs=a,b"], async () =>
    {
        // Epoch 5 starts above the revisions of four earlier ones.
        const long Skipped = 4L << 36;
        await SucceedAsync("store", "create", "s", "--epoch", "5");
        Assert.Equal(5, (int)(await JsonAsync("store", "raise-epoch", "s", "--epoch", "2"))["epoch"]!);
        using ReplicationClient client = Connect();
        string token = $"{(await client.KeyValueStore("s").PutAsync("k", "1")).SessionToken}";
        await client.KeyValueStore("s").PutAsync("k", "2");
        await client.ReplicatedLog("a").AppendStringAsync("first");
        string cursor = $"{(await JsonAsync("log", "read", "a"))["cursor"]}";
        await client.ReplicatedLog("a").AppendStringAsync("second");

        Assert.Equal("2\tsecond\n", await SucceedAsync("log", "read", "a", "--after", cursor));
        Assert.Equal(
            $"{Skipped + 3}\tPUT\tk\t2\n",
            await SucceedAsync("watch", "--store", "s", "--after", token, "--limit", "1"));
        await Task.WhenAll(
            FailAsync(14, "current history", "log", "read", "b", "--follow", "--after", cursor),
            FailAsync(2, "not a log cursor", "log", "read", "a", "--after", "1"),
            FailAsync(2, "one position in store 'kv'", "watch", "--after", token));
        await SucceedAsync("store", "delete", "s", "--yes");
        await SucceedAsync("store", "create", "s");
        await Task.WhenAll(
            FailAsync(14, $"revision {Skipped + 2} is from", "watch", "--store", "s", "--after", token),
            FailAsync(9, "is from", "get", "k", "--store", "s", "--consistency", "session", "--session", token));
    });
}
