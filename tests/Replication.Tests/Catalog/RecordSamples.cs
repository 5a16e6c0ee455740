using Replication.Cluster.Levels;
using Replication.Cluster.Nodes;
using Replication.Cluster.Placement;
using Replication.Cluster.Record;
using Replication.Cluster.Recovery;
using Replication.Groups.Recovering;
using Replication.Primitives;
using Replication.Raft;
using Replication.Storage.Identity;

namespace Replication.Tests.Catalog;

/// <summary>A value of every message, command and state that the record and its recovery add.</summary>
internal static class RecordSamples
{
    private static readonly LogId At = new(new(2), new(9));
    private static readonly Membership Nodes = new([Node(1), Node(2), Node(3) with { Role = MemberRole.Witness }]);
    private static readonly Membership Two = new([Node(1), Node(2)]);
    private static readonly GroupRecord Store = new(new(8), "a", GroupKind.KeyValueStore) { IsSeeded = true };
    private static readonly GroupRecord Machine = new(new(9), "m", GroupKind.StateMachine);
    private static readonly GroupRecord Copy = new(new(12), "c", GroupKind.KeyValueStore) { Origin = new("a", 3, -5) };

    private static readonly CatalogChange[] Changes =
    [
        new(Machine, 1) { Source = GroupSource.Declared },
        CatalogChange.OfLevel(ClusterLevel.Record, Nodes) with { Pinned = [Machine.Id] },
        new(Store, 1) { Source = GroupSource.Declared, Seed = Nodes },
        new(new(new(10), "own", GroupKind.ReplicatedLog), 1) { Source = GroupSource.PerNode },
        ReplicaUpdate.Of(Store, 2, Two),
    ];

    private static readonly NodeRecord Joining =
        new(Node(4), NodeState.Joining) { Replaces = new(2), IsChosen = true };

    private static readonly ReportMembers Report = new(Machine.Id, 0, At, Two) { Next = Nodes, Dormant = [Store.Id] };
    private static readonly NodeReservation Reservation = new(new(5), new Guid([.. new byte[15], 7]), new(3));

    private static readonly RecoveryPlan Plan = new(1, [new(3)], [new(1), new(2)],
    [
        new(Store.Id, Store.Name, 2) { Source = new(1), Kept = At, Committed = At, Target = Two, Command = [7] },
    ]);

    public static RecoveryProgress Progress { get; } = new(1, 5, 0, Plan.Lost, Plan);

    private static FinalRecovery Held => new(2, [new(3), new(4)], Cuts: null);

    public static SavedRecord Saved { get; } = Save();

    /// <summary>Gets the bytes of each value, and what reads such bytes and writes them again.</summary>
    public static IReadOnlyDictionary<string, (byte[] Bytes, Func<byte[], byte[]> Rewrite)> All { get; } =
        new SortedDictionary<string, (byte[], Func<byte[], byte[]>)>(StringComparer.Ordinal)
        {
            ["record-report"] = Of(new RecordReport(
                GateStage.Reporting, true, [new(1), new(2)],
                [
                    new(Store, GroupSource.Declared, false, true) { Excluded = [new(2)] },
                    new(Machine, GroupSource.PerNode, true, false),
                ],
                [Machine.Id])),
            ["dormant-report"] = Of(new StoreReport(5, false, [ReplicaReport.OfDormant(Machine.Id)])),
            ["catalog-sync"] = Of(new CatalogSync(GroupRecord.OfCatalog(new(7), Nodes), 5, 0, Changes)),
            ["catalog-deletions"] = Of(new CatalogSync(GroupRecord.OfCatalog(new(7), Nodes), 3, 0,
            [
                new(new(new(8), "a", Kind: null) { Epoch = 2 }, 1) { History = new([5, 6], [new(0, 0), new(9, 1)]) },
                .. GroupRename.Of([new(Store, 1)], KeptName.Of("a", Store.Id), new("a", 1000, 2000, 3, 2)),
                .. GroupRename.Of([new(Store with { Name = KeptName.Of("a", Store.Id) }, 1)], "b", kept: null),
            ])),
            ["restored-copy"] = Of(new StageReply(5, 2, StageOutcome.Done, "a", new(
                Progress, [new(new(1), Copy, new(3), At, [At], default, Two, ReplicaTraits.Eligible)], [], [], 4,
                [new(Copy, 1)], Saved.Placement))),
            ["catalog-state"] = (CatalogMachine.SnapshotOf(Changes, Saved.Placement), RewriteState),
            ["node-report"] = Of(new NodeReport(5, true, false, 2, [new(1)], [], [Store.Id])
            {
                Space = new(-100, [new(Store.Id, 300)], [new(Store.Id, 200, 50)]),
            }),
            ["placement-commands"] = Of(new CommandBatch(
            [
                new ChangeNodes(1, [Joining], new(2)), Report, new Unpin(Machine.Id), new RecoverRoster(Node(1), 2),
                new SpreadLeaders(new(1)), new ChooseLeader(Store.Id, new(2)), Reservation,
                new RecordRecovery(1, [new(3)], [Machine.Id], [new(Store.Id, new(1), 2, At)]),
                new AdoptKnownState(1, Saved.Placement),
            ])),
            ["placement-state"] = (
                PlacementCodec.WriteState(Saved.Placement),
                bytes => PlacementCodec.WriteState(PlacementCodec.ReadState(bytes))),
            ["life-probe"] = Of(new LifeProbe(5, IsReply: true)),
            ["stage-request"] =
                Of(new StageRequest(5, 2, RecoveryStage.Prepare, 1, Plan.Lost, 4) { Held = [Store.Id], Plan = Plan }),
            ["stage-reply"] = Of(new StageReply(5, 2, StageOutcome.Done, "a", new(
                Progress, [new(new(1), Store, new(3), At, [At], default, Two, ReplicaTraits.Eligible)], [new(11)],
                [Machine.Id], 4, Changes, Saved.Placement))),
            ["lost-nodes"] = (
                RecoveryCodec.WriteFile(1, Progress),
                bytes => RecoveryCodec.WriteFile(1, RecoveryCodec.ReadFile(bytes).Progress)),
            ["cancel-request"] = Of(new StageRequest(5, 3, RecoveryStage.Lift, 2, Plan.Lost, 4)),
            ["loss-notice"] = Of(new LossNotice(Reservation.Directory, FinalRecovery.Of(Plan), [Store.Id, Machine.Id])),
            ["recovery-cuts"] = (
                RecoveryCodec.WriteCutsFile([FinalRecovery.Of(Plan), Held]),
                bytes => RecoveryCodec.WriteCutsFile(RecoveryCodec.ReadCutsFile(bytes))),
            ["declared-lost"] = (
                new DeclaredLoss(new(1, new(2), [new(1), new(2)], ["a", "m"]), [new(7)]).Encode(incarnation: 3),
                RewriteLoss),
        };

    private static RaftMember Node(int id) => new(new(id), Region: "eu") { Address = $"http://node{id}" };

    // The roster is written out, so that the bytes do not depend on the rules that change it.
    private static SavedRecord Save()
    {
        Roster roster = Roster.Of(Nodes).Add(new(Machine.Id, Machine.Name, IsPinned: true)
        {
            Members = Two,
            Next = Nodes,
            Generation = 2,
            ReportedAt = At,
            Evicted = [new(3)],
        });
        PlacementState placement = PlacementState.Empty.Add(new(Store.Id, Store.Name, 2, [new(1), new(2)])) with
        {
            Version = 6,
            Level = ClusterLevel.Record,
            LastRecovery = 1,
            Roster = roster with
            {
                Nodes = roster.Nodes.Add(Joining.Id, Joining),
                Edited = [new(2)],
                Leaders = roster.Leaders.Add(Store.Id.Value, new(2)),
                Reserved = roster.Reserved.Add(Reservation.Id, Reservation),
            },
        };
        return new(CatalogState.Empty.WithPage(0, Changes), placement);
    }

    private static byte[] RewriteLoss(byte[] bytes)
    {
        (int incarnation, DeclaredLoss loss) = DeclaredLoss.Decode(bytes);
        return loss.Encode(incarnation);
    }

    private static byte[] RewriteState(byte[] bytes)
    {
        CatalogMachine machine = new();
        machine.RestoreSnapshot(new MemoryStream(bytes));
        return CatalogMachine.SnapshotOf(machine.State.Changes, machine.Placement);
    }

    private static (byte[], Func<byte[], byte[]>) Of(CatalogPacket packet) =>
        (CatalogCodec.WritePacket(packet), bytes => CatalogCodec.WritePacket(CatalogCodec.ReadPacket(bytes)));

    private static (byte[], Func<byte[], byte[]>) Of(PlacementPacket packet) =>
        (PlacementPacketCodec.Write(packet), bytes => PlacementPacketCodec.Write(PlacementPacketCodec.Read(bytes)));

    private static (byte[], Func<byte[], byte[]>) Of(RecoveryPacket packet) =>
        (RecoveryCodec.Write(packet), bytes => RecoveryCodec.Write(RecoveryCodec.Read(bytes)));
}
