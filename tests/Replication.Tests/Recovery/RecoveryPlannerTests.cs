using System.Collections.Immutable;
using MessagePack;
using Replication.Cluster.Levels;
using Replication.Cluster.Record;
using Replication.Cluster.Recovery;
using Replication.Groups.Recovering;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using Replication.Transport;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Recovery;

/// <summary>Nodes 1 and 2 survive, and nodes 3 to 5 are lost.</summary>
public sealed class RecoveryPlannerTests
{
    private const ReplicaTraits Sound = ReplicaTraits.Eligible | ReplicaTraits.Complete;
    private static readonly GroupRecord Group = new(new(7), "a", GroupKind.KeyValueStore);
    private static readonly Membership All = Voters(1, 2, 3, 4, 5);

    [Fact]
    public void A_joint_configuration_needs_both_majorities()
    {
        Membership settled = Voters(1, 2, 3);
        Membership joint = new(settled.Members, Voters(1, 3, 4).Members);

        Assert.Null(Plan(Replica(1, settled, Id(1, 9)), Replica(2, settled, Id(1, 9))));
        Assert.Equal(
            "(1 2:Learner)", $"{Plan(Replica(1, joint, Id(1, 9)), Replica(2, joint, Id(1, 9)))!.FirstMembers}");
    }

    [Fact]
    public void The_newest_log_wins_unless_it_lacks_what_another_survivor_has_applied()
    {
        ReplicaFacts newer = Replica(2, All, Id(1, 4), Id(3, 5));

        Assert.Equal(2, Plan(Replica(1, All, Id(1, 4), Id(2, 9)), newer)!.Source.Value);
        Assert.Equal(1, Plan(Replica(1, All, Id(2, 5)), newer)!.Source.Value);
    }

    [Fact]
    public void A_learner_can_be_the_source_but_an_incomplete_copy_cannot()
    {
        Membership members = new([.. Voters(3, 4, 5).Members, new(new(1), Role: MemberRole.Learner)]);
        ReplicaFacts learner = Replica(1, members, Id(1, 9)) with { Traits = ReplicaTraits.Complete };

        Assert.Equal("(1)", $"{Plan(learner)!.Target}");
        Assert.True(Plan(learner with { Traits = ReplicaTraits.None })!.Source.IsNone);
    }

    [Fact]
    public void A_group_whose_newest_replica_is_damaged_is_left_out_and_explained()
    {
        ReplicaFacts damaged = Replica(1, All, Id(1, 9)) with { Traits = Sound | ReplicaTraits.Damaged };
        Survivors survivors = Survey([damaged, Replica(2, All, Id(1, 5))]);

        RecoveryPlan plan = RecoveryPlanner.Plan(survivors, 1);

        Assert.Equal([false, true], plan.Groups.Select(group => group.Source.IsNone));
        Assert.Matches(
            "node 1 is damaged.*salvage.*older replica on node 2",
            Assert.Single(RecoveryPlanner.ExplainDamage(survivors, plan)));
    }

    [Theory]
    [InlineData((int)ReplicaTraits.UnableAlone, "commit rule")]
    public void A_group_that_could_not_continue_is_refused(int trait, string reason)
    {
        ReplicaFacts best = Replica(1, All, Id(1, 9)) with { Traits = Sound | (ReplicaTraits)trait };

        ClusterException error = Assert.Throws<ClusterException>(() => Plan(best, Replica(2, All, Id(1, 5))));

        Assert.Contains(reason, error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void The_catalog_regains_the_most_partitions_that_it_can_hold_from_the_survivors()
    {
        ReplicaFacts[] held =
        [
            .. from store in Enumerable.Range(0, 4)
               from name in PartitionName.GroupsOf($"s{store}", 1024).Skip(1)
               let record =
                   Group with { Id = GroupId.FromName(name), Name = name, IsFromCatalog = true, IsPlaced = true }
               select Replica(1, Voters(1, 3, 4), Id(1, 9)) with { Record = record },
        ];
        RecoveryPlan plan = RecoveryPlanner.Plan(Survey(held), 1);
        CatalogMachine catalog = NewCatalog();

        catalog.Apply(plan.Groups[0].Command.AsMemory(2));
        Assert.Empty(catalog.Placement.Groups.SelectMany(group => group.Nodes).Except(All.Members.Select(m => m.Id)));
        catalog.Apply(CatalogMachine.CommandOf([plan.ToRecord()]));

        Assert.Equal((4096, 4092), (catalog.State.Groups.Count, catalog.Placement.ReplicasOn(new(1))));
        Assert.Equal(4, catalog.Placement.Groups.Count(group => group.Nodes.Count == 0));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_late_founder_of_a_forgotten_group_starts_with_the_members_unless_the_log_has_them(bool hasFounders)
    {
        ReplicaFacts held = Replica(1, Voters(1, 2, 3), Id(0, 0)) with
        {
            Record = Group with { IsFromCatalog = true, IsPlaced = true },
            Traits = ReplicaTraits.Eligible | (hasFounders ? ReplicaTraits.HasFounders : ReplicaTraits.None),
        };
        CatalogMachine catalog = NewCatalog();

        catalog.Apply(RecoveryPlanner.Plan(Survey(held), 1).Groups[0].Command.AsMemory(2));

        Assert.Equal(
            hasFounders ? held.Members : Membership.None, catalog.State.Groups[Group.Name].Group.FoundersOn(new(2)));
    }

    [Fact]
    public void Packets_survive_a_round_trip_and_damaged_ones_are_rejected_cleanly()
    {
        Survivors survivors = Survey(Replica(1, All, Id(1, 4), Id(3, 5)));
        RecoveryPlan plan = RecoveryPlanner.Plan(survivors, 1);
        RecoveryPacket[] packets =
        [
            new LifeProbe(5, IsReply: true),
            new StageRequest(5, 2, RecoveryStage.Prepare, 1, plan.Lost, 1) { Held = [Group.Id], Plan = plan },
            new StageReply(5,
                2, StageOutcome.Done, "a", survivors.Nodes[new(1)] with { Progress = new(1, 5, 0, plan.Lost, plan) }),
        ];
        Random random = new(1);
        foreach (byte[] bytes in packets.Select(RecoveryCodec.Write))
        {
            Assert.Equal(bytes, RecoveryCodec.Write(RecoveryCodec.Read(bytes)));
            for (int round = 0; round < 1000; round++)
            {
                byte[] damaged = [.. bytes];
                damaged[random.Next(damaged.Length)] = (byte)random.Next(256);
                Exception? error = Record.Exception(() => RecoveryCodec.Read(damaged));
                Assert.True(
                    error is null or MessagePackSerializationException or NewerFormatException, $"{round}: {error}");
            }
        }
    }

    [Fact]
    public void The_handshake_refuses_a_lost_node()
    {
        using DataDirectory own = Open(1), lost = Open(2);
        own.Refuse([new(2)]);

        string? refusal = new PeerHandshake(own).Judge(new PeerHandshake(lost).Hello, default, default, out _);

        Assert.Contains("declared lost", refusal, StringComparison.Ordinal);

        static DataDirectory Open(int node)
        {
            InMemoryFileSystem disk = new();
            DataDirectory.Initialize(disk, ClusterId, new(node), [Member(1), Member(2)], Guid.NewGuid());
            return DataDirectory.Open(disk, ClusterId, new(node));
        }
    }

    private static LogId Id(long term, long index) => new(new(term), new(index));

    private static Membership Voters(params int[] nodes) => new(nodes.Select(node => new RaftMember(new(node))));

    private static ReplicaFacts Replica(int node, Membership members, LogId committed, params LogId[] tail) =>
        new(new(node), Group, new(5), committed, tail, default, members, Sound);

    private static GroupPlan? Plan(params ReplicaFacts[] replicas) =>
        RecoveryPlanner.Plan(Survey(replicas), 1).Groups.SingleOrDefault(group => group.Id == Group.Id);

    private static CatalogMachine NewCatalog()
    {
        CatalogMachine catalog = new();
        catalog.Execute(CatalogChange.OfLevel(ClusterLevel.Record, All));
        return catalog;
    }

    private static Survivors Survey(params ReplicaFacts[] replicas)
    {
        CatalogMachine catalog = NewCatalog();
        return new(
            catalog.State, Enumerable.Range(1, 2).ToImmutableSortedDictionary(node => new NodeId(node), InventoryOf),
            [new(3), new(4), new(5)]);

        NodeInventory InventoryOf(int node) => new(
            RecoveryProgress.None,
            [
                Replica(node, All, Id(1, 2)) with { Record = GroupRecord.OfCatalog(new(1), All) },
                .. replicas.Where(each => each.Node.Value == node),
            ],
            [], [], 1, [], catalog.Placement);
    }
}
