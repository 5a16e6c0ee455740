using MessagePack;
using Replication.Cluster.Placement;
using Replication.Cluster.Record;
using Replication.Primitives;
using Replication.Raft;
using Replication.Storage.Identity;

namespace Replication.Tests.Catalog;

[Trait("Size", "Large")]
public sealed class CatalogStateTests
{
    private static readonly Membership Members = new([new(new(1)), new(new(2), Role: MemberRole.Learner)]);
    private static readonly GroupRecord Own = GroupRecord.OfCatalog(new(7), Members);

    private static readonly CatalogPacket[] Packets =
    [
        new CatalogSync(Own, 5, 3, [Creation(8, "a"), new(new(new(8), "a", null), 2)]),
        new FoundingRequest(9, 10, Own),
        new FoundingReply(9, new(11, 10, Own), null, [1, 2]),
        new StoreQuery(9, "a"),
        new StoreReport(9, false, [new(new(8), 2, true, 3)]),
        new CatalogSync(Own, 5, 3, Partitions(8, "a", 1)),
        new StoreQuery(9, "a") { AsksDeclared = true },
        new StoreReport(9, false, []) { IsDeclared = true },
    ];

    [Fact]
    public void Packets_keep_their_bytes()
    {
        string[] golden = File.ReadAllLines(Path.Combine(AppContext.BaseDirectory, "Catalog", "packets.golden.txt"));

        Assert.Equal(golden, Packets.Select(packet => Convert.ToHexString(CatalogCodec.WritePacket(packet))));
        CatalogPacket[] read = [.. golden.Select(line => CatalogCodec.ReadPacket(Convert.FromHexString(line)))];
        Assert.Equivalent(Packets, read);
    }

    [Fact]
    public void Damaged_packets_are_read_or_refused_with_a_format_error()
    {
        Random random = new(1);
        for (int i = 0; i < 3000; i++)
        {
            byte[] bytes = CatalogCodec.WritePacket(Packets[i % Packets.Length]);
            int at = random.Next(bytes.Length);
            bytes[at] = (byte)random.Next(256);
            bool isCut = random.Next(4) == 0;

            Exception? error = Record.Exception(() => CatalogCodec.ReadPacket(isCut ? bytes[..at] : bytes));

            Assert.True(
                error is MessagePackSerializationException or NewerFormatException || (error is null && !isCut),
                $"{Convert.ToHexString(bytes)}: {error}");
        }
    }

    [Fact]
    public void Creations_past_a_limit_are_refused_and_deletions_are_not()
    {
        CatalogMachine machine = new();
        int id = 0;
        while (id < CatalogState.MaxGroups)
        {
            Assert.Equal(CatalogVerdict.Accepted, machine.Execute(Creation(++id, $"s{id}")));
        }

        Assert.Equal(CatalogVerdict.TooManyGroups, machine.Execute(Creation(-1, "more")));
        while (id <= CatalogState.MaxCreations)
        {
            Assert.Equal(CatalogVerdict.Accepted, machine.Execute(new(new(new(id), $"s{id}", null), 1)));
            CatalogVerdict expected =
                id < CatalogState.MaxCreations ? CatalogVerdict.Accepted : CatalogVerdict.TooManyCreations;
            Assert.Equal(expected, machine.Execute(Creation(++id, $"s{id}")));
        }
    }

    [Theory]
    [InlineData(0, true)]
    [InlineData(1, false)]
    [InlineData(2, true)]
    public void The_founders_of_a_group_are_void_only_after_a_recovery(int createdIn, bool areKept)
    {
        CatalogState state = CatalogState.Empty.With(Creation(1, "a") with { Incarnation = createdIn });

        CatalogPlan plan = CatalogPlan.Of(state, [], _ => false, incarnation: 2);

        Assert.Equal(areKept ? Members : null, Assert.Single(plan.Create).Founders);
    }

    [Fact]
    public void Partitions_are_created_together_or_not_at_all()
    {
        CatalogMachine machine = new();
        machine.Execute(Creation(1, "plain"));
        for (int store = 1; store <= 3; store++)
        {
            Assert.Equal(CatalogVerdict.Accepted, machine.ExecuteAll(Partitions(store * 2000, $"s{store}", 1024)));
        }

        Assert.Equal(CatalogVerdict.TooManyGroups, machine.ExecuteAll(Partitions(10, "more", 1024)));
        Assert.Equal(CatalogVerdict.Obsolete, machine.ExecuteAll(Partitions(10, "s1", 2)));
        Assert.Equal(CatalogVerdict.Obsolete, machine.ExecuteAll(Partitions(10, "plain", 2)));
        Assert.Equal(CatalogVerdict.Obsolete, machine.Execute(Creation(10, "s1")));
        machine.Apply(CatalogMachine.CommandOf([new SetDraining(new(1), true)]));
        Assert.Equal(CatalogVerdict.Obsolete, machine.ExecuteAll(Partitions(10, "late", 2)));

        Assert.Equal((3073, 3072), (machine.State.Groups.Count, machine.Placement.Count));
        Assert.Equal(1025, machine.State.PageAt(0, 16).Count);
    }

    private static CatalogChange[] Partitions(long firstId, string store, int count) =>
    [
        .. PartitionName.GroupsOf(store, count).Select((name, index) =>
            new CatalogChange(Creation(firstId + index, name).Group with { IsPlaced = true }, 1) { Replicas = 2 }),
    ];

    private static CatalogChange Creation(long id, string name) =>
        new(new(new(id), name, GroupKind.KeyValueStore) { Founders = Members, IsFromCatalog = true }, 1);
}
