using System.Reflection;
using Replication.Hosting;
using Replication.Kv.Machine;
using Replication.Simulation.Revisions;
using Replication.Testing.Checkers;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Faults;
using Replication.Testing.Simulation.Placing;
using Replication.Testing.Simulation.Probes;
using Replication.Testing.Simulation.Subjects;

namespace Replication.Simulation.Tests;

/// <summary>A default <c>run --seeds 2000</c> covers every option, setting, profile, fault and probe. Adding one that
/// it does not reach fails a test here.</summary>
[Trait("Size", "Large")]
public sealed class DefaultMixTests(ITestOutputHelper log)
{
    private static readonly SimulationConfig[] Configs =
        [.. Enumerable.Range(1, 2000).Select(seed => Profile.Default.Draw((ulong)seed))];

    // Product options whose simulator setting has another name.
    private static readonly Dictionary<string, string> SettingOfOption = new()
    {
        [nameof(ReplicaHostOptions.HeartbeatInterval)] = nameof(SimulationConfig.HeartbeatMilliseconds),
        [nameof(ReplicaHostOptions.IdleHeartbeatInterval)] = nameof(SimulationConfig.IdleHeartbeatMilliseconds),
        [nameof(ReplicaHostOptions.LeaseDuration)] = nameof(SimulationConfig.LeaseMilliseconds),
        [nameof(ReplicaHostOptions.ClockDriftMax)] = nameof(SimulationConfig.ClockDriftPartsPerMillion),
        [nameof(ReplicaHostOptions.CommitRule)] = nameof(SimulationConfig.DataCopiesMin),
        [nameof(ReplicaHostOptions.SnapshotBytesPerSecondMax)] = nameof(SimulationConfig.HasSmallSnapshotRanges),
        [nameof(ReplicaHostOptions.MaxMoveBytesPerSecond)] = nameof(SimulationConfig.HasSmallSnapshotRanges),
        [nameof(ReplicaHostOptions.MemoryLimitBytes)] = nameof(SimulationConfig.IndexBytesMax),
        [nameof(KeyValueEngineOptions.CompactionDeadRatio)] = nameof(SimulationConfig.CompactionDeadPercent),
        [nameof(KeyValueLimits.KeyBytesMax)] = nameof(SimulationConfig.KeyPaddingBytes),
    };

    private static readonly string[] OptionsNotVaried =
    [
        // Identity, and containers of other options.
        nameof(ReplicaHostOptions.ClusterId), nameof(ReplicaHostOptions.NodeId), nameof(ReplicaHostOptions.KeyValue),
        nameof(ReplicaHostOptions.Engine), nameof(ReplicaHostOptions.GroupCommitRules),
        nameof(ReplicaHostOptions.CommitRuleSection), nameof(ReplicaHostOptions.GroupCommitRulesSection),
        nameof(ReplicaHostOptions.StoreDefaults), nameof(ReplicaHostOptions.StoreOverrides),

        // Follows from the seed; see ClusterUpgrade.Holds.
        nameof(ReplicaHostOptions.HoldUpgrade),

        // The profile "encryption" gives each node its own keys.
        nameof(ReplicaHostOptions.EncryptionKey), nameof(ReplicaHostOptions.KeyWrapper),

        // BackupMonthTests simulates the schedule, over days instead of seconds.
        nameof(ReplicaHostOptions.Backup),

        // The simulated operator pairs clusters by commands.
        nameof(ReplicaHostOptions.Standby),

        // A preset for timeouts that the simulator varies one by one.
        nameof(ReplicaHostOptions.Timing),

        // Simulated clients name the level of every read, and watch by polling the change feed.
        nameof(KeyValueStoreOptions.DefaultConsistency), nameof(KeyValueStoreOptions.MaxWatchers),

        // Threads and system calls, which the simulator replaces.
        nameof(ReplicaHostOptions.DirectLogWrites), nameof(ReplicaHostOptions.AllowSynchronousContinuations),

        // Argument checks, made before anything is proposed.
        nameof(KeyValueLimits.BatchBytesMax), nameof(KeyValueLimits.BatchOperationsMax),
    ];

    [Fact]
    public void Every_product_option_has_a_setting_or_a_stated_reason()
    {
        Type[] types =
        [
            typeof(ReplicaHostOptions), typeof(KeyValueLimits), typeof(KeyValueEngineOptions),
            typeof(KeyValueStoreOptions),
        ];
        IEnumerable<string> options = types.SelectMany(type => type.GetProperties()).Select(option => option.Name);

        Assert.All(options.Except(OptionsNotVaried), option => Assert.True(
            SimulationSettings.Names.Any(setting =>
                setting == SettingOfOption.GetValueOrDefault(option, option) || setting == $"{option}Milliseconds"),
            $"Add {option} to SimulationConfig and to a profile, or to {nameof(OptionsNotVaried)} with a reason."));
    }

    [Fact]
    public void Every_setting_varies()
    {
        // These shape the run and its clients, not the cluster.
        string[] constant =
        [
            nameof(SimulationConfig.SafetyMilliseconds), nameof(SimulationConfig.OperationsMax),
            nameof(SimulationConfig.HasFinalReads), nameof(SimulationConfig.ListLengthMax),
            nameof(SimulationConfig.ClientTimeoutMilliseconds), nameof(SimulationConfig.HasCarelessClients),
        ];

        Assert.All(SimulationSettings.Names.Except(constant), name =>
        {
            PropertyInfo setting = typeof(SimulationConfig).GetProperty(name)!;
            int wanted = setting.PropertyType.IsEnum ? Enum.GetNames(setting.PropertyType).Length : 2;
            int drawn = Configs.Select(setting.GetValue).Distinct().Count();
            Assert.True(drawn >= wanted, $"The default mix draws only {drawn} values of {name}; add it to a profile.");
        });
    }

    [Fact]
    public void Every_profile_gets_at_least_one_percent_of_the_seeds()
    {
        MethodInfo[] profiles = [.. typeof(SimulationConfig).Assembly.GetTypes()
            .Concat(typeof(Profile).Assembly.GetTypes())
            .SelectMany(type => type.GetMethods(BindingFlags.Public | BindingFlags.Static))
            .Where(method => method.ReturnType == typeof(SimulationConfig)
                && method.GetParameters() is [{ Name: "seed" }])];

        Assert.InRange(profiles.Length, Profile.Mix.Count, int.MaxValue);
        Assert.All(profiles, profile => Assert.True(
            Configs.Count(config => profile.Invoke(null, [config.Seed]) is SimulationConfig drawn
                && (config == drawn || config == RevisionProfiles.WithRevisions(drawn))) >= Configs.Length / 100,
            $"Add {profile.Name} to Profile.Mix, or raise its weight."));
    }

    [Fact]
    public void Every_probe_and_fault_is_reached()
    {
        Assert.SkipUnless(TestSize.IsFull, "It searches many seeds. Set TEST_SIZE=Full.");
        CampaignTotals totals = new();
        HashSet<ulong> tried = [];
        Dictionary<ulong, HashSet<FaultKind>> planned = Configs.ToDictionary(
            config => config.Seed, config => FaultPlanner.Draw(config).Faults.Select(fault => fault.Kind).ToHashSet());

        // The probes with the fewest candidates go first, because their runs also reach most of the others.
        foreach (Probe probe in Enum.GetValues<Probe>().OrderBy(probe => CandidatesFor(probe).Count()))
        {
            Reach(probe, CandidatesFor(probe), () => totals.Probes[probe] > 0);
        }

        foreach (FaultKind kind in Enum.GetValues<FaultKind>())
        {
            Reach(
                kind, Configs.Where(config => planned[config.Seed].Contains(kind)),
                () => totals.Effects.Any(effect => effect.Kind == kind && effect.Count > 0));
        }

        IEnumerable<SimulationConfig> CandidatesFor(Probe probe) =>
            Configs.Where(config => IsWorthRunning(probe, config, planned[config.Seed]));

        void Reach(Enum goal, IEnumerable<SimulationConfig> candidates, Func<bool> isReached)
        {
            foreach (ulong seed in candidates.Select(config => config.Seed).Except(tried).TakeWhile(_ => !isReached()))
            {
                tried.Add(seed);
                SimulationResult result = Profile.Default.Run(seed);
                log.WriteLine($"{goal}: seed {seed}, {result.Events} events, {result.Verdict.Validity}");
                Assert.True(result.Violation is null, $"{result.Verdict}\n{Profile.Default.ReplayLine(seed)}");
                if (result.Verdict.Validity == Validity.Valid)
                {
                    totals.Add(result);
                }
            }

            Assert.True(isReached(), $"No valid run of the default mix reached {goal}.");
        }
    }

    [Fact]
    public void A_run_without_a_profile_takes_the_default_mix()
    {
        ulong seed = Configs.First(config => config.LeaseMilliseconds > 0).Seed;
        using StringWriter output = new();

        Assert.Equal(0, Verbs.Run(["run", "--seeds", "1", "--from", $"{seed}"], output));
        Assert.Contains($" {Profile.Default.Run(seed).Events} events", output.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public void The_replay_line_names_the_profile_that_was_drawn() => Assert.All(Configs, config =>
    {
        Profile named = Profile.Named(Profile.Default.ReplayLine(config.Seed).Split(' ')[^3]);
        Assert.NotEqual(Profile.Default, named);
        Assert.Equal(config, named.Draw(config.Seed));
    });

    // This only saves time: seeds that are unlikely to reach a probe are not run for it.
    private static bool IsWorthRunning(Probe probe, SimulationConfig config, HashSet<FaultKind> faults) => probe switch
    {
        Probe.DamageRefused or Probe.RotRead => faults.Contains(FaultKind.BitRot),
        Probe.FlushLied => faults.Contains(FaultKind.LyingFlush),
        Probe.WriteLost or Probe.ForgottenRefused => faults.Contains(FaultKind.LostWrite),
        Probe.WriteMisdirected => faults.Contains(FaultKind.MisdirectedWrite),
        Probe.DiskRolledBack or Probe.OlderStartRefused or Probe.OlderLogRefused => faults.Contains(FaultKind.Rollback),
        Probe.VoteAskedAgainAfterRestart or Probe.VoteArrivedTwice or Probe.VoteOfEarlierElection =>
            config is { FlushMicroseconds: >= 10_000, HasCrashLoops: true },
        Probe.TruncatedWhileWritten => config is { Faults: FaultClasses.Pauses, FlushMicroseconds: >= 10_000 },
        Probe.PowerLostWithinOverlap => config is { FlushMicroseconds: >= 10_000, LogFlushesMax: > 1 },
        Probe.LargestValueRead => config.ValueBytesMax == KeyValueFormat.ValueBytesMax,
        Probe.ConditionOnLongKey => config.KeyPaddingBytes > 4_000,
        Probe.EmptyValueRead or Probe.NearMissRefused or Probe.StaleVersionRefused => config.HasSizedValues,
        Probe.MessageDropped => faults.Contains(FaultKind.Bandwidth),
        Probe.EntrySpilled => config.Spills,
        Probe.PurgeResumed or Probe.PurgedValueSought => config.HasPurges,
        Probe.PayloadFileAdopted => config.HasPayloadFiles,
        Probe.TickAppliedAfterOutage => config.HasOutages,
        >= Probe.ResentWriteExecuted and <= Probe.StampRefused => config.HasStampingClients,
        Probe.LeaderMachineStuck => config.HasSlowMachine,
        Probe.MachineCommandCommitted => config.Subject == SubjectKind.Machine,
        Probe.TrimmedPositionRefused or Probe.TrimContinuedByLeader => config.Subject == SubjectKind.Log,
        >= Probe.QuotaOfFollowerEnforced and <= Probe.SpaceReclaimed => config.HasResourceDrill,
        >= Probe.AcknowledgedByAll and <= Probe.TentativeLost => config.Subject == SubjectKind.History,
        Probe.SnapshotInstalledWhileSeeding => config is { Subject: SubjectKind.Geo, PaddingBytes: > 0 },
        Probe.StandbyKeptOnlyCopy or Probe.SwitchoverCalledOff => config.HasLinkMishaps,
        >= Probe.RegionCut and <= Probe.DivergenceCompacted =>
            config is { Subject: SubjectKind.Geo, HasStandbyCluster: false },
        >= Probe.ClusterSwitchedOver and <= Probe.SiteLostWithinSwitchover => config.HasStandbyCluster,
        Probe.VoterReplaced => config is { SelfHealing: SelfHealingMode.On, Spares: > 0 }
            && faults.Contains(FaultKind.Wipe),
        Probe.HealingDryRun => config.SelfHealing == SelfHealingMode.DryRun,
        >= Probe.ReplacedVoterReturned and <= Probe.HealingBlocked =>
            config is { SelfHealing: SelfHealingMode.On, Spares: > 0 },
        >= Probe.ReplicaDamaged and <= Probe.ReplicaRepaired => config.TableDamageMilliseconds > 0,
        Probe.DamagedTablesDropped => config is { HasTightDisks: true, TableDamageMilliseconds: > 0 },
        >= Probe.StaleTablesDropped and <= Probe.GrantInherited => config.HasTightDisks,
        >= Probe.ProducerRetryCommitted and <= Probe.RetentionReachedConsumer => config.Subject == SubjectKind.Streams,
        Probe.GroupGrown => config.PlacedReplicas > 1 && PlacementProfile.MayGrow(config.Seed),
        Probe.LostReplicaReplaced => config.IsPlaced && faults.Contains(FaultKind.Wipe),
        Probe.BalancedWithLostReplica => faults.Contains(FaultKind.Wipe)
            && config is { IsPlaced: true, Nodes: 5, NamedRegions: 3, SelfHealing: SelfHealingMode.On },
        >= Probe.ReplicaMoved and <= Probe.CrashWithinReplicaChange => config.IsPlaced,
        >= Probe.EncryptionTurnedOn and <= Probe.PlainTextRewritten => config.HasEncryption,
        >= Probe.EtcdTransactionCommitted and <= Probe.EtcdRevisionJumped => config.HasEtcdClients,
        >= Probe.NodeReplaced and <= Probe.GroupPinned => config.ChangesNodes,
        Probe.GroupSeeded => config.Declares,
        Probe.OneNodeCluster => config is { Nodes: 1, Subject: SubjectKind.Store },
        Probe.TwoNodeCluster => config.Nodes == 2,
        Probe.DeepAckChecked => config.IsDeep,
        _ => true,
    };
}
