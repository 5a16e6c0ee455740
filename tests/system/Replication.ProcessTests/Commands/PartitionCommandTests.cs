using System.Diagnostics;
using System.Text.Json.Nodes;
using Replication.Cli.Settings;

namespace Replication.ProcessTests.Commands;

// Of four partitions, the key "a" is in 2, and "users/ada" is in 1.
public sealed class PartitionCommandTests : ToolTestBase
{
    private const string Store = "--store=s";

    [Fact]
    [Trait("Size", "Full")]
    public Task Store_commands_take_the_one_name() => WithDevAsync(["--nodes=1"], async () =>
    {
        await SucceedAsync("store", "create", "s", "--partitions=4");
        await SucceedAsync("store", "create", "t", "--partitions=3");
        JsonNode start = await JsonAsync("watch", Store, "--no-follow", "--progress=1s");
        JsonNode put = await JsonAsync("put", "users/ada", "1", Store);
        string lease = (await SucceedAsync("lease", "grant", "1h", Store, "--partition-key=a")).Trim();
        await SucceedAsync("txn", $"put a 2 --lease {lease}; put {{a}}/b 3", Store);

        Assert.Equal("1", await SucceedAsync("get", "users/ada", Store, $"--session={put["sessionToken"]}"));
        Assert.Equal("a\t2\nusers/ada\t1\n{a}/b\t3\n", await SucceedAsync("scan", Store));
        Assert.Equal("2\n", await SucceedAsync("scan", Store, "--count-only", "--partition=2"));
        Assert.StartsWith(lease, await SucceedAsync("lease", "list", Store));
        await FailAsync(2, "spans partitions", "txn", "put a 1; put users/ada 2", Store);
        await FailAsync(2, "cannot span", "put", "users/ada", "2", "--lease", lease, Store);
        await FailAsync(2, "belongs to partition 's#2/4'", "put", "a", "1", "--store=s#0/4");
        await FailAsync(2, "belongs to partition 's#2/4'", "get", "a", "--store=s#0/4");
        await FailAsync(2, "--in-steps", "delete", "--all", Store);
        await FailAsync(2, "from 0 to 3", "compact", "2", Store);
        await FailAsync(2, "no partitioned store", "scan", "--partition=0");
        await FailAsync(14, "another store", "watch", "--store=t", $"--after={start["cursor"]}");

        JsonNode[] first = await ObjectsAsync("watch", Store, $"--after={start["cursor"]}", "--limit=1");
        JsonNode[] rest = await ObjectsAsync("watch", Store, $"--after={first[^1]["cursor"]}", "--no-follow");
        Assert.Equal(["1", "2", "3"], first.Concat(rest).Select(change => $"{change["value"]}").Order());

        await SucceedAsync("export", PathOf("s.jsonl"), Store);
        await SucceedAsync("import", PathOf("s.jsonl"), "--store=t");
        Assert.Contains("left", await SucceedAsync("ttl", "a", "--store=t"));
        await SucceedAsync("lock", "job", Store, "--", "true");
        await SucceedAsync("lease", "revoke", lease, Store);
        Assert.Equal("2\n", await SucceedAsync("delete", "--all", "--in-steps", Store));
    });

    [Fact]
    [Trait("Size", "Full")]
    public async Task A_watch_that_loses_a_partition_says_where_to_continue()
    {
        (Process? watch, string cursor) = (null, "");
        await WithDevAsync(["--nodes=1"], async () =>
        {
            await SucceedAsync("store", "create", "s", "--partitions=2");
            Connection = ["watch", .. Connection];
            watch = Start(Store, "--progress=1h", "--timeout=5s");
            cursor = (await NextLineAsync(watch)).Split('\t')[0];
        });

        Assert.Equal(9, await ExitCodeAsync(watch!));
        Assert.Contains($"--after {cursor}", await watch!.StandardError.ReadToEndAsync());
    }

    [Fact]
    public Task Log_commands_take_the_one_name() => WithDevAsync(["--nodes=1"], async () =>
    {
        await SucceedAsync("store", "create", "l", "--kind=log", "--partitions=4");
        await SucceedAsync("log", "append", "l", "x", "y", "--batch", "--partition-key=a");
        await File.WriteAllTextAsync(PathOf("l.csv"), "id,v\nusers/ada,z\n");
        await SucceedAsync("import", PathOf("l.csv"), "--log=l", "--key=id", "--value=v");
        await FailAsync(2, "--partition-key", "log", "append", "l", "x");
        await FailAsync(2, "its own position", "log", "trim", "l", "--before=2");

        JsonNode first = await JsonAsync("log", "read", "l", "--limit=1");
        JsonNode[] rest = await ObjectsAsync("log", "read", "l", $"--after={first["cursor"]}");
        Assert.Equal(["x", "y", "z"], rest.Append(first).Select(record => $"{record["value"]}").Order());

        string one = await SucceedAsync("log", "read", "l", "--consumer=c", "--limit=1");
        string others = await SucceedAsync("log", "read", "l", "--consumer=c");
        Assert.Single(Lines(one));
        Assert.Equal(["1:1\tz", "2:1\tx", "2:2\ty"], Lines(one + others).Order());
        await SucceedAsync("log", "consumer", "reset", "l", "c", "--from=start");
        Assert.Equal(3, (await ObjectsAsync("log", "consumer", "list", "l")).Sum(row => (int)row["lag"]!));
        await FailAsync(2, "--yes", "log", "trim", "l", "--before=end");
        Assert.Equal(4, (await ObjectsAsync("log", "retention", "l", "--max-age=7d")).Length);
        Assert.Equal(3, (int)(await JsonAsync("log", "info", "l"))["count"]!);
    });

    [Fact]
    public void A_session_keeps_the_latest_position_of_any_number_of_partitions()
    {
        Random random = new(1);
        SessionTokens session = SessionTokens.None;
        Dictionary<string, StorePosition> latest = [];
        for (int revision = 1; revision < 200; revision++)
        {
            string group = $"s#{random.Next(80)}/80";
            latest[group] = new(GroupId.FromName(group).Value, 1, revision, new(revision));
            session = SessionTokens.Parse(session.TextWith(latest[group]));
        }

        Assert.All(latest, each => Assert.Contains(each.Value, session.For(each.Key).Positions.ToArray()));
    }

    private async Task<JsonNode[]> ObjectsAsync(params string[] arguments) =>
        [.. Lines(await SucceedAsync([.. arguments, "--json"])).Select(line => JsonNode.Parse(line)!)];
}
