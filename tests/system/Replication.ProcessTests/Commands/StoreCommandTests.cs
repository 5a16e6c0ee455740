using System.Diagnostics;
using System.Text.Json.Nodes;
using KvProcesses.Processes;
using Replication.ProcessTests.Support;

namespace Replication.ProcessTests.Commands;

public sealed class StoreCommandTests : ToolTestBase
{
    [Fact]
    public Task Reads_state_their_level_and_see_retained_history() =>
        WithDevAsync(["--default-consistency=bounded:1ms"], async () =>
    {
        JsonNode first = await JsonAsync("put", "a", "old", "--durability", "all");
        JsonNode second = await JsonAsync("put", "a", "new", "--session", $"{first["sessionToken"]}");
        Assert.Equal("all 2 3", $"{first["durability"]} {first["revision"]} {second["revision"]}");

        await Task.WhenAll(
            ExpectAsync("new 3 session", "--session", $"{second["sessionToken"]},{first["sessionToken"]}"),
            ExpectAsync("new 3 linearizable", "--consistency", "linearizable"),
            ExpectAsync("new 3 bounded"),
            ExpectAsync("old 2 snapshot", "--revision", "2"),
            ExpectAsync("old 2 snapshot", "--timestamp", $"{first["timestamp"]}"),
            FailAsync(9, "99", "get", "a", "--revision", "99"),
            FailAsync(9, "required copies", "put", "a", "x", "--durability", "regions:2"));
        await SucceedAsync("compact", "3");
        await FailAsync(15, "3", "get", "a", "--revision", "2");

        string id = await SucceedAsync("put", "a", "soon", "--durability", "tentative");
        JsonNode outcome = await JsonAsync("outcome", id.Trim());
        Assert.Equal("committed 4", $"{outcome["outcome"]} {outcome["revision"]}");

        async Task ExpectAsync(string expected, params string[] options)
        {
            JsonNode read = await JsonAsync(["get", "a", .. options]);
            Assert.Equal(expected, $"{read["value"]} {read["revision"]} {read["consistency"]}");
        }
    });

    [Fact]
    public Task Transactions_and_range_deletes_reach_scans_and_watches() => WithDevAsync(["--nodes=1"], async () =>
    {
        const string Create = "if absent(p/a) then put p/a 1; put p/b 2 else get p/a; get none";
        Assert.Equal("SUCCESS\nOK\nOK\n", await SucceedAsync("txn", Create));
        Process live = Start("watch", "--previous", "p/b", "--progress", "1h");
        Process again = Start("txn");
        await again.StandardInput.WriteAsync(Create);
        again.StandardInput.Close();
        Assert.Equal(13, await ExitCodeAsync(again));
        Assert.Equal("FAILURE\np/a\t1\n(none)\n", await again.StandardOutput.ReadToEndAsync());

        Assert.Equal("2\tPROGRESS", await NextLineAsync(live));
        Assert.Equal("2\n", await SucceedAsync("delete", "--prefix", "p/"));
        Assert.Equal("3\tDELETE\tp/b\t\t2", await NextLineAsync(live));
        live.StandardOutput.Close();
        Assert.Equal(0, await ExitCodeAsync(live));

        Assert.Equal("-5\n", await SucceedAsync("increment", "n", "-5"));
        Assert.Equal(
            ["p/b\np/a\n", "1\n", "2\tPUT\tp/a\t1\n2\tPUT\tp/b\t2\n", "3\tDELETE\tp/a\t\n3\tDELETE\tp/b\t\n"],
            await Task.WhenAll(
                SucceedAsync("scan", "--reverse", "--keys-only", "--revision", "2"),
                SucceedAsync("scan", "--count-only"),
                SucceedAsync("watch", "--from-revision", "1", "--limit", "1"),
                SucceedAsync("watch", "--prefix", "p/", "--from-revision", "3", "--no-follow")));
    });

    [Fact]
    public Task The_pages_of_a_scan_share_a_revision() => WithDevAsync(["--nodes=1"], async () =>
    {
        using ReplicationClient client = Connect();
        KeyValueBatch batch = new();
        for (int i = 0; i < 1010; i++)
        {
            batch.Put(ClusterCalls.Bytes($"k{i:D4}"), new byte[500]);
        }

        (await client.KeyValueStore("kv").WriteAsync(batch)).EnsureCommitted();

        // The first page does not fit into the pipe, so the second is read after the put.
        Process scan = Start("scan");
        await NextLineAsync(scan);
        await SucceedAsync("put", "z", "late");
        Assert.Equal(1010, 1 + Lines(await scan.StandardOutput.ReadToEndAsync()).Length);
    });

    [Fact]
    public Task A_deadline_is_set_shown_listed_and_removed() => WithDevAsync(["--nodes=1"], async () =>
    {
        await SucceedAsync("put", "a", "1", "--expires", "2999-01-01T02:00:00+02:00");
        Assert.Equal("2999-01-01T00:00:00Z", (string?)(await JsonAsync("ttl", "a"))["expiresAt"]);
        Assert.EndsWith("T00:00:00Z\t1\ta\n", await SucceedAsync("lease", "list"), StringComparison.Ordinal);
        await SucceedAsync("txn", "put b 2 --expires 5min; expire a --never");
        await Task.WhenAll(
            FailAsync(11, "not found", "expire", "absent", "--ttl", "1h"),
            FailAsync(2, "after now", "expire", "a", "--expires", "2020-01-01T00:00:00Z"),
            FailAsync(2, "with its zone", "put", "a", "2", "--expires", "2999-01-01T00:00:00"));
        Assert.Equal("never\n", await SucceedAsync("ttl", "a"));
    });

    [Fact]
    public Task Keys_end_with_their_lease() => WithDevAsync(["--nodes=1"], async () =>
    {
        string id = (await SucceedAsync("lease", "grant", "10min")).Trim();
        await SucceedAsync("put", "a", "1", "--lease", id);
        await SucceedAsync("put", "b", "2", "--ttl", "1s");
        Assert.All(
            await Task.WhenAll(JsonAsync("lease", "keep-alive", "--once", id), JsonAsync("lease", "show", id)),
            lease => Assert.Equal(600_000, (int)lease["ttlMs"]!));
        Assert.Equal("4\tDELETE\tb\t\n", await SucceedAsync("watch", "--from-revision", "4", "--limit", "1"));
        await SucceedAsync("lease", "revoke", id);
        await Task.WhenAll(FailAsync(11, "not found", "get", "a"), FailAsync(11, id, "lease", "keep-alive", id));
    });

    [Fact]
    public Task A_lock_excludes_others_and_its_loss_ends_the_command() => WithDevAsync(["--nodes=1"], async () =>
    {
        string[] locked = ["lock", "job", "--ttl", "10min", "--", "sh", "-c"];
        Process first = Start([.. locked, "echo $REPLICATION_FENCING_TOKEN $REPLICATION_LEASE; sleep 300; echo late"]);
        string[] held = (await NextLineAsync(first)).Split(' ');
        Process second = Start([.. locked, "trap 'exit 42' TERM; echo $REPLICATION_FENCING_TOKEN; read line"]);
        await FailAsync(13, "not acquired", "lock", "job", "--wait", "0", "--", "echo", "ran");

        await SucceedAsync("lease", "revoke", held[1]);
        Assert.Equal(14, await ExitCodeAsync(first));

        // The pipe stays open for as long as any descendant lives.
        Assert.Empty(await first.StandardOutput.ReadToEndAsync().WaitAsync(Wait.Patience));
        Assert.True(FencingToken.Parse(await NextLineAsync(second)) > FencingToken.Parse(held[0]));
        PosixSignals.Send(second.Id, PosixSignals.Terminate);
        Assert.Equal(42, await ExitCodeAsync(second));

        // Only SIGPIPE ends this program early.
        Assert.Equal(141, (await RunAsync("lock", "job", "--wait", "0", "--", "sh", "-c", "kill -PIPE $$")).ExitCode);
    });

    [Fact]
    public Task A_leader_that_stops_is_replaced() => WithDevAsync(["--nodes=1"], async () =>
    {
        Process first = Start("elect", "cron", "a", "--ttl", "10min");
        string token = await NextLineAsync(first);
        Process second = Start("elect", "cron", "b");
        Process observer = Start("elect", "cron", "--follow");
        Assert.Equal($"{token}\ta", await NextLineAsync(observer));

        PosixSignals.Send(first.Id, PosixSignals.Terminate);
        Assert.Equal(0, await ExitCodeAsync(first));
        Assert.Equal($"{await NextLineAsync(second)}\tb\n", await SucceedAsync("elect", "cron"));
    });
}
