using Recipes;
using Replication.Groups.Shell;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Doctor;
using Replication.Grpc.Surveys;
using Replication.Grpc.Tests.Peers;
using Replication.Grpc.Tests.Scaling;
using Replication.Grpc.Tests.Stores;
using Replication.Hosting;
using Replication.Storage.Identity;
using Replication.Transport;
using static Replication.Grpc.Doctor.FindingKind;

namespace Replication.Grpc.Tests.Doctor;

/// <summary>The remedy for an unplaced group of which a recovery found no complete replica.</summary>
[Trait("Size", "Large")]
public sealed class LostGroupFindingTests
{
    private const string Lost = "lost";
    private static readonly GroupId LostId = GroupId.FromName(Lost);
    private static readonly string ClusterId = MemoryJudge.Cluster.ToString();

    [Theory]
    [InlineData(GroupKind.KeyValueStore)]
    [InlineData(GroupKind.StateMachine)]
    public async Task A_group_whose_log_never_reached_the_survivor_must_be_replaced(GroupKind kind)
    {
        ClusterMember[] members = TestCluster.OnLoopback(2);
        await using TestCluster cluster = await StartWithoutLogOnFirstNodeAsync(members, Define);
        using ReplicationClient client = Connect(members[0]);

        Finding finding = await RecoverAsync(cluster, client, survivor: 1, lost: [2]);

        if (kind == GroupKind.StateMachine)
        {
            Assert.Contains("a new name", finding.Remedy, StringComparison.Ordinal);
        }
        else
        {
            await AssertEmptyingCuresAsync(client, finding);
        }

        void Define(ReplicaHostDefinition node)
        {
            if (kind == GroupKind.StateMachine)
            {
                node.StateMachines.Add(Lost, new Counter());
            }
            else
            {
                node.KeyValueStores.Add(Lost);
            }
        }
    }

    [Fact]
    public async Task A_store_that_was_pinned_to_the_lost_nodes_must_be_replaced()
    {
        await using TestCluster cluster = await Growth.StartAsync(4, node => node.KeyValueStores.Add(Lost));
        await UntilAsync(() => cluster[1].Placement.View.Placement.Roster.Find(LostId) is not null);
        await Growth.RepeatAsync(
            () => cluster.Client.ChangeMembershipAsync(Lost, new() { Removed = [new(3)] }));
        await UntilAsync(() => cluster[1].Placement.View.Placement.Roster.Find(LostId)!.IsPinned);
        await cluster.AddAsync(4);
        using ReplicationClient client = Connect(cluster.Members[3]);

        Finding finding = await RecoverAsync(cluster, client, survivor: 4, lost: [1, 2, 3]);

        await AssertEmptyingCuresAsync(client, finding);
    }

    [Fact]
    public async Task A_store_without_a_log_is_still_lost_after_an_offline_recovery()
    {
        ClusterMember[] members = TestCluster.OnLoopback(2);
        await using TestCluster cluster =
            await StartWithoutLogOnFirstNodeAsync(members, node => node.KeyValueStores.Add(Lost));
        using ReplicationClient client = Connect(members[0]);
        await RecoverAsync(cluster, client, survivor: 1, lost: [2]);

        await RecoverOfflineAsync(cluster, 1);

        await AssertEmptyingCuresAsync(client, await ExpectOnlyLostAsync(client));
    }

    [Fact]
    public async Task A_store_whose_last_replica_is_damaged_must_be_salvaged()
    {
        ClusterMember[] members = TestCluster.OnLoopback(2);
        await using TestCluster cluster = WithoutRepair(members);
        using ReplicationClient client = Connect(members[0]);

        Finding finding = await RecoverWithDamageAsync(cluster, client, older: [], lost: [2]);

        Assert.Equal("To keep what is intact, stop node 1 and run 'replication salvage'.", finding.Remedy);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_store_whose_newest_replica_is_damaged_can_continue_from_an_older_one(bool isOffline)
    {
        ClusterMember[] members = TestCluster.OnLoopback(4);
        await using TestCluster cluster = WithoutRepair(members);
        using ReplicationClient client = Connect(members[1]);

        Finding finding = await RecoverWithDamageAsync(cluster, client, older: [2], lost: [3, 4]);

        Assert.Contains("Working voters: 0 of 4", finding.Evidence, StringComparison.Ordinal);
        Assert.EndsWith("run 'replication recover --lost-nodes 1'.", finding.Remedy, StringComparison.Ordinal);
        await cluster[1].DisposeAsync();
        await (isOffline
            ? RecoverOfflineAsync(cluster, 2)
            : client.Recovery.RecoverAsync(new() { LostNodes = { 1 }, AcceptDataLoss = ClusterId }, default));
        await client.ExpectAsync([NoFaultTolerance]);
        Assert.Empty(RecordReporter.Describe(cluster[2], _ => true).LostGroups);
    }

    // As after a compaction, a damaged replica cannot pass on the entries that its peers lack.
    private static TestCluster WithoutRepair(ClusterMember[] members) => new(members)
    {
        Define = node => node.KeyValueStores.Add(Lost),
        WrapTransport = transport => new DamageFindingTests.Filter(transport, message => message is not RepairEntries),
    };

    private static async Task RecoverOfflineAsync(TestCluster cluster, int survivor)
    {
        await cluster[survivor].DisposeAsync();
        QuorumRecovery.Execute(cluster.Disks[survivor], cluster.Id, "test");
        await cluster.StartNodesAsync(survivor);
    }

    // Node 1 has the last write and loses its table. Returns the doctor's finding after the recovery.
    private static async Task<Finding> RecoverWithDamageAsync(
        TestCluster cluster, ReplicationClient client, int[] older, int[] lost)
    {
        await cluster.StartNodesAsync([1, .. older, .. lost]);
        await Task.WhenAll(older.Append(1).Select(node => UntilOtherStoreSurvivesAsync(cluster[node])));
        await UntilAsync(() => older.All(node => cluster[node].Status(Lost).AppliedId.Index.Value > 1));
        await Task.WhenAll(older.Select(node => cluster[node].DisposeAsync().AsTask()));
        await cluster[1].KeyValueStore(Lost).FillAsync("last", 100 << 10);
        await Growth.RepeatAsync(() => cluster[1].ReadBarrierAsync(Lost));
        LogIndex written = cluster[1].Status(Lost).AppliedId.Index;
        await UntilAsync(() =>
        {
            ((HostedGroupClient)cluster[1].FindGroup(Lost)!.Client).RequestCheckpoint();
            return cluster[1].Status(Lost).CheckpointId.Index >= written;
        });
        await cluster.DisposeAsync();
        string folder = DirectoryLayout.StateOf(LostId);
        foreach (string name in cluster.Disks[1].List(folder).Where(name => Path.GetExtension(name) == ".table"))
        {
            cluster.Disks[1].Delete($"{folder}/{name}");
        }

        await cluster.StartNodesAsync([1, .. older]);
        await UntilAsync(() => cluster[1].Status(Lost).Damage is not null);

        await client.Recovery.RecoverAsync(new() { LostNodes = { lost }, AcceptDataLoss = ClusterId }, default);
        return await ExpectOnlyLostAsync(client, older is [] ? [DamagedData] : [DamagedData, LaggingReplica]);
    }

    // Node 2 sends nothing for the group, so node 1 never gets an entry of it.
    private static async Task<TestCluster> StartWithoutLogOnFirstNodeAsync(
        ClusterMember[] members, Action<ReplicaHostDefinition> define)
    {
        int started = 0;
        TestCluster cluster = new(members)
        {
            Define = define,
            WrapTransport = transport => ++started == 2
                ? new DamageFindingTests.Filter(transport, message => message.Group != LostId)
                : transport,
        };
        await cluster.StartNodesAsync(1, 2);
        return cluster;
    }

    private static ReplicationClient Connect(ClusterMember node) =>
        new(new() { Endpoints = { node.Address }, CallTimeout = Wait.Patience });

    // To survive, a replica needs more than its log's first entry.
    private static Task UntilOtherStoreSurvivesAsync(ReplicaHost host) => UntilAsync(() =>
        host.Status("kv").AppliedId.Index.Value > 1
        && host.Placement.View is { Catalog.HasRecord: true } view && view.Placement.Roster.Find(LostId) is not null);

    // Returns the doctor's finding about the group after the recovery.
    private static async Task<Finding> RecoverAsync(
        TestCluster cluster, ReplicationClient client, int survivor, int[] lost)
    {
        await UntilOtherStoreSurvivesAsync(cluster[survivor]);
        await Task.WhenAll(lost.Select(node => cluster[node].DisposeAsync().AsTask()));

        RecoverResponse plan =
            await client.Recovery.RecoverAsync(new() { LostNodes = { lost }, AcceptDataLoss = ClusterId }, default);

        Assert.Equal([Lost], plan.Groups.Where(group => group.SourceNode == 0).Select(group => group.Name));
        return await ExpectOnlyLostAsync(client);
    }

    // After a restart, the other groups are briefly without a leader too.
    private static async Task<Finding> ExpectOnlyLostAsync(ReplicationClient client, params FindingKind[] others)
    {
        Diagnosis diagnosis = await client.ExpectAsync(
            [NoLeader, NoFaultTolerance, .. others],
            found => found.Findings.Where(each => each.Kind == NoLeader).ToArray() is [{ Groups: [Lost] }]);
        return diagnosis.Only(NoLeader);
    }

    private static async Task AssertEmptyingCuresAsync(ReplicationClient client, Finding finding)
    {
        Assert.Contains(
            $"--fill {Lost}' with a backup. Without one, use --empty", finding.Remedy, StringComparison.Ordinal);
        await client.Recovery.RecoverAsync(new() { Empty = { Lost }, AcceptDataLoss = ClusterId }, default);
        await client.ExpectAsync([NoFaultTolerance]);
    }
}
