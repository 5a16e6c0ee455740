using System.Diagnostics;
using System.Text.Json.Nodes;
using KvProcesses.Processes;
using Replication.Cli;
using Replication.Cli.Commands;
using Replication.ProcessTests.Support;

namespace Replication.ProcessTests.Commands;

public sealed class ToolTests : ToolTestBase
{
    [Fact]
    public async Task Output_is_utf8_under_a_legacy_encoding()
    {
        ProcessStartInfo start = KvNodeProgram.Prepare(["日本"], assembly: Assembly);
        start.Environment["LC_ALL"] = "en_US.ISO-8859-1";
        using Process process = Process.Start(start)!;

        Assert.Contains("日本", await process.StandardError.ReadToEndAsync(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Dev_serves_keys_and_keeps_them_in_a_data_directory()
    {
        string[] dev = ["--data-directory", PathOf("data")];
        await File.WriteAllBytesAsync(PathOf("value"), [0xff, 0]);
        await WithDevAsync(dev, async () =>
        {
            Assert.Equal("OK\n", await SucceedAsync("put", "--", "@a", "--é\e[2J\n"));
            await SucceedAsync("put", "/h", "--file", PathOf("value"));
            Assert.Equal("/h\t\\xff\\x00\n@a\t--é\\x1b[2J\\n\n", await SucceedAsync("scan"));
            Assert.Equal("/wA=", (string?)JsonNode.Parse(await SucceedAsync("get", "--json", "/h"))!["valueBase64"]);
            await SucceedAsync("put", "/h", "{\"é\":\"<1+1>\e\u009b\u202e\"}");
            Assert.Contains("""{\"é\":\"<1+1>\u001B\u009B\u202E\"}""", await SucceedAsync("get", "--json", "/h"));
            await SucceedAsync("delete", "/h");
            await FailAsync(2, "The groups are: kv. Choose one with --store", "get", "a", "--store", "nowhere");
        });

        await FailAsync(3, "3 node directories", ["dev", "--nodes", "1", .. dev]);
        await WithDevAsync(dev, async () =>
        {
            Assert.Equal("--é\e[2J\n", await SucceedAsync("get", "@a"));
            await FailAsync(11, "not found", "get", "/h");
        });
    }

    [Fact]
    public Task A_large_file_is_refused_with_its_size_and_the_limit() => WithDevAsync(["--nodes=1"], async () =>
    {
        const string Limit = "--value-bytes-max (ValueBytesMax) is";
        string path = PathOf("large"), size = $"in '{path}' has 5000000 bytes;";
        await File.WriteAllBytesAsync(path, new byte[5_000_000]);

        await FailAsync(2, $"The value {size} {Limit} 1 MiB by default", "put", "k", "--file", path);
        await FailAsync(2, $"The record {size} {Limit} 1 MiB by default", "log", "append", "log", "--file", path);
        await FailAsync(2, $"The batch {size} the limit is 1048576", "log", "append", "log", "--batch", "--file", path);
        await FailAsync(2, $"The transaction {size} the tool reads at most 4 MiB", "txn", "--file", path);

        await File.WriteAllBytesAsync(path, new byte[1_500_000]);
        await FailAsync(2, $"The value has 1500000 bytes; {Limit} 1048576. Split", "put", "k", "--file", path);
    });

    [Fact]
    public Task Logs_are_appended_to_read_and_followed() => WithDevAsync(["--nodes=1", "--logs=events"], async () =>
    {
        Assert.Equal("1\n", await SucceedAsync("log", "append", "events", "a\n"));
        Task<string> followed = SucceedAsync("log", "read", "--follow", "events", "--limit", "2");
        Assert.Equal("1\ta\\n\n", await SucceedAsync("log", "read", "events", "--consistency", "bounded:1s"));
        Assert.Equal("2\n", await SucceedAsync("log", "append", "events", "read", "--durability", "all"));
        Assert.Equal("1\ta\\n\n2\tread\n", await followed);

        Process piped = Start("log", "read", "events", "--follow");
        await NextLineAsync(piped);
        piped.StandardOutput.Close();
        Assert.Equal(0, await ExitCodeAsync(piped));

        using ReplicationClient client = Connect();
        (await client.ReplicatedLog("events").TrimAsync(2)).EnsureCommitted();
        JsonNode record = JsonNode.Parse(await SucceedAsync("log", "read", "events", "--json"))!;
        Assert.Equal((2, "read"), ((int)record["position"]!, (string?)record["value"]));
        await FailAsync(11, "Use --from 2", "log", "read", "events", "--from", "1");
        await FailAsync(2, "no link 'dr'", "log", "append", "events", "a", "--durability", "geo:dr");
        string[] lowered = ["--durability", "geo:standby,quorum"];
        Assert.Contains("only the durability 'quorum'", (await RunAsync(["put", "a", "1", .. lowered])).Error);
        Assert.Equal("quorum", (string?)(await JsonAsync(["log", "append", "events", "a", .. lowered]))["durability"]);
        await FailAsync(2, "has a fallback", ["log", "retention", "events", "--off", .. lowered]);
        await FailAsync(2, "'kv' is a group of another kind", "log", "append", "kv", "a");
    });

    [Fact]
    public async Task Dev_deletes_its_temporary_directory() =>
        Assert.False(Directory.Exists(await WithDevAsync(["--nodes", "1"], () => Task.CompletedTask)));

    [Fact]
    public async Task Scan_pages_and_status_follows_a_transfer_and_a_failure()
    {
        await using NodeCluster cluster = await NodeCluster.StartAsync();
        string[] keys = [.. Enumerable.Range(0, 1010).Select(i => $"k{i:D4}")];
        await Task.WhenAll(keys.Append("j").Append("l").Select(key => cluster.PutAsync(key, "v")));
        int target = await cluster.FollowerAsync();
        Connection = ["--endpoints", cluster.Addresses[target].Authority];

        Assert.Equal(keys.Select(key => $"{key}\tv"), Lines(await SucceedAsync("scan", "--prefix", "k")));
        Assert.Equal("j\tv\n", await SucceedAsync("--prefix=", "scan", "--limit", "1"));

        await SucceedAsync("transfer-leader", $"{target}");
        Assert.Equal([target, target, target], Lines(await SucceedAsync("status", "--json"))
            .Select(line => (int)JsonNode.Parse(line)!["groups"]![0]!["leader"]!));

        int stopped = (target % 3) + 1;
        await cluster.KillAsync([stopped]);
        ProgramResult status = await RunAsync("status");
        Assert.Equal(9, status.ExitCode);
        Assert.Matches($@"(?m)^ *{stopped} .* unreachable", status.Output);

        int joiner = await cluster.StartNewAsync();
        Connection = ["--endpoints", cluster.Addresses[joiner].Authority];
        Assert.Contains($"Node {joiner} knows no leader", (await RunAsync("status")).Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Certs_work_for_nodes_clients_and_operators_and_are_never_overwritten()
    {
        await SucceedAsync("certs", "--output", PathOf(""), "--nodes", "1");
        string key = await File.ReadAllTextAsync(PathOf("ca.key"));
        await FailAsync(4, "already exists", "certs", "--output", PathOf(""));
        Assert.Equal(key, await File.ReadAllTextAsync(PathOf("ca.key")));
        if (!OperatingSystem.IsWindows())
        {
            Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(PathOf("ca.key")));
        }

        string address = $"localhost:{FreePorts.Take(1)[0]}";
        Guid cluster = Guid.Parse(await File.ReadAllTextAsync(PathOf("cluster-id")));
        await SucceedAsync(["init", "--node-id", "1", "--cluster-id", $"{cluster}", "--data-directory", PathOf("data"),
            "--member", $"1={address}", .. Identity("node1")]);
        await using NodeProcess node = await NodeProcess.StartAsync(new NodeLaunch
        {
            NodeId = 1,
            ClusterId = cluster,
            DataDirectory = PathOf("data"),
            LogFile = PathOf("log"),
            Assembly = Assembly,
            Options = [.. Identity("node1"), "--require-client-certificate", "yes"],
        });
        Connection = ["--endpoints", address];

        await SucceedAsync(["put", "a", "b", .. Identity("client")]);
        await FailAsync(9, "operator", ["transfer-leader", "1", .. Identity("client")]);
        await FailAsync(9, "operator", ["rebalance", .. Identity("client")]);
        await SucceedAsync(["transfer-leader", "1", .. Identity("operator")]);
    }

    [Theory]
    [InlineData(2, "--jsno is not an option", "put", "a", "--jsno")]
    [InlineData(2, "--json takes no value", "put", "a", "--json=1")]
    [InlineData(2, "one argument too many", "put", "a", "two", "words")]
    [InlineData(2, "either VALUE or --file", "put", "a")]
    [InlineData(2, "--limit is \"0\"", "scan", "--limit", "0")]
    [InlineData(2, "is malformed", "get", "a", "--session", "AAAA")]
    [InlineData(2, "would ignore --session", "get", "a", "--consistency", "prefix",
        "--session=AQEAAAAAAAAAAQAAAAAAAAABAAAAAAAAAAEAAAAAAAAA_FuzXg")]
    [InlineData(2, "token is empty", "get", "a", "--session=")]
    [InlineData(2, "Give only one", "get", "a", "--revision", "2", "--consistency", "linearizable")]
    [InlineData(2, "inverted", "scan", "--from", "b", "--to", "a")]
    [InlineData(2, "that is not empty", "delete", "--prefix", "")]
    [InlineData(2, "--all takes no value", "delete", "--all=false")]
    [InlineData(9, "Cannot reach", "put", "a", "b", "--timeout", "100ms")]
    public Task Errors_name_their_cause(int code, string message, params string[] arguments)
    {
        Connection = ["--endpoints", $"127.0.0.1:{FreePorts.Take(1)[0]}"];
        return FailAsync(code, message, arguments);
    }

    [Theory]
    [InlineData(WriteOutcome.Rejected, 9)]
    [InlineData(WriteOutcome.Indeterminate, 12)]
    public void A_write_that_is_not_committed_fails(WriteOutcome outcome, int code) => Assert.Equal(
        code, (int)Assert.Throws<NodeException>(() => KeyCommands.RequireCommitted(outcome, default)).Code);

    [Theory]
    [InlineData(RejectReason.MemoryFull)]
    [InlineData(RejectReason.DiskFull)]
    public void A_write_that_a_quota_rejects_points_to_the_doctor(RejectReason reason) => Assert.Contains(
        "replication doctor",
        Assert.Throws<NodeException>(() => KeyCommands.RequireCommitted(WriteOutcome.Rejected, reason)).Message,
        StringComparison.Ordinal);

    [Fact]
    public void A_full_heap_is_explained_with_its_limit() => Assert.Matches(
        @"^Out of memory, with a heap limit of [1-9]\d* MiB", Tool.Explain(new InsufficientMemoryException()).Message);

    [Fact]
    public async Task Version_and_help_need_no_cluster()
    {
        Assert.Matches(@"^\d+\.\d+\.\d+", await SucceedAsync("--version"));
        Assert.Contains("replication get <KEY>", await SucceedAsync("get", "--help"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", "Read and write:\n  put ", "salvage")]
    [InlineData("run", "Backups:\n  --backup-to ", "--heartbeat-interval")]
    public async Task Long_help_is_grouped_by_task_and_leaves_out_what_is_rare(string path, string group, string rare)
    {
        string[] command = path.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        string common = await SucceedAsync([.. command, "--help"]);
        string all = await SucceedAsync([.. command, "--help-all"]);

        Assert.Contains(group, common, StringComparison.Ordinal);
        Assert.DoesNotContain(rare, common, StringComparison.Ordinal);
        Assert.Contains(rare, all, StringComparison.Ordinal);
        Assert.DoesNotContain("\nOther:", all, StringComparison.Ordinal);
    }

    private string[] Identity(string name) =>
    [
        "--authority", PathOf("ca.pem"),
        "--certificate", PathOf($"{name}.pem"), "--certificate-key", PathOf($"{name}.key"),
    ];
}
