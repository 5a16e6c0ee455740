using System.Reflection;
using Replication.Hosting;
using Replication.Kv;
using Replication.Kv.Machine;
using Replication.Storage.Engine;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Faults;
using Replication.Testing.Simulation.Probes;
using Replication.Testing.Simulation.Revisions;
using Replication.Testing.Simulation.Subjects;

namespace Replication.Simulation.Tests;

/// <summary>A default <c>run --seeds 2000</c> covers every option, setting, profile, fault and probe. Adding one that
/// it does not reach fails a test here.</summary>
public sealed class DefaultMixTests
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
        [nameof(KeyValueStoreOptions.EnableRevisions)] = nameof(SimulationConfig.Revisions),
    };

    private static readonly string[] OptionsNotVaried =
    [
        // Identity, and containers of other options.
        nameof(ReplicaHostOptions.ClusterId), nameof(ReplicaHostOptions.NodeId), nameof(ReplicaHostOptions.KeyValue),
        nameof(ReplicaHostOptions.Engine), nameof(ReplicaHostOptions.GroupCommitRules),
        nameof(ReplicaHostOptions.CommitRuleSection), nameof(ReplicaHostOptions.GroupCommitRulesSection),
        nameof(ReplicaHostOptions.StoreDefaults), nameof(ReplicaHostOptions.StoreOverrides),

        // Follows from the seed; see RollingUpgrade.Holds.
        nameof(ReplicaHostOptions.HoldUpgrade),

        // Only permits converting the directory of an earlier release.
        nameof(ReplicaHostOptions.ConvertStorage),

        // The profile "encryption" gives each node its own keys.
        nameof(ReplicaHostOptions.EncryptionKey), nameof(ReplicaHostOptions.KeyWrapper),

        // BackupMonthTests simulates the schedule, over days instead of seconds.
        nameof(ReplicaHostOptions.Backup),

        // The default mix has no placed groups.
        nameof(ReplicaHostOptions.MaxConcurrentMoves),

        // A preset for timeouts that the simulator varies one by one.
        nameof(ReplicaHostOptions.Timing),

        // Simulated clients name the level of every read, and watch by polling the change feed.
        nameof(KeyValueStoreOptions.DefaultConsistency), nameof(KeyValueStoreOptions.MaxWatchers),

        // Threads and system calls, which the simulator replaces.
        nameof(ReplicaHostOptions.DirectLogWrites), nameof(ReplicaHostOptions.AllowSynchronousContinuations),

        // Accepted for compatibility, without effect.
        nameof(ReplicaHostOptions.LogBusyPolling), nameof(ReplicaHostOptions.ThriftyDelay),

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
            nameof(SimulationConfig.ClientTimeoutMilliseconds), nameof(SimulationConfig.HasEtcdClients),
        ];

        // These profiles have no share of the mix. EncryptionSeedTests and PlacementSeedTests run them.
        string[] outside =
        [
            nameof(SimulationConfig.HasEncryption), nameof(SimulationConfig.PlacedReplicas),
            nameof(SimulationConfig.MaxConcurrentMoves),
        ];
        Assert.All(SimulationSettings.Names.Except([.. constant, .. outside]), name =>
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
            .SelectMany(type => type.GetMethods(BindingFlags.Public | BindingFlags.Static))
            .Where(method => method.ReturnType == typeof(SimulationConfig)
                && method.GetParameters() is [{ Name: "seed" }])];

        Assert.InRange(profiles.Length, Profile.Mix.Count, int.MaxValue);
        MethodInfo[] outside = [Profile.Named("encryption").Draw.Method, Profile.Named("placement").Draw.Method];
        Assert.All(profiles.Except(outside), profile => Assert.True(
            Configs.Count(config => profile.Invoke(null, [config.Seed]) is SimulationConfig drawn
                && (config == drawn || config == RevisionProfiles.WithRevisions(drawn))) >= Configs.Length / 100,
            $"Add {profile.Name} to Profile.Mix, or raise its weight."));
    }

    [Fact]
    public void Every_probe_and_fault_is_reached()
    {
        CampaignTotals totals = new();
        IEnumerable<Probe> missingProbes = totals.ProbesNotReached.Except(PlacementSeedTests.Probes);
        IEnumerable<FaultKind> missingFaults = totals.Effects.Where(fault => fault.Count == 0).Select(f => f.Kind);
        foreach (SimulationConfig config in Configs)
        {
            FaultPlan plan = FaultPlanner.Draw(config);
            HashSet<FaultKind> planned = [.. plan.Faults.Select(fault => fault.Kind)];
            if (planned.Overlaps(missingFaults)
                || missingProbes.Any(probe => IsWorthRunning(probe, config, planned)))
            {
                SimulationResult result = SimulationRun.Execute(config, plan);
                Assert.True(result.Violation is null, $"{result.Verdict}\n{Profile.Default.ReplayLine(config.Seed)}");
                totals.Add(result);
            }
        }

        Assert.Empty(missingProbes);
        Assert.Empty(missingFaults);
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

    // This only saves time: once nothing but rare probes is left, seeds that are unlikely to reach one are skipped.
    private static bool IsWorthRunning(Probe probe, SimulationConfig config, HashSet<FaultKind> faults) => probe switch
    {
        Probe.DamageRefused or Probe.RotRead => faults.Contains(FaultKind.BitRot),
        Probe.FlushLied => faults.Contains(FaultKind.LyingFlush),
        Probe.WriteLost or Probe.ForgottenRefused => faults.Contains(FaultKind.LostWrite),
        Probe.WriteMisdirected => faults.Contains(FaultKind.MisdirectedWrite),
        Probe.DiskRolledBack or Probe.OlderStartRefused or Probe.OlderLogRefused => faults.Contains(FaultKind.Rollback),
        Probe.VoteAskedAgainAfterRestart or Probe.VoteArrivedTwice or Probe.TruncatedWhileWritten =>
            config.FlushMicroseconds >= 10_000,
        Probe.PowerLostWithinOverlap => config is { FlushMicroseconds: >= 10_000, LogFlushesMax: > 1 },
        Probe.LargestValueRead => config.ValueBytesMax == KeyValueFormat.ValueBytesMax,
        Probe.MessageDropped => faults.Contains(FaultKind.Bandwidth),
        Probe.TrimContinuedByLeader => config.Subject == SubjectKind.Log,
        Probe.FollowerAtDiskFloor => config.HasResourceDrill,
        >= Probe.AcknowledgedByAll and <= Probe.TentativeLost => config.Subject == SubjectKind.History,
        >= Probe.RegionCut and <= Probe.DivergenceCompacted => config.Subject == SubjectKind.Geo,
        >= Probe.VoterReplaced and <= Probe.HealingDryRun => config.SelfHealing != SelfHealingMode.Off,
        >= Probe.ReplicaDamaged and <= Probe.ReplicaRepaired => config.TableDamageMilliseconds > 0,
        >= Probe.ProducerRetryCommitted and <= Probe.RetentionReachedConsumer => config.Subject == SubjectKind.Streams,
        Probe.TwoNodeCluster => config.Nodes == 2,
        Probe.DeepAckChecked => config.IsDeep,
        _ => true,
    };
}
