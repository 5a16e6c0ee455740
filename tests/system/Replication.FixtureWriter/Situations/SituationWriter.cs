using System.Text.Json;
using Replication.Cluster.Levels;
using Replication.Compatibility.Tests.Support;
using Replication.Compatibility.Tests.Support.Services;
using Replication.Compatibility.Tests.Support.Situations;
using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Runtime;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Storage.Inspection;
using static Replication.FixtureWriter.Checks;

namespace Replication.FixtureWriter.Situations;

/// <summary>The steps that all situations share. The first round is in checkpoints, and the second in the log.
/// </summary>
/// <param name="live">The folder for the running clusters.</param>
/// <param name="output">The folder for the fixture.</param>
/// <param name="level">The level at which the cluster is founded and stays.</param>
internal sealed class SituationWriter(string live, string output, int level)
{
    private Dictionary<string, string> _tokens = [];

    public string Live => live;

    public int Level => level;

    public FixtureNodes NewCluster() => new(Path.Combine(live, "cluster"), minute: 0);

    /// <summary>Makes a new cluster write the formats of the level's release.</summary>
    public void AsRelease(ReplicaHostDefinition definition)
    {
        AsHeld(definition);
        if (level >= 3)
        {
            (definition.Options.HoldUpgrade, definition.Options.MaxLevel) = (false, (ClusterLevel)level);
        }
    }

    /// <summary>Applies the settings with which an operator keeps a cluster at the level.</summary>
    public void AsHeld(ReplicaHostDefinition definition)
    {
        definition.Options.StoreDefaults.EnableRevisions = level > 1;
        definition.Options.HoldUpgrade = level is > 1 and < 5;
    }

    public async Task FoundAsync(FixtureNodes nodes, bool createsGroups = true, bool places = true)
    {
        nodes.Define ??= AsRelease;
        nodes.Initialize(nodes: 3);
        await nodes.StartAsync(1, 2, 3);
        await Wait.UntilAsync(() => nodes.Hosts.All(IsAtLevel));
        if (!createsGroups)
        {
            return;
        }

        await nodes[1].CreateStoreAsync("created");
        await nodes[1].CreateStoreAsync("created-log", GroupKind.ReplicatedLog);
        if (level >= 3 && places)
        {
            await nodes[1].CreateStoreAsync("placed", GroupKind.KeyValueStore, new StoreLayout { Replicas = 3 });
        }
    }

    public async Task WriteFirstRoundAsync(FixtureNodes nodes)
    {
        await Wait.UntilAsync(() => nodes.Hosts.All(host => IsAtLevel(host) && host.Groups.Count == Count()));
        await SituationData.WriteAsync(nodes[1], level, round: 1);
        await ReadAsync(nodes);
        _tokens = await SituationData.SaveTokensAsync(nodes[1], level);
        await CheckpointAsync(nodes);

        int Count() => nodes.Hosts.Max(host => host.Groups.Count);
    }

    public static Task CheckpointAsync(FixtureNodes nodes) => Task.WhenAll(
        nodes.Hosts.SelectMany(host => host.Groups.Select(host.FindGroup).Append(host.CatalogGroup))
            .OfType<HostedGroup>().Select(group => CheckpointAsync((HostedGroupClient)group.Client)));

    public async Task<SituationManifest> ReadManifestAsync(FixtureNodes nodes)
    {
        List<string> content = await ReadAsync(nodes);
        Require(nodes.Hosts.All(IsAtLevel));
        return new(level, content, _tokens, await SituationData.ResumeAsync(nodes.Hosts.First(), _tokens));
    }

    /// <summary>Copies a node while it runs idle, which gives the files that a killed process leaves.</summary>
    public Task KillAsync(FixtureNodes nodes, int node, string cluster = "cluster")
    {
        Copy(cluster, node);
        return nodes.StopAsync(node);
    }

    /// <summary>Stops nodes 2 and 3, and kills node 1.</summary>
    public async Task StopAsync(FixtureNodes nodes, string cluster = "cluster")
    {
        foreach (int node in (int[])[3, 2])
        {
            await nodes.StopAsync(node);
            Copy(cluster, node);
        }

        await Wait.UntilAsync(() => nodes[1].ListGroups().All(group => group.Status.Raft.Leader.IsNone));
        await KillAsync(nodes, 1, cluster);
    }

    /// <summary>Checks the copied directories, and writes the manifest.</summary>
    public void Save(SituationManifest manifest)
    {
        foreach (int node in (int[])[1, 2, 3])
        {
            DataDirectoryInspection found = Inspect(node);
            Require(!found.IsDamaged);
            ClusterLevel promised = CatalogVote.Read(FilesOf(node), found.Incarnation).Level;
            Require(promised == (level >= 4 ? (ClusterLevel)level : ClusterLevel.None));
        }

        File.WriteAllText(Path.Combine(output, ClusterManifest.FileName), JsonSerializer.Serialize(manifest));
    }

    public DataDirectoryInspection Inspect(int node) => DataDirectoryInspection.Read(FilesOf(node), "kv", "log");

    public bool IsAtLevel(ReplicaHost host) =>
        host.Placement.View.Placement.Level == (level >= 4 ? (ClusterLevel)level : ClusterLevel.None)
        && host.Groups.Select(host.FindGroup).All(group => group!.Gate!.Format == FormatOf(group));

    private static Task CheckpointAsync(HostedGroupClient group)
    {
        long applied = group.Status.AppliedId.Index.Value;
        return Wait.UntilAsync(() =>
        {
            group.RequestCheckpoint();
            return group.Status.CheckpointId.Index.Value >= applied;
        });
    }

    // Release 0.2 has revisions only in stores, and a group takes format 3 with its first link.
    private int FormatOf(HostedGroup group) => level != 2 ? FormatLevels.GroupFormatOf((ClusterLevel)level)
        : group.Links?.Status is { Links.Count: > 0 } or { ActiveActive: not null } ? GroupFormat.Links
        : group.Store is null ? GroupFormat.First
        : GroupFormat.Revisions;

    /// <summary>Reads on every running node, which also brings it up to date.</summary>
    public async Task<List<string>> ReadAsync(FixtureNodes nodes)
    {
        List<string>[] contents = await Task.WhenAll(
            nodes.Hosts.Select(host => ReplicaContent.ReadAsync(host, SituationData.PartsOf(level))));
        Require(contents.All(contents[0].SequenceEqual));
        return contents[0];
    }

    private PhysicalFileSystem FilesOf(int node) => new(Path.Combine(output, "cluster", $"node{node}"));

    private void Copy(string cluster, int node) =>
        NodeFiles.Copy(Path.Combine(live, cluster, $"node{node}"), Path.Combine(output, cluster, $"node{node}"));
}
