using Recipes;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Doctor;
using Replication.Grpc.Tests.Peers;
using Replication.Grpc.Tests.Scaling;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Storage.Identity;
using static Replication.Grpc.Doctor.FindingKind;

namespace Replication.Grpc.Tests.Doctor;

/// <summary>The remedy for an unplaced group of which a recovery found no complete replica.</summary>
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
        ClusterMember[] members = TestNode.Members(2);
        int started = 0;
        await using LoopbackCluster cluster = new(members)
        {
            Define = Define,

            // Node 2 sends nothing for the group, so node 1 never gets an entry of it.
            Decorate = transport => ++started == 1
                ? transport
                : new DamageFindingTests.Filter(transport, message => message.Group != LostId),
        };
        await cluster.StartAsync(1, 2);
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
        await using GrowingCluster cluster = await GrowingCluster.StartAsync(4, node => node.KeyValueStores.Add(Lost));
        await UntilAsync(() => cluster.Nodes[1].Placement.View.Placement.Roster.Find(LostId) is not null);
        await GrowingCluster.RepeatAsync(
            () => cluster.Client.ChangeMembershipAsync(Lost, new() { Removed = [new(3)] }));
        await UntilAsync(() => cluster.Nodes[1].Placement.View.Placement.Roster.Find(LostId)!.IsPinned);
        await cluster.AddAsync(4);
        using ReplicationClient client = Connect(cluster.Members[3]);

        Finding finding = await RecoverAsync(cluster.Nodes, client, survivor: 4, lost: [1, 2, 3]);

        await AssertEmptyingCuresAsync(client, finding);
    }

    private static ReplicationClient Connect(ClusterMember node) =>
        new(new() { Endpoints = { node.Address }, CallTimeout = LoopbackCluster.Patience });

    private static Task UntilAsync(Func<bool> condition) =>
        LoopbackCluster.UntilAsync(() => Task.FromResult(condition()));

    // Returns the doctor's finding about the group after the recovery.
    private static async Task<Finding> RecoverAsync(
        LoopbackCluster cluster, ReplicationClient client, int survivor, int[] lost)
    {
        ReplicaHost host = cluster[survivor];

        // The other store must survive, which takes more than its log's first entry.
        await UntilAsync(() => host.Status(LoopbackCluster.Store).AppliedId.Index.Value > 1
            && host.Placement.View is { Catalog.HasRecord: true } view
            && view.Placement.Roster.Find(LostId) is not null);
        await Task.WhenAll(lost.Select(node => cluster[node].DisposeAsync().AsTask()));

        RecoverResponse plan =
            await client.Recovery.RecoverAsync(new() { LostNodes = { lost }, AcceptDataLoss = ClusterId }, default);

        Assert.Equal([Lost], plan.Groups.Where(group => group.SourceNode == 0).Select(group => group.Name));
        Finding finding = (await client.ExpectAsync([NoLeader, NoFaultTolerance])).Only(NoLeader);
        Assert.Equal([Lost], finding.Groups);
        return finding;
    }

    private static async Task AssertEmptyingCuresAsync(ReplicationClient client, Finding finding)
    {
        Assert.Contains(
            $"--fill {Lost}' with a backup. Without one, use --empty", finding.Remedy, StringComparison.Ordinal);
        await client.Recovery.RecoverAsync(new() { Empty = { Lost }, AcceptDataLoss = ClusterId }, default);
        await client.ExpectAsync([NoFaultTolerance]);
    }
}
