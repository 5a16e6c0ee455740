using Replication.Simulation.Links;
using Replication.Simulation.Recovering;
using Replication.Simulation.Repair;
using Replication.Simulation.Revisions;
using Replication.Simulation.Streams;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Faults;
using Replication.Testing.Simulation.Healing;
using Replication.Testing.Simulation.Networks;
using Replication.Testing.Simulation.Placing;
using Replication.Testing.Simulation.Randomness;
using Replication.Testing.Simulation.Subjects;

namespace Replication.Simulation;

/// <summary>How the settings of a run follow from its seed.</summary>
internal sealed record Profile(string Name, Func<ulong, SimulationConfig> Draw)
{
    /// <summary>The command that every verb stands behind.</summary>
    public const string Tool = "dotnet run -c Release --project tests/Replication.Simulation --";

    private const string RevisionsSuffix = "+revisions";

    public static Profile Swarm { get; } = new("swarm", SimulationProfiles.Swarm);

    public static Profile Standard { get; } = new("standard", SimulationProfiles.Standard);

    public static Profile Disks { get; } = new("disks", SimulationProfiles.Disks);

    public static Profile Sparse { get; } = new("sparse", SimulationProfiles.Sparse);

    public static Profile Members { get; } = new("members", SimulationProfiles.Members);

    public static Profile Witnesses { get; } = new("witnesses", SimulationProfiles.Witnesses);

    public static Profile Leases { get; } = new("leases", SimulationProfiles.Leases);

    public static Profile Drift { get; } = new("drift", SimulationProfiles.Drift);

    public static Profile Regions { get; } = new("regions", SimulationProfiles.Regions);

    public static Profile Restless { get; } = new("restless", SimulationProfiles.Restless);

    public static Profile History { get; } = new("history", RevisionProfiles.History);

    /// <summary>Gets the settings that <see cref="History"/> draws for every fifth seed.</summary>
    public static Profile Outages { get; } = new("outages", RevisionProfiles.Outages);

    public static Profile Geo { get; } = new("geo", GeoProfile.Draw);

    public static Profile Mesh { get; } = new("mesh", GeoProfile.DrawMesh);

    /// <summary>Gets the settings that the swarm draws for every 64th seed: slow disks whose flushes overlap.</summary>
    public static Profile Flushes { get; } = new("flushes", seed => Swarm.Draw((64 * seed) + 16) with { Seed = seed });

    /// <summary>Gets leadership transfers under leases. Writes are rare, so a node that gets the request late can
    /// still win.</summary>
    public static Profile Transfers { get; } = new("transfers", seed => Leases.Draw(seed) with
    {
        Faults = FaultClasses.Transfers | FaultClasses.Partitions,
        Network = NetworkMode.Connections,
        OperationsPerSecond = 5,
    });

    /// <summary>Gets membership changes of two voters and a witness, while a voter is slow or paused.</summary>
    public static Profile Removals { get; } = new("removals", seed => Members.Draw(seed) with
    {
        Nodes = 3,
        Regions = 1,
        Witnesses = 1,
        Faults = FaultClasses.Members | FaultClasses.Pauses | FaultClasses.DiskTrouble,
        FaultIntervalMilliseconds = 500,
    });

    /// <summary>Gets the loss of nodes, and the recovery from it.</summary>
    public static Profile Recovery { get; } = new("recovery", LostNodesRun.Draw);

    /// <summary>What the search for planted bugs draws.</summary>
    public static Profile Mixed { get; } = new("mixed", SimulationProfiles.Mixed);

    /// <summary>Gets the profiles of the default mix, each with its share of the seeds.</summary>
    public static IReadOnlyList<(Profile Profile, int Weight)> Mix { get; } =
    [
        (Swarm, 4), (Standard, 1), (Disks, 3), (Sparse, 3), (Members, 2), (Witnesses, 2), (Leases, 2), (Drift, 1),
        (Regions, 3), (Restless, 2), (Mixed, 1),
        (new("sizes", FeatureProfiles.Sizes), 3),
        (new("logs", FeatureProfiles.Logs), 2),
        (new("spills", SpillProfile.Draw), 2),
        (new("payloads", PayloadProfile.Draw), 1),
        (new("resends", ResendProfile.Draw), 1),
        (new("machines", FeatureProfiles.Machines), 2),
        (new("limits", FeatureProfiles.Limits), 2),
        (new("elections", FeatureProfiles.Elections), 2),
        (History, 3), (Mesh, 1), (Geo, 1), (Recovery, 1),
        (new("healing", HealingProfile.Draw), 2),
        (new("repair", TableFaults.Draw), 2),
        (new("space", TightDisks.Draw), 1),
        (new("streams", StreamRun.Draw), 1),
        (new("log-rot", FeatureProfiles.LogRot), 2),
        (new("encryption", FeatureProfiles.Encryption), 2),
        (new("placement", PlacementProfile.Draw), 2),
        (new("nodes", PlacementProfile.DrawNodes), 1),
        (new("declarations", PlacementProfile.DrawDeclarations), 1),
        (new("etcd", GeoProfile.DrawEtcd), 1),
        (new("mishaps", GeoProfile.DrawMishaps), 1),
        (new("standby", GeoProfile.DrawStandby), 1),
        (new("purges", PurgeOperator.Draw), 2),
    ];

    /// <summary>Gets the default mix.</summary>
    public static Profile Default { get; } = new("default", seed => Pick(seed).Draw(seed));

    /// <summary>Gets the names of all profiles.</summary>
    public static string Names => string.Join(", ", All.Select(profile => profile.Name))
        + $"; NAME{RevisionsSuffix} turns revisions on";

    private static IEnumerable<Profile> All =>
        [Default, .. Mix.Select(part => part.Profile), Flushes, Transfers, Removals, Outages];

    /// <summary>Finds a profile. A seed that is recorded without one belongs to the swarm.</summary>
    public static Profile Named(string? name) => name is null ? Swarm
        : name.EndsWith(RevisionsSuffix, StringComparison.Ordinal)
            ? Named(name[..^RevisionsSuffix.Length]).WithRevisions()
        : All.FirstOrDefault(profile => profile.Name == name)
            ?? throw new FormatException($"There is no profile '{name}'; there are {Names}.");

    /// <summary>Runs one seed.</summary>
    public SimulationResult Run(ulong seed, Action<string>? trace = null)
    {
        SimulationConfig config = Draw(seed);
        return SimulationRun.Execute(config, FaultPlanner.Draw(config), trace);
    }

    /// <summary>Gets the line that replays a seed. It stays valid when the default mix changes.</summary>
    public string ReplayLine(ulong seed) =>
        $"{Tool} replay --profile {(this == Default ? Pick(seed) : this).Name} --seed {seed}";

    // Not by a remainder of the seed: profiles use remainders themselves, and would each see only some of them.
    private static Profile Pick(ulong seed)
    {
        Profile[] slots = [.. Mix.SelectMany(part => Enumerable.Repeat(part.Profile, part.Weight))];
        RandomStream random = new(seed, RandomPurpose.Mix);
        Profile profile = slots[random.Below(slots.Length)];
        return profile.Draw(seed) is { Subject: SubjectKind.Store, HasCustomEngine: false, HasTightDisks: false }
            && random.Chance(0.75)
            ? profile.WithRevisions() : profile;
    }

    private Profile WithRevisions() => new(Name + RevisionsSuffix, seed => RevisionProfiles.WithRevisions(Draw(seed)));
}
