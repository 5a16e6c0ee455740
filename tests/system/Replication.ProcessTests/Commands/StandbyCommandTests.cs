using System.Text.Json.Nodes;
using KvProcesses.Processes;
using Replication.Cli.Output;
using Replication.Geo;
using Replication.Primitives;

namespace Replication.ProcessTests.Commands;

public sealed class StandbyCommandTests : ToolTestBase
{
    [Fact]
    public Task A_cluster_fails_over_and_back_and_its_lost_write_is_imported() =>
        WithDevAsync(["--nodes", "1", "--stores", "kv,cache"], async () =>
        {
            string[] east = Connection;
            await SucceedAsync("store", "create", "orders", "--partitions", "2");
            await SucceedAsync("put", "kept", "1", "--store", "orders");
            await WithDevAsync(["--nodes", "1", "--stores", "kv,cache"], async () =>
            {
                string[] west = Connection;
                Connection = [];
                await RehearseAsync(east, west);
            });
        });

    [Fact]
    public void Findings_name_every_group_without_a_copy_in_one_line_for_each_reason()
    {
        int[] denied = [0, 1, 2, 7, 198, 199];
        GroupCopy[] groups =
        [
            .. PartitionName.GroupsOf("orders", 200).Select((name, index) => denied.Contains(index)
                ? new(name, GroupKind.KeyValueStore, CopyState.Unprotected) { Problem = $"'{name}' is denied." }
                : new GroupCopy(name, GroupKind.KeyValueStore, CopyState.Copied)),
            .. PartitionName.GroupsOf("events", 3).Append("audit")
                .Select(name => new GroupCopy(name, GroupKind.ReplicatedLog, CopyState.Copying)),
            new("cache", GroupKind.KeyValueStore, CopyState.Excluded),
            new("stock", GroupKind.KeyValueStore, CopyState.Unprotected) { Revision = 9, Problem = "It has stopped." },
        ];

        Assert.Equal(
            [
                "No copy: orders (partitions 0-2, 7, 198-199 of 200). 'orders' is denied.",
                "No complete copy yet: events, audit.",
                "Has data, but is not being copied: stock. It has stopped.",
            ],
            StandbyText.Findings(new(Guid.Empty, GeoRole.Standby, 1, groups)));
    }

    [Fact]
    public void The_header_names_the_clusters_the_stale_primary_and_why_failover_is_off()
    {
        StandbyStatus status = new(Guid.Empty, GeoRole.Primary, 3, [])
        {
            Name = "west",
            AcceptsWrites = true,
            Peer = new([new("http://e:1")]),
            PeerName = "east",
            PeerRole = GeoRole.Primary,
            PeerEpoch = 1,
            SinceContact = TimeSpan.FromSeconds(30),
            Arbiter = new(new([new("http://n:1")]), "kv", TimeSpan.FromSeconds(30)),
            FailoverObstacle = "A reason.",
        };

        Assert.Equal(
            [
                "Cluster west: primary, epoch 3. Worst RPO: unknown.",
                "Other cluster: east (http://e:1), primary at the last contact, 30s ago. That is stale: it was "
                    + "replaced after epoch 1.",
                "Arbiter: http://n:1, store 'kv', lease 30s, maximum lag 90s. Automatic failover is off. A reason.",
                "Groups: none.",
            ],
            StandbyText.Header(status));
    }

    private async Task RehearseAsync(string[] east, string[] west)
    {
        await FailAsync(2, "--source is missing", ["standby", "create", .. west]);
        await FailAsync(9, "standby create", ["standby", "failover", "--yes", .. west]);
        await SucceedAsync(["standby", "create", "--source", east[1], "--exclude", "cache", .. west]);
        Assert.Matches(
            @"(?s): standby, epoch 1\..*orders +store +2 +copied.*Excluded: cache\.",
            await ForAsync(
                () => SucceedAsync(["standby", "status", .. west]),
                status => status.Contains("Groups: 3 copied", StringComparison.Ordinal)));
        Assert.Matches("^Groups: 3 equal, 0 different", await SucceedAsync(["standby", "verify", .. west]));

        await SucceedAsync(["link", "pause", "standby", "--store", "orders", .. west]);
        await SucceedAsync(["put", "lost", "2", "--store", "orders", .. east]);
        Assert.Matches("no common cut", await SucceedAsync(["standby", "failover", "--dry-run", .. west]));
        await FailAsync(2, "Add --yes", ["standby", "failover", .. west]);
        JsonNode promotion = await JsonAsync(["standby", "failover", "--yes", .. west]);
        Assert.Equal("true []", $"{promotion["changed"]} {promotion["unavailable"]}");

        string[] failback = ["standby", "failback", "--yes", "--output", PathOf("lost"), .. east];
        Assert.Matches("(?s)^This cluster is the standby.*Lost changes: 1", await SucceedAsync(failback));
        JsonNode again = await JsonAsync(failback);
        string file = Assert.Single(Directory.GetFiles(PathOf("lost")));
        Assert.Equal($"false {file}", $"{again["changed"]} {again["lost"]![0]!["file"]}");
        Assert.Matches("^Items brought back: 1", await SucceedAsync(["import", file, "--store", "orders", .. west]));

        await ForAsync(() => RunAsync(["standby", "switchover", .. east]), result => result.ExitCode == 0);
        Assert.Equal("2", (await SucceedAsync(["get", "lost", "--store", "orders", .. east])).Trim());
        await SucceedAsync(["put", "own", "1", "--store", "cache", .. west]);
        await SucceedAsync(["standby", "update", "--include", "cache", .. west]);
        ProgramResult incomplete = await RunAsync(["standby", "verify", .. west]);
        Assert.Equal(17, incomplete.ExitCode);
        Assert.Matches("Not compared: cache", incomplete.Output);

        await FailAsync(2, "--primary-is-stopped", ["standby", "delete", "--standby-is-stopped", .. west]);
        await SucceedAsync(["standby", "delete", "--yes", .. west]);
        Assert.Null((await JsonAsync(["standby", "status", .. west]))["role"]);
    }
}
