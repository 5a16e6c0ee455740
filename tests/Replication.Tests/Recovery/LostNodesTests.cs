using Replication.Backup;
using Replication.Cluster.Recovery;
using Replication.Cluster.Recovery.Shell;
using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Tests.Backup.Scheduling;
using Replication.Tests.Catalog;
using Replication.Tests.Placement;
using Replication.Tests.StateMachines;
using Replication.Transport;
using static Replication.Tests.Catalog.CatalogCluster;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Recovery;

[Trait("Size", "Large")]
public sealed class LostNodesTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("replication-lost-").FullName;

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Fact]
    public async Task Only_groups_without_a_majority_get_a_new_epoch_and_all_regain_their_replicas()
    {
        await using TestCluster cluster = await PlacedCluster.StartAsync(5);
        await cluster.CreatePlacedAsync("p", 3, 3);
        string[] groups = PartitionName.GroupsOf("p", 3);
        await WriteAsync(cluster, groups);
        int[] lost = [.. cluster.NodesOf(groups[0])
            .Except(cluster.NodesOf(groups[1])).Union(cluster.NodesOf(groups[0])).Take(2)];
        string[] broken = [.. groups.Where(group => lost.All(cluster.NodesOf(group).Contains))];
        ReplicaHost via = await LoseAsync(cluster, lost);

        RecoveryResult plan = await via.Recovery.RecoverAsync(Request(lost) with { Consent = Guid.Empty }, default);
        Assert.Equal(broken, plan.Run.Plan!.Groups.Select(group => group.Name));
        Assert.All(cluster.Hosts, host => Assert.Equal(RecoveryProgress.None, host.Recovery.Progress));
        await via.Recovery.RecoverAsync(Request(lost), default);

        await UntilAsync(() => via.Placement.View.Placement.Groups.All(
            group => group is { Move: null, Nodes.Count: 3 } && !group.Nodes.Any(node => lost.Contains(node.Value))));
        foreach (string group in groups)
        {
            Assert.Equal(group, await ReadAsync(via, group));
            Assert.Equal(broken.Contains(group) ? 2 : 1, EpochOf(cluster, group));
        }

        Assert.True((await via.Recovery.RecoverAsync(Request(lost), default)).Run.IsNeedless);
    }

    [Fact]
    public async Task An_interrupted_recovery_of_the_catalog_resumes_its_plan_and_later_nodes_refuse_the_lost_ones()
    {
        Interruption interruption = new(RecoveryStage.Prepare);
        await using TestCluster cluster = await PlacedCluster.StartAsync(5, wrap: interruption.Wrap);
        await CreateAsync(cluster.Node(1), "a");
        await WriteAsync(cluster, "a");
        KeyValueStore handle = cluster.Node(2).KeyValueStore("a");
        await LoseAsync(cluster, 3, 4, 5);

        ReplicaHost one = await cluster.StartNodeAsync(1, await interruption.CrashAsync(cluster, Request(3, 4, 5)));
        RecoveryRun resumed = (await cluster.Node(2).Recovery.RecoverAsync(Request(3, 4, 5), default)).Run;

        Assert.Equal((true, 1L), (resumed.IsResumed, resumed.Plan!.Number));
        Assert.Equal("a", await RetryAsync(() => handle.GetStringAsync(KeyOf("a"))));
        await CreateAsync(one, "b");
        ReplicaHost later = await AddAsync(cluster, one, 6);
        await UntilAsync(() => later.Recovery.Progress.Refused.Count == 3 && later.Groups.Contains("a"));
        await UntilAsync(() => cluster.Hosts.All(
            host => host.Status("a").Raft.Membership.Members.All(member => member.Id.Value is 1 or 2 or 6)));

        // A lost node that returns gets no answer, so it never learns of the new terms.
        ReplicaHost zombie = await cluster.StartNodeAsync(3);
        await Assert.ThrowsAsync<QuorumUnavailableException>(() => zombie.ReadBarrierAsync("a"));
        Assert.InRange(zombie.Status("a").Raft.CurrentTerm.Value, 1, 1000);
    }

    [Fact]
    public async Task A_repeat_without_names_still_refuses_a_lost_node_that_responds()
    {
        Interruption interruption = new(RecoveryStage.Fence);
        await using TestCluster cluster = await PlacedCluster.StartAsync(3, wrap: interruption.Wrap);
        await LoseAsync(cluster, 3);
        ReplicaHost one = await cluster.StartNodeAsync(1, await interruption.CrashAsync(cluster, Request(3)));
        await cluster.StartNodeAsync(3);

        await RefusedAsync(one, Request(), "Node 3 is named as lost, but it responds");

        Assert.Equal(RecoveryProgress.None, cluster.Node(2).Recovery.Progress);
    }

    [Fact]
    public async Task A_state_machine_is_recovered_even_without_commands_but_only_with_its_code()
    {
        bool hasCode = true;
        Interruption interruption = new(RecoveryStage.Prepare);
        await using TestCluster cluster = await TestCluster.StartAsync(
            Configure, Define, founders: InMemory(4), wrap: interruption.Wrap);
        await Task.WhenAll(cluster.Hosts.Select(ReachAsync));
        await UntilAsync(() => cluster.Hosts.All(host => host.Placement.View.Catalog.Find("x") is not null));
        await LoseAsync(cluster, 3, 4);
        InMemoryFileSystem disk = await interruption.CrashAsync(cluster, Request(3, 4));

        ReplicaHost one = await RestartAsync(withCode: false);
        RecoveryResult plan = await one.Recovery.RecoverAsync(Request() with { Consent = Guid.Empty }, default);
        Assert.Equal(["x"], plan.Run.Unchecked);
        await RefusedAsync(one, Request(), "has the log of 'x', but not its code");

        one = await RestartAsync(withCode: true);
        Assert.Empty((await one.Recovery.RecoverAsync(Request(), default)).Run.Unchecked);
        await ReachAsync(one);

        void Define(ReplicaHostDefinition definition)
        {
            TestCluster.DefineNothing(definition);
            if (hasCode)
            {
                definition.StateMachines.Add("x", new CountingMachine());
            }
        }

        async Task<ReplicaHost> RestartAsync(bool withCode)
        {
            hasCode = withCode;
            await Task.WhenAll(cluster.Hosts.ToArray().Select(cluster.StopNodeAsync));
            await cluster.StartNodeAsync(2);
            return await cluster.StartNodeAsync(1, disk);
        }

        static Task ReachAsync(ReplicaHost host) => RetryAsync(async () =>
        {
            await host.ReadBarrierAsync("x");
            return true;
        });
    }

    [Fact]
    public async Task The_offline_command_ends_an_unfinished_recovery_and_what_it_loses_can_be_emptied()
    {
        Interruption interruption = new(RecoveryStage.Prepare);
        await using TestCluster cluster = await PlacedCluster.StartAsync(4, wrap: interruption.Wrap);
        await CreateAsync(cluster.Node(1), "a");
        await cluster.CreatePlacedAsync("p", 1, 4);
        string[] groups = PartitionName.GroupsOf("p", 4);
        string[] elsewhere = [.. groups.Except(cluster.Node(1).Groups)];
        await WriteAsync(cluster, ["a", .. groups]);
        await LoseAsync(cluster, 3, 4);
        InMemoryFileSystem disk = await interruption.CrashAsync(cluster, Request(3, 4));
        await cluster.StopNodeAsync(cluster.Node(2));

        QuorumRecovery.Execute(disk, ClusterId, "test");
        ReplicaHost one = await cluster.StartNodeAsync(1, disk);
        await RetryAsync(() => one.Placement.ReadAsync(default));
        await one.Recovery.RecoverAsync(Request() with { Empty = elsewhere }, default);

        foreach (string group in groups.Append("a"))
        {
            Assert.Equal(elsewhere.Contains(group) ? null : group, await ReadAsync(one, group));
            await WriteAsync(cluster, group);
            Assert.InRange(EpochOf(cluster, group), 2, 10);
        }
    }

    [Fact]
    public async Task A_witness_that_is_ahead_of_the_only_data_replica_does_not_block_it()
    {
        // A second group might not reach node 2 before it is isolated, and would then have no survivor.
        await using TestCluster cluster = await TestCluster.StartAsync(
            Configure, definition => definition.ReplicatedLogs.Clear(),
            founders: [Member(1), Member(2), Member(3) with { IsWitness = true }]);
        await WriteAsync(cluster, Store);
        await cluster.UntilRecordedAsync();
        cluster.Network.Isolate(new(2));
        await PutAsync(cluster.Node(1), Store, "lost");
        ReplicaHost two = await LoseAsync(cluster, 1);
        cluster.Network.Heal();

        await two.Recovery.RecoverAsync(Request(1), default);

        Assert.Equal(Store, await ReadAsync(two, Store));
        Assert.Null(await GetAsync(two, Store));
        await PutAsync(two, Store, "new");
        Assert.Equal(2, EpochOf(cluster, Store));
        await AddAsync(cluster, two, 4);
        await UntilAsync(() => $"{cluster.Node(3).Status(Store).Raft.Membership}" == "(2 3:Witness 4)");
    }

    [Fact]
    public async Task A_damaged_newest_replica_holds_back_only_its_group_until_its_node_is_given_up()
    {
        // As after a compaction, the damaged replica cannot pass on the entries that its peer lacks.
        await using TestCluster cluster = await TestCluster.StartAsync(
            Configure, founders: InMemory(4),
            wrap: transport => new FilteredPeers(transport) { Drops = (_, message) => message is RepairEntries });
        await CreateAsync(cluster.Node(1), "a");
        await WriteAsync(cluster, Store, "a");
        await cluster.UntilRecordedAsync();
        await cluster.StopNodeAsync(cluster.Node(1));
        ReplicaHost two = cluster.Node(2);
        await PutAsync(two, Store, new Random(1).GetHexString(100_000));
        await GetAsync(two, Store);
        LogIndex written = two.Status(Store).Raft.LastLogId.Index;
        await UntilAsync(() =>
        {
            ((HostedGroupClient)two.FindGroup(Store)!.Client).RequestCheckpoint();
            return two.Status(Store).CheckpointId.Index >= written;
        });
        await LoseAsync(cluster, 2, 3, 4);
        string folder = $"groups/{GroupId.FromName(Store)}";
        cluster.DiskOf(2).Delete($"{folder}/{cluster.DiskOf(2).List(folder)[0]}");
        (ReplicaHost one, two) = (await cluster.StartNodeAsync(1), await cluster.StartNodeAsync(2));
        await UntilAsync(() => two.Status(Store).Damage is not null);

        RecoveryRun run = (await one.Recovery.RecoverAsync(Request(3, 4), default)).Run;

        Assert.Contains("name node 2 as lost too", Assert.Single(run.Damage), StringComparison.Ordinal);
        await WriteAsync(cluster, "a");
        await LoseAsync(cluster, 2);
        await one.Recovery.RecoverAsync(Request(2), default);
        Assert.Equal(Store, await ReadAsync(one, Store));
    }

    [Fact]
    public async Task A_learner_continues_alone_and_a_lost_learner_leaves()
    {
        await using TestCluster cluster = await CatalogCluster.StartAsync(Member(1));
        await cluster.UntilRecordedAsync();
        ReplicaHost two = await cluster.AddNodeAsync(2);
        await cluster.AddNodeAsync(3);
        await WriteAsync(cluster, Store);
        Assert.Equal("(1 2:Learner 3:Learner)", $"{two.Status(Store).Raft.Membership}");
        await LoseAsync(cluster, 1, 3);

        await two.Recovery.RecoverAsync(Request(1, 3), default);

        await CreateAsync(two, "new");
        Assert.Equal(Store, await ReadAsync(two, Store));
        Assert.Equal(("(2)", "(2)"), ($"{two.Status(Store).Raft.Membership}", MembersOfCatalog(two)));
    }

    [Fact]
    public async Task A_partition_without_a_survivor_is_unavailable_until_it_is_filled_or_emptied()
    {
        await using TestCluster cluster = await PlacedCluster.StartAsync(3);
        await cluster.CreatePlacedAsync("p", 1, 3);
        await cluster.CreatePlacedAsync("log", 1, 3, GroupKind.ReplicatedLog);
        ReplicaHost one = cluster.Node(1);
        string[] stores = [.. PartitionName.GroupsOf("p", 3).Except(one.Groups)];
        string[] logs = [.. PartitionName.GroupsOf("log", 3).Except(one.Groups)];
        await WriteAsync(cluster, stores);
        await one.OpenLog(logs[0]).TryAppendAsync(Bytes("record"));
        DirectoryBackupStorage backups = new(_root);
        await RetryAsync(() => one.BackupAsync(backups));
        await LoseAsync(cluster, 2, 3);

        await one.Recovery.RecoverAsync(Request(2, 3), default);
        await Assert.ThrowsAsync<QuorumUnavailableException>(
            () => one.OpenStore(stores[0]).GetStringAsync(KeyOf(stores[0]), ReadConsistency.Eventual));
        await RefusedAsync(one, Request() with { Empty = [one.Groups[0]] }, "cannot be filled or emptied");
        CatalogException lost = await Assert.ThrowsAsync<CatalogException>(
            () => one.CreateStoreAsync("p", GroupKind.KeyValueStore, new StoreLayout { Replicas = 1, Partitions = 3 }));
        Assert.Contains("--fill", lost.Message, StringComparison.Ordinal);
        RecoveryRequest replace =
            Request() with { Fill = [stores[0], logs[0]], Empty = [stores[1], logs[1]], Backups = backups };
        await one.Recovery.RecoverAsync(replace, default);
        Assert.Equal(4, (await one.Recovery.RecoverAsync(replace, default)).Repeated.Count);
        await RefusedAsync(one, Request() with { Empty = [stores[0]] }, "Every group has a survivor");
        one = await cluster.StartNodeAsync(1, await cluster.CutPowerAsync(1));

        Assert.Equal(stores[0], await ReadAsync(one, stores[0]));
        Assert.Null(await ReadAsync(one, stores[1]));
        Assert.Equal(1, (await RetryAsync(async () => await one.OpenLog(logs[0]).GetInfoAsync())).Count);
        Assert.Equal(0, (await RetryAsync(async () => await one.OpenLog(logs[1]).GetInfoAsync())).Count);
        await WriteAsync(cluster, stores);
        Assert.All(stores, group => Assert.InRange(EpochOf(cluster, group), 2, 10));
    }

    [Fact]
    public async Task A_fill_excludes_other_recoveries_and_the_same_command_resumes_it()
    {
        await using TestCluster cluster = await PlacedCluster.StartAsync(4);
        await cluster.CreatePlacedAsync("p", 1, 4);
        (ReplicaHost one, ReplicaHost two) = (cluster.Node(1), cluster.Node(2));
        string[] lost = [.. PartitionName.GroupsOf("p", 4).Except(one.Groups).Except(two.Groups)];
        await WriteAsync(cluster, lost);
        MemoryStorage backups = new();
        await RetryAsync(() => one.BackupAsync(backups));
        await LoseAsync(cluster, 3, 4);
        RecoveryRequest fill = Request(3, 4) with { Fill = lost, Backups = backups };

        // This happens when the first group is filled, and the second is being restored.
        Exception? rival = null;
        backups.Before = async (_, token) =>
        {
            if (one.FindGroup(lost[1]) is not null)
            {
                rival = await Record.ExceptionAsync(
                    () => two.Recovery.RecoverAsync(Request() with { Empty = [lost[1]] }, token));
                throw MemoryStorage.Outage;
            }
        };
        await Assert.ThrowsAsync<BackupException>(() => one.Recovery.RecoverAsync(fill, default));
        Assert.Contains("Node 1 is filling", rival?.Message, StringComparison.Ordinal);

        await RefusedAsync(two, Request() with { Empty = lost }, $"'{lost[0]}' cannot be filled");
        await one.Recovery.RecoverAsync(fill with { Backups = backups.Connect() }, default);
        Assert.Equal(lost, await Task.WhenAll(lost.Select(group => ReadAsync(two, group))));
    }

    [Fact]
    public async Task A_pinned_store_without_a_survivor_is_unavailable_until_it_is_emptied()
    {
        await using TestCluster cluster = await CatalogCluster.StartAsync(Member(1), Member(2));
        ReplicaHost one = cluster.Node(1);
        await WriteAsync(cluster, Store);
        await cluster.UntilRecordedAsync();
        await RetryAsync(() => one.ChangeMembershipAsync(Store, new() { Removed = [new(2)] }));
        await UntilAsync(() => one.Placement.View.Placement.Roster.Groups.Values.Any(group => group.IsPinned));
        ReplicaHost three = await AddAsync(cluster, one, 3);
        await LoseAsync(cluster, 1, 2);

        await three.Recovery.RecoverAsync(Request(1, 2), default);
        await Assert.ThrowsAsync<QuorumUnavailableException>(
            () => three.OpenStore(Store).GetStringAsync(KeyOf(Store), ReadConsistency.Eventual));
        await three.Recovery.RecoverAsync(Request() with { Empty = [Store] }, default);

        Assert.Null(await ReadAsync(three, Store));
        await PutAsync(three, Store, "new");
    }

    [Fact]
    public async Task A_request_that_does_not_fit_the_cluster_changes_nothing()
    {
        await using TestCluster cluster = await PlacedCluster.StartAsync(3);
        ReplicaHost one = await LoseAsync(cluster);

        await RefusedAsync(one, Request(1), "Node 1 is named as lost, but it responds");
        await RefusedAsync(one, Request(9), "Node 9 is not in the cluster");
        await RefusedAsync(one, Request(3) with { Consent = Guid.NewGuid() }, $"This is cluster {ClusterId}");
        await RefusedAsync(one, Request() with { Fill = ["a"] }, "--from");
        await LoseAsync(cluster, 2, 3);
        await RefusedAsync(one, Request(3), "no response from node 2");

        Assert.Equal(RecoveryProgress.None, one.Recovery.Progress);
    }

    [Fact]
    public async Task A_cluster_without_the_record_is_referred_to_the_offline_command()
    {
        await using TestCluster cluster = await PlacedCluster.StartAsync(1, options => options.RefusesRecord = true);

        await RefusedAsync(cluster.Node(1), Request(), "recover-quorum");
    }

    internal static RecoveryRequest Request(params int[] lost) =>
        new([.. lost.Select(id => new NodeId(id))], ClusterId);

    internal static async Task RefusedAsync(ReplicaHost via, RecoveryRequest request, string reason)
    {
        ClusterException error =
            await Assert.ThrowsAsync<ClusterException>(() => via.Recovery.RecoverAsync(request, default));
        Assert.Contains(reason, error.Message, StringComparison.Ordinal);
    }

    private static async Task<ReplicaHost> AddAsync(TestCluster cluster, ReplicaHost via, int node)
    {
        ReplicaHost added = await cluster.StartJoinerAsync(node);
        return await RetryAsync(async () =>
        {
            await via.Cluster.AddNodeAsync(Member(node));
            return added;
        });
    }

    // Returns the first survivor.
    internal static async Task<ReplicaHost> LoseAsync(TestCluster cluster, params int[] nodes)
    {
        await cluster.UntilRecordedAsync();
        Array.ForEach(nodes, node => cluster.Network.Isolate(new(node)));
        await Task.WhenAll(Array.ConvertAll(nodes, cluster.Node).Select(cluster.StopNodeAsync));
        cluster.Network.Heal();
        return cluster.Hosts.MinBy(host => host.NodeId)!;
    }

    // Writes each group's name into it, on all its data replicas.
    internal static async Task WriteAsync(TestCluster cluster, params string[] groups)
    {
        foreach (string group in groups)
        {
            await RetryAsync(() => cluster.HostsOf(group)[0].OpenStore(group).PutAsync(KeyOf(group), group));
            await UntilAsync(
                () => cluster.Node(1).Router.IsPlaced(group) || cluster.HostsOf(group).Length == cluster.Hosts.Count);
            await Task.WhenAll(cluster.HostsOf(group).Where(host => !host.FindGroup(group)!.Client.IsWitness)
                .Select(host => ReadAsync(host, group)));
        }
    }

    internal static Task<string?> ReadAsync(ReplicaHost host, string group) =>
        RetryAsync(() => host.OpenStore(group).GetStringAsync(KeyOf(group)));

    private static string KeyOf(string group) => Enumerable.Range(0, 100).Select(number => $"key{number}").First(
        key => !PartitionName.TryParse(group, out PartitionName name)
            || PartitionKey.PartitionOf(key, name.Count) == name.Index);

    private static int EpochOf(TestCluster cluster, string group) =>
        cluster.HostsOf(group).Max(host => host.FindGroup(group)!.Duties!.Machine.PublishedHead?.Epoch ?? 0);
}
