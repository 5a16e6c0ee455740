using Replication.Compatibility.Tests.Support;
using Replication.Compatibility.Tests.Support.Services;
using Replication.Compatibility.Tests.Support.Situations;
using Replication.Geo;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using Replication.Testing.Tests.Conformance.Storage;
using static Replication.Compatibility.Tests.Support.Situations.SituationData;
using static Replication.FixtureWriter.Checks;

namespace Replication.FixtureWriter.Situations;

/// <summary>The states in which release 0.5 can leave a cluster of three nodes. It compiles only against that release.
/// </summary>
internal static class SituationTable
{
    public static readonly (string Name, int Level, Func<SituationWriter, Task> Write)[] All =
    [
        ("own-level", 5, HeldAsync),
        ("held-0.4", 4, HeldAsync),
        ("held-0.3", 3, HeldAsync),
        ("held-0.2", 2, HeldAsync),
        ("no-revisions", 1, HeldAsync),
        ("custom-engine", 1, CustomEngineAsync),
        ("nameless-dormant", 3, NamelessDormantAsync),
        ("dead-node", 5, DeadNodeAsync),
        ("dead-node-0.3", 3, DeadNodeAsync),
        ("tails", 5, TailsAsync),
        ("tails-0.2", 2, TailsAsync),
        ("standby", 5, LinksAsync),
        ("links-0.4", 4, LinksAsync),
        ("links-0.2", 2, LinksAsync),
    ];

    private static readonly string[] Declared = ["kv", "log"];

    public static async Task WriteAsync(string live, string output)
    {
        foreach ((string name, int level, Func<SituationWriter, Task> write) in All)
        {
            Console.WriteLine($"writing {name}");
            await write(new(Path.Combine(live, name), Path.Combine(output, name), level));
        }
    }

    private static async Task HeldAsync(SituationWriter writer)
    {
        await using FixtureNodes nodes = writer.NewCluster();
        await writer.FoundAsync(nodes);
        await writer.WriteFirstRoundAsync(nodes);
        nodes.Define = writer.AsHeld;
        await nodes.RestartAsync(1, 2, 3);
        writer.Save(await FinishAsync(writer, nodes));
    }

    // Only the engine keeps the gate closed.
    private static async Task CustomEngineAsync(SituationWriter writer)
    {
        await using FixtureNodes nodes = writer.NewCluster();
        (nodes.Engines, nodes.Define) = (new SortedEngineFactory(), _ => { });
        await writer.FoundAsync(nodes);
        await writer.WriteFirstRoundAsync(nodes);
        Require(nodes.Hosts.All(host => host.Groups.All(name => host.FindGroup(name)!.Engine is SortedEngine)));
        writer.Save(await FinishAsync(writer, nodes));
    }

    // Only the dormant log keeps the gate closed. It has a checkpoint and a tail.
    private static async Task NamelessDormantAsync(SituationWriter writer)
    {
        await using FixtureNodes nodes = writer.NewCluster();
        nodes.Define = writer.AsRelease;
        nodes.Define += definition => definition.ReplicatedLogs.Add(DormantLog);
        await writer.FoundAsync(nodes);
        await writer.WriteFirstRoundAsync(nodes);
        await nodes[1].OpenLog(DormantLog).AppendStringAsync("tail");
        List<string> dormant = (await writer.ReadAsync(nodes)).FindAll(line => line.Split(' ')[1] == DormantLog);
        await nodes.DisposeAsync();

        // Release 0.3 stores no record for a declared group.
        foreach (int node in (int[])[1, 2, 3])
        {
            nodes.FilesOf(node).Delete($"{DirectoryLayout.Catalog}/{GroupId.FromName(DormantLog)}");
        }

        nodes.Define = null;
        await nodes.StartAsync(1, 2, 3);
        Require(nodes.Hosts.All(host => host.Dormant.HoldsGate && host.Dormant.All.Single().Record is null));
        await Wait.UntilAsync(() => nodes.Hosts.All(host => host.Record.WaitingFor.Count == 3));
        writer.Save(await FinishAsync(writer, nodes) with { Dormant = dormant });
    }

    // Node 3 dies after the first round. Below the newest level, only its absence keeps the gate closed.
    private static async Task DeadNodeAsync(SituationWriter writer)
    {
        await using FixtureNodes nodes = writer.NewCluster();
        await writer.FoundAsync(nodes, places: false);
        await writer.WriteFirstRoundAsync(nodes);
        nodes.Define = null;
        await nodes.RestartAsync(1, 2);
        await Wait.UntilAsync(
            () => writer.Level == 5 || nodes.Hosts.All(host => host.Record.WaitingFor.SequenceEqual([new(3)])));
        Require(nodes[1].ListGroups().All(group => group.Status.Raft.Membership.IsVoter(new(3))));
        writer.Save(await FinishAsync(writer, nodes));
        Require(Declared.All(group => LastOf(writer, 3, group).Index < LastOf(writer, 1, group).Index));
    }

    // Node 1 dies as the leader, with entries that the next leader replaces. Node 3 has all committed entries, and
    // node 2, that next leader, has uncommitted ones after them.
    private static async Task TailsAsync(SituationWriter writer)
    {
        await using FixtureNodes nodes = writer.NewCluster();
        await writer.FoundAsync(nodes);
        await writer.WriteFirstRoundAsync(nodes);
        await LeadAsync(nodes, 1);
        await nodes.StopAsync(2);
        await nodes.StopAsync(3);
        LogId[] shared = await WriteAloneAsync(nodes[1]);
        await writer.KillAsync(nodes, 1);

        nodes.Define = writer.AsHeld;
        await nodes.StartAsync(2, 3);
        await LeadAsync(nodes, 2);
        await SituationData.WriteAsync(nodes[2], writer.Level, Rounds);
        SituationManifest manifest = await writer.ReadManifestAsync(nodes);
        await writer.KillAsync(nodes, 3);
        await WriteAloneAsync(nodes[2]);
        await writer.KillAsync(nodes, 2);

        writer.Save(manifest);
        foreach ((string group, LogId common) in Declared.Zip(shared))
        {
            (LogId one, LogId two, LogId three) =
                (LastOf(writer, 1, group), LastOf(writer, 2, group), LastOf(writer, 3, group));
            Require(one.Term == common.Term && one.Index > common.Index);
            Require(three.Term > one.Term && two.Term == three.Term && two.Index > three.Index);
        }
    }

    // Every store and log is copied to the west, by a standby cluster at the newest level and by single links below
    // it. Store "single" always has a single link, and both clusters write to store "shared".
    private static async Task LinksAsync(SituationWriter writer)
    {
        await using FixturePair clusters = await FixturePair.ReserveAsync(writer.Live, minute: 0);
        (FixtureNodes east, FixtureNodes west) = (clusters.East, clusters.West);
        bool hasStandby = writer.Level == 5;
        await Task.WhenAll(writer.FoundAsync(east), writer.FoundAsync(west, createsGroups: !hasStandby));
        foreach (ReplicaHost host in (ReplicaHost[])[east[1], west[1]])
        {
            await host.CreateStoreAsync("single");
            await host.CreateStoreAsync(SharedStore);
        }

        ClusterAddress source = new([.. Enumerable.Range(1, 3).Select(node => east.Member(node).Address)]);
        if (hasStandby)
        {
            await west[1].Standby.CreateAsync(new(source) { Exclude = [SharedStore, "single"] });
        }

        foreach (string group in hasStandby ? ["single"] : east[1].Groups.Except([SharedStore]))
        {
            await Wait.PassesAsync(() => west[1].Links(group).CreateAsync(new(FixturePair.Link, source)));
        }

        await Wait.PassesAsync(() => west[1].Links(SharedStore).CreateActiveActiveAsync(
            new("global", source, [new("rounds/", MergeType.Register), new("counters/", MergeType.Counter)])));
        await west[1].OpenStore(SharedStore).IncrementAsync("counters/all", 100);
        await clusters.WaitForCopiesAsync();
        await writer.WriteFirstRoundAsync(east);
        await clusters.WaitForCopiesAsync();
        await SituationWriter.CheckpointAsync(west);

        east.Define = west.Define = writer.AsHeld;
        await Task.WhenAll(east.RestartAsync(1, 2, 3), west.RestartAsync(1, 2, 3));
        await SituationData.WriteAsync(east[1], writer.Level, Rounds);
        await clusters.WaitForCopiesAsync();
        SituationManifest manifest = await writer.ReadManifestAsync(east) with
        {
            Copy = await ReplicaContent.ReadAsync(west[1], FixturePair.Copied),
            Links = await clusters.ReadLinksAsync(writer.Level),
        };
        Require(west.Hosts.All(writer.IsAtLevel));
        int standbys = east[1].Groups.Count - 1 + (hasStandby ? 1 : 0);
        Require(manifest.Links.Count(line => line.Split(' ')[1] == "Standby") == standbys);
        Require(manifest.Links.Count(line => line.Contains(" global ", StringComparison.Ordinal)) == 2);
        await Task.WhenAll(writer.StopAsync(east), writer.StopAsync(west, "linked"));
        writer.Save(manifest);
    }

    private static async Task<SituationManifest> FinishAsync(SituationWriter writer, FixtureNodes nodes)
    {
        await SituationData.WriteAsync(nodes[1], writer.Level, Rounds);
        SituationManifest manifest = await writer.ReadManifestAsync(nodes);
        await writer.StopAsync(nodes);
        Require(Declared.All(name => writer.Inspect(1).Groups.Single(group => group.Name == name) is var found
            && found.Last.Index > found.Committed.Index));
        return manifest;
    }

    private static LogId LastOf(SituationWriter writer, int node, string group) =>
        writer.Inspect(node).Groups.Single(found => found.Name == group).Last;

    // A leader's first write waits until an entry of its own has committed, so it makes one that changes nothing.
    private static Task LeadAsync(FixtureNodes nodes, int node) => Task.WhenAll(Declared.Select(async group =>
    {
        await Wait.PassesAsync(async () =>
        {
            await nodes[nodes[node].Status(group).Raft.Leader.Value].TransferLeadershipAsync(group, new(node));
            Require(nodes[node].Status(group).Raft.Role == RaftRole.Leader);
        });
        await (group == "kv"
            ? (Task)nodes[node].OpenStore(group).DeleteAsync("absent"u8.ToArray()).AsTask()
            : nodes[node].OpenLog(group).TrimAsync(1).AsTask());
    }));

    // Appends entries that cannot commit, and returns the last ones before them.
    private static async Task<LogId[]> WriteAloneAsync(ReplicaHost leader)
    {
        LogId[] before = [.. Declared.Select(group => leader.Status(group).Raft.LastLogId)];
        byte[] lost = "uncommitted"u8.ToArray();
        _ = leader.OpenStore("kv").PutAsync(lost, lost).AsTask();
        _ = leader.OpenLog("log").AppendAsync(lost).AsTask();
        await Wait.UntilAsync(() => leader.ListGroups().All(group => group.Status.Raft.Leader.IsNone));
        return before;
    }
}
