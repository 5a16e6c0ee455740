using Replication.Cluster.Levels;
using Replication.Cluster.Nodes;
using Replication.Cluster.Placement;
using Replication.Cluster.Placement.Planning;
using Replication.Cluster.Record;
using Replication.Cluster.Recovery;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using Replication.Testing.Checkers;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Faults;
using Replication.Testing.Simulation.Randomness;
using Replication.Testing.Simulation.Subjects;

namespace Replication.Simulation.Recovering;

/// <summary>Loses nodes while replicas move and lag, and recovers while survivors crash or are lost too.</summary>
internal sealed class LostNodesRun(RecoveryWorld world)
{
    public const string Pinned = "pinned";
    private const int MaxCommands = 20;

    private RecoveryProcess? _via;

    private RandomStream Random => world.Random;

    private IEnumerable<RaftMember> DataNodes => world.Members.Members.Where(node => node.HoldsData);

    private NodeId[] Lost => [.. world.Nodes.Where(node => node.IsLost).Select(node => node.Id)];

    public static SimulationConfig Draw(ulong seed)
    {
        RandomStream random = new(seed, RandomPurpose.Placement, 60);
        return new SimulationConfig
        {
            Seed = seed,
            Subject = SubjectKind.Recovery,
            Faults = FaultClasses.None,
            Nodes = 4 + random.Below(4),
            Witnesses = random.Chance(0.3) ? 1 : 0,
            SelfHealing = random.Chance(0.3) ? SelfHealingMode.On : SelfHealingMode.Off,
            HeartbeatMilliseconds = 160,
            ElectionTimeoutMinMilliseconds = 400,
            ElectionTimeoutMaxMilliseconds = 800,
            LeaseMilliseconds = random.Chance(0.2) ? 200 : 0,
            CheckpointLogBytes = random.LogBetween(512, 16 << 10),
            TrailingEntries = random.LogBetween(1, 16),
            AppendEntriesMax = (int)random.LogBetween(2, 64),
        };
    }

    public static SimulationResult Execute(SimulationCase run, Action<string>? trace)
    {
        RecoveryWorld world = new(run.Config, trace);
        try
        {
            new LostNodesRun(world).Play();
        }
        catch (Exception error)
        {
            world.Violate("unexpected-error", error.ToString(), error);
        }

        long[] effects = new long[Enum.GetValues<FaultKind>().Length];
        effects[(int)FaultKind.PowerLoss] = world.Nodes.Sum(node => node.Crashes);
        effects[(int)FaultKind.Wipe] = world.Nodes.Count(node => node.IsLost);
        string summary = $"{world.Oracle.RecoveredGroups} groups were recovered, with {world.Oracle.Writes} writes. "
            + $"Cancels: {world.Returns.Cancels}. Stopped nodes: {world.Returns.Stops}.";
        return new SimulationResult
        {
            Case = run,
            Violation = world.Violation,
            Verdict = world.Violation is { } violation ? Verdict.Invalid(violation.ToString())
                : world.Oracle is { RecoveredGroups: > 0, Writes: > 0 } ? Verdict.Valid(summary)
                : Verdict.Unknown(summary),
            Hash = world.Hash,
            Events = world.Messages,
            Nanoseconds = world.Now.Nanoseconds,
            Probes = new(),
            Effects = effects,
            Elections = 0,
            Operations = [],
            Waiting = [],
        };
    }

    private void Play()
    {
        Found();
        if (Random.Chance(0.3))
        {
            TryToChangeNothing("responding-node", [world.Pick(world.Nodes).Id], acceptsLoss: true);
        }

        LoseNodes();
        if (Random.Chance(0.3))
        {
            TryToChangeNothing("consent", Lost, acceptsLoss: false);
        }
        else if (Random.Chance(0.2) && world.Config.SelfHealing == SelfHealingMode.Off)
        {
            TryToChangeNothing("silent-node", Lost[1..], acceptsLoss: true);
        }

        ReturningNodes returning = new(world);
        if (Random.Chance(0.4))
        {
            returning.InterruptAndCancel();
        }

        Recover();
        world.Run(2_000);
        (world.HasMessageFaults, world.CrashesLeft) = (false, 0);
        world.Run(2_000);
        world.IsWriting = false;
        if (!world.Run(120_000, () => world.Milliseconds % 500 == 0 && world.Oracle.FindUnsettled() is null))
        {
            world.Violate("recovery-convergence", world.Oracle.FindUnsettled() ?? "");
        }

        world.Oracle.CheckEnd();
        returning.ReturnTooLate();
    }

    private void Found()
    {
        CatalogChange pinned = Creation(Pinned, DrawVoters(Random.Chance(0.5) ? 2 : 3), replicas: 0);
        int replicas = DataNodes.Count() > 5 && Random.Chance(0.3) ? 5 : 3;
        byte[] command = CatalogCodec.WriteChanges(
        [
            pinned, Creation("wide", world.Members, replicas: 0), .. Partitions("orders", 3, replicas),
            CatalogChange.OfLevel(
                ClusterLevel.Record, world.Members) with { Pinned = [pinned.Group.Id], Incarnation = 1 },
        ]);
        for (int tries = 0; tries < MaxCommands && !world.Run(1_000, HasRecord); tries++)
        {
            world.Running.Last().ProposeToCatalog(command);
        }

        world.Run(2_500);

        bool HasRecord() => world.Nodes.All(node => node.Process?.Known.Placement.HasRecord == true);
    }

    private IEnumerable<CatalogChange> Partitions(string store, int count, int replicas) =>
        PartitionName.GroupsOf(store, count).Select(name => Creation(name, DrawVoters(replicas), replicas));

    private CatalogChange Creation(string name, Membership founders, int replicas)
    {
        GroupRecord record = new(new((long)(Random.Next() >> 1)), name, GroupKind.KeyValueStore)
        {
            Founders = founders,
            IsFromCatalog = true,
            IsPlaced = replicas > 0,
        };
        return new(record, Incarnation: 1) { Replicas = replicas };
    }

    private Membership DrawVoters(int count) =>
        new(DataNodes.OrderBy(_ => Random.Next()).Take(count).Select(node => node with { Role = MemberRole.Voter }));

    private void LoseNodes()
    {
        NodeId spared = world.Pick(DataNodes).Id;
        RecoveryNode[] doomed =
        [
            .. world.Nodes.Where(node => node.Id != spared).OrderBy(_ => Random.Next())
                .Take((int)Random.Between(2, world.Nodes.Count - 2)),
        ];
        (world.HasMessageFaults, world.CrashesLeft, world.SavesRecords) = (true, 2, Random.Chance(0.6));
        bool isCatalogStale = Random.Chance(0.5);
        bool aimsAtSwap = !isCatalogStale && Random.Chance(0.5);
        for (int step = (int)Random.Between(3, 12), creation = Random.Below(8); step > 0; step--)
        {
            foreach (RecoveryNode node in world.Nodes.Except(doomed))
            {
                world.Lagging.UnionWith((node.Process?.Replicas ?? [])
                    .Where(group => (group.IsCatalog && isCatalogStale) || Random.Chance(0.05))
                    .Select(group => (node.Id, group.Id.Value)));
            }

            RecoveryProcess via = world.Running.MaxBy(process => process.Applied.Placement.Version)!;
            via.ProposeToCatalog(
                step == creation ? CatalogCodec.WriteChanges([.. Partitions("late", 2, 3)]) : DrawMove(via));
            if (world.Run(Random.Between(100, 1_200), () => aimsAtSwap && FindSwap() is not null))
            {
                // The new voters keep their majority, and the old ones lose theirs.
                Membership joint = FindSwap()!;
                IEnumerable<NodeId> old = joint.Outgoing.VoterIds().OrderBy(joint.Members.VoterIds().Contains);
                doomed = [.. old.Take(2).Select(id => world.Nodes[id.Value - 1])];
                break;
            }
        }

        Array.ForEach(doomed, node => node.Lose());
        double outage = Random.Chance(0.3) ? 1 : 0.1;
        Array.ForEach([.. world.Survivors.Where(_ => Random.Chance(outage))], node => node.LosePower());
        world.Lagging.Clear();
        world.SavesRecords = true;
    }

    // Finds a joint configuration that most of its members have.
    private Membership? FindSwap() => world.Running.SelectMany(process => process.Hosted.All)
        .Select(replica => replica.Group.Raft.Membership).Where(members => members.IsJoint)
        .CountBy(members => members).FirstOrDefault(same => same.Value > 2).Key;

    private byte[] DrawMove(RecoveryProcess via)
    {
        PlacementState state = via.Known.Placement;
        PlacedGroup group = world.Pick(state.Groups);
        PlannedMove move = new(group.Id, world.Pick(group.Nodes), world.Pick(DataNodes).Id, MoveCause.Balance);
        return CatalogMachine.CommandOf([new StartMoves(state.Decisions, [new(move, group.Generation)])]);
    }

    private void TryToChangeNothing(string rule, NodeId[] named, bool acceptsLoss)
    {
        Execute(named, acceptsLoss, () => { });
        if (world.Running.Any(process => process.Progress != RecoveryProgress.None))
        {
            world.Violate(rule, $"a recovery without nodes {string.Join(", ", named)} has begun");
        }
    }

    private void Recover()
    {
        world.CrashesLeft = Random.Below(8);
        (bool mayLose, bool mayCompete) = (Random.Chance(0.3), Random.Chance(0.2));
        bool mayCancel = Random.Chance(0.3);
        bool isAlone = !mayCompete && !mayCancel;
        RecoveryRun? run = null;
        for (int commands = 0; commands < MaxCommands && world.Violation is null; commands++)
        {
            RecoveryProgress[] before = [.. world.Survivors.Select(node => RecoveryProgress.Read(node.Disk, 1))];
            run = Execute(Lost, acceptsLoss: true, Disturb);
            if (run is { HasEnded: true, Failure: null } && run.Plan!.Lost.SetEquals(Lost))
            {
                if (isAlone && before.Any(each => each.Plan?.Number > each.Finished && each.Plan.Lost.SetEquals(Lost)
                    && each.Plan.Number != run.Plan.Number))
                {
                    world.Violate("one-plan", "a repeated command has replaced the saved plan");
                }

                if (isAlone)
                {
                    return;
                }

                // The other operator's command may start another recovery, and then be interrupted.
                (isAlone, mayCompete, mayCancel, mayLose) = (true, false, false, false);
                world.Run(20_000);
            }

            world.Run(2 * RecoveryWorld.MaxDelayMilliseconds);
        }

        world.Violate(
            "recovery-convergence", $"the command keeps failing in stage {run?.Stage}: {run?.Failure?.Message}");

        void Disturb()
        {
            if (mayLose && Random.Chance(0.01) && world.Running.Any(process => process.Progress.IsUnfinished)
                && world.Survivors.Count(node => !node.IsWitness) > 1)
            {
                mayLose = false;
                world.Pick(world.Survivors).Lose();
            }

            if (mayCompete && Random.Chance(0.02) && world.Running.FirstOrDefault(each => each != _via) is { } rival)
            {
                mayCompete = false;
                rival.Agent.Start((long)Random.Next(), Lost, acceptsLoss: true);
            }

            if (mayCancel && Random.Chance(0.3)
                && world.Running.FirstOrDefault(each => each != _via && each.Progress.IsUnfinished) is { } doubter)
            {
                mayCancel = false;
                doubter.Agent.StartCancel((long)Random.Next());
            }
        }
    }

    // Returns when the command or its node has ended.
    private RecoveryRun? Execute(NodeId[] named, bool acceptsLoss, Action eachTick)
    {
        if (!world.Run(10_000, world.Running.Any))
        {
            return null;
        }

        RecoveryProcess via = _via = world.Pick(world.Running);
        world.Write($"operator asks node {via.Id} to recover without {string.Join(", ", named)}: {acceptsLoss}");
        RecoveryRun run = via.Agent.Start((long)Random.Next(), named, acceptsLoss);
        bool hasEnded = world.Run(120_000, () =>
        {
            eachTick();
            return run.HasEnded || via.Node.Process != via;
        });
        world.Write($"the command ends in stage {run.Stage}. {run.Failure?.Message}");
        if (!hasEnded)
        {
            world.Violate("recovery-convergence", $"the command hangs in stage {run.Stage}");
        }

        return run;
    }
}
