using Replication.Testing.Checkers;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Faults;
using Replication.Testing.Simulation.Revisions;
using Replication.Testing.Simulation.Subjects;
using Replication.Testing.Simulation.Workloads;

namespace Replication.Simulation.Tests.Scenarios;

/// <summary>Read levels and leases of a store with revisions.</summary>
[Trait("Size", "Large")]
public sealed class RevisionScenarios
{
    private static readonly SimulationConfig Config = new()
    {
        Seed = 1,
        Nodes = 3,
        Subject = SubjectKind.History,
        Revisions = RevisionMode.On,
        RegisterKeys = 32,
        ReadTimeoutMilliseconds = 300,
        WriteTimeoutMilliseconds = 300,
    };

    // Each node in turn is cut off from its peers, briefly enough to stay within many staleness bounds.
    private static readonly Lazy<History> Partitioned = new(() => History.FromEvents(StateMachineHistory.EventsOf(
        new Script
        {
            Config = Config with { Seed = 2, Clients = 150, OperationsPerSecond = 700, SafetyMilliseconds = 7_000 },
            Faults = [.. Enumerable.Range(2, 11).Select(
                i => new PlannedFault(i * 500, FaultKind.Isolate, 1 + (i % 3), 0, 280, 0))],
        }.Run().Operations)));

    [Theory]
    [InlineData(ReadLevel.Linearizable, Validity.Valid)]
    [InlineData(ReadLevel.Session, Validity.Invalid)]
    [InlineData(ReadLevel.BoundedStaleness, Validity.Invalid)]
    [InlineData(ReadLevel.Snapshot, Validity.Invalid)]
    [InlineData(ReadLevel.ConsistentPrefix, Validity.Invalid)]
    [InlineData(ReadLevel.Eventual, Validity.Invalid)]
    public void A_weaker_level_keeps_its_guarantee_but_is_not_linearizable(ReadLevel level, Validity expected)
    {
        Verdict verdict = StoreCheck.AsLinearizable(Partitioned.Value, level);

        Assert.Equal(Validity.Valid, StoreCheck.Reads(Partitioned.Value).Validity);
        Assert.True(verdict.Validity == expected, verdict.ToString());
    }

    [Theory]
    [InlineData(2_000, new[] { 0 })]
    [InlineData(8_000, new[] { 1, 2, 3 })]
    public void A_lease_expires_although_no_leader_lasts_for_its_time_to_live(int interval, int[] killed)
    {
        const int Ttl = 20_000;
        const int End = 80_000;
        FaultPlan plan = new(Enumerable.Range(1, End / interval).SelectMany(
            i => killed.Select(node => new PlannedFault(i * interval, FaultKind.Kill, node, 0, 300, 0))));
        PlannedCall[] calls =
            [Call(1_000, StoreAction.Grant), Call(Ttl - 500, StoreAction.GetLease), Call(75_000, StoreAction.GetLease)];

        SimulationResult result = SimulationRun.Execute(
            new SimulationCase(Config with { SafetyMilliseconds = End }, plan, calls));

        Assert.Null(result.Violation);
        Assert.InRange(result.Elections, End / interval / 2, int.MaxValue);
        Assert.Equal(
            [true, false], result.Operations.Cast<StoreOperation>().Take(1..3).Select(get => get.ResultValue.Boolean));

        static PlannedCall Call(long at, StoreAction action) =>
            new(at, at * 1_000_000, 0, false, OperationKind.Own, (int)action, Ttl, 0, []);
    }

    [Theory]
    [InlineData("history")]
    [InlineData("members+revisions")]
    public void A_run_with_revisions_is_deterministic(string profile)
    {
        SimulationResult first = Profile.Named(profile).Run(1);

        Assert.Null(first.Violation);
        Assert.Equal(first.Hash, Profile.Named(profile).Run(1).Hash);
    }
}
