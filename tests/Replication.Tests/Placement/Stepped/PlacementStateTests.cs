using MessagePack;
using Replication.Cluster.Placement;
using Replication.Cluster.Placement.Planning;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Tests.Placement.Stepped;

public sealed class PlacementStateTests
{
    private static readonly GroupId Group = new(-7);
    private static readonly NodeId[] Nodes = [new(1), new(2), new(3)];
    private static readonly StartMoves Start = new(0, [new(new(Group, new(3), new(4), MoveCause.Drain), 1)]);

    private static readonly PlacementState Created =
        PlacementState.Empty.Add(new(Group, "a#0/1", 3, Nodes)).Add(new(new(8), "b", 5, Nodes));

    private static readonly PlacementCommand[] Commands =
    [
        Start, new SetDraining(new(3), true), new RequestRebalance(), new ConfirmJoin(Group, 2),
        new ClaimMove(Group, 2, new(9)), new CancelMove(Group, 2), new StartRepair(new(8), 1, new(6)),
        new FinishMove(Group, 2, [new(1), new(2), new(4)], new(new(9), new(300))), new EndSpread("b", 5),
        new EndRebalance(3), new CancelRebalance(), new RecoverPlacement(new(1), [new(Group, new(77))]),
    ];

    [Fact]
    public void A_start_is_void_after_another_decision_and_never_targets_a_draining_node()
    {
        Assert.Single(Created.Apply(Start).Moving);
        Assert.Empty(Created.Apply(new CancelRebalance()).Apply(Start).Moving);
        Assert.Empty(Created.Apply(new SetDraining(new(4), true)).Apply(Start with { Decisions = 1 }).Moving);
    }

    [Fact]
    public void A_drain_outlasts_a_cancelled_rebalance_and_ends_with_its_mark()
    {
        PlacementState state = Created.Apply(Start).Apply(new SetDraining(new(3), true)).Apply(new CancelRebalance());

        Assert.Single(state.Moving);
        Assert.Empty(state.Apply(new SetDraining(new(3), false)).Moving);
    }

    [Fact]
    public void A_recovery_leaves_the_kept_groups_on_one_node_and_the_others_on_none()
    {
        PlacementState state = Created.Apply(Start).Apply(new RecoverPlacement(new(2), [new(Group, new(77))]));

        Assert.Equal([new NodeId(2)], state.Find(Group)!.Holders);
        Assert.True(state.Find(Group)!.Generation > int.MaxValue);
        Assert.Equal(77, state.Find(Group)!.SettledAt.Index.Value);
        Assert.Empty(state.Find(new(8))!.Holders);
    }

    [Fact]
    public void Every_command_has_the_same_effect_after_it_and_the_state_were_stored()
    {
        PlacementState state = Created;
        PlacementState stored = Created;
        foreach (PlacementCommand command in Commands)
        {
            Assert.NotSame(state, state.Apply(command));
            state = state.Apply(command);
            stored = stored.Apply(PlacementCodec.ReadCommands(PlacementCodec.WriteCommands([command]))[0]);
            stored = PlacementCodec.ReadState(PlacementCodec.WriteState(stored));
            Assert.Equivalent(state, stored, strict: true);
        }
    }

    [Fact]
    public void The_format_is_the_one_that_was_committed() => GoldenFile.AssertEqual(
        "Placement/Stepped",
        "placement-packets.golden.txt",
        Packets().Select(PlacementPacketCodec.Write).Select(bytes => Convert.ToHexStringLower(bytes)));

    [Fact]
    public void Damaged_bytes_are_refused_or_give_a_value_that_can_be_applied_and_stored()
    {
        Random random = new(70);
        foreach (byte[] whole in Packets().Select(PlacementPacketCodec.Write))
        {
            Assert.Equal(whole, PlacementPacketCodec.Write(PlacementPacketCodec.Read(whole)));
            Assert.Null(TryRead([.. whole, 0]));
            Assert.All(Enumerable.Range(0, whole.Length), length => Assert.Null(TryRead(whole[..length])));
            for (int round = 0; round < 10 * whole.Length; round++)
            {
                byte[] bytes = [.. whole];
                bytes[random.Next(bytes.Length)] = (byte)random.Next(256);
                PlacementPacket? packet = TryRead(bytes);
                PlacementState state = ((packet as CommandBatch)?.Commands ?? Commands)
                    .Aggregate((packet as StateCopy)?.State ?? Created, (before, command) => before.Apply(command));
                Assert.Equal(state.Version, PlacementCodec.ReadState(PlacementCodec.WriteState(state)).Version);
            }
        }
    }

    private static PlacementPacket[] Packets() =>
    [
        new NodeReport(5, true, false, 2, Nodes, [new(Group, 2, MovePhase.Copying, "Wait.")], [Group]),
        new CommandBatch(Commands),
        new StateRequest(),
        new StateCopy(
            Commands[..8].Aggregate(Created, (state, command) => state.Apply(command)),
            new Membership([new RaftMember(new(1))]), new(4)),
        new ReplicaProbe(Group, 2, new(9), 3, IsReply: true),
        new LeaderOrder(Group, new(2)),
    ];

    private static PlacementPacket? TryRead(byte[] bytes)
    {
        try
        {
            return PlacementPacketCodec.Read(bytes);
        }
        catch (Exception e) when (e is MessagePackSerializationException or NewerFormatException)
        {
            return null;
        }
    }
}
