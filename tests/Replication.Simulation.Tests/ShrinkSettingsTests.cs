using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Faults;
using Replication.Testing.Simulation.Revisions;
using Replication.Testing.Simulation.Shrinking;
using Replication.Testing.Simulation.Subjects;

namespace Replication.Simulation.Tests;

/// <summary>Resetting one setting can make it contradict another.</summary>
public sealed class ShrinkSettingsTests
{
    [Theory]
    [InlineData("SegmentSizeBits=13 PageSizeBits=13")]
    [InlineData("PageSizeBits=18 SegmentSizeBits=18")]
    [InlineData("ElectionTimeoutMinMilliseconds=1000 ElectionTimeoutMaxMilliseconds=2000")]
    [InlineData("HeartbeatMilliseconds=400 ElectionTimeoutMinMilliseconds=2000 ElectionTimeoutMaxMilliseconds=4000")]
    [InlineData("LeaseMilliseconds=400 ElectionTimeoutMinMilliseconds=500")]
    [InlineData("LogBytesMax=4096 CheckpointLogBytes=512")]
    public void A_failure_that_needs_the_first_setting_keeps_those_that_it_depends_on(string text)
    {
        string[][] settings = [.. text.Split(' ').Select(setting => setting.Split('='))];
        SimulationConfig config = settings.Aggregate(
            new SimulationConfig { Seed = 1, Nodes = 3, Clients = 1, SafetyMilliseconds = 100, PaddingBytes = 7 },
            (before, setting) => SimulationSettings.With(before, setting[0], setting[1]));

        // The oracle of this subject opens a store of its own, which throws if the sizes are invalid.
        config = config with { Subject = SubjectKind.History, Revisions = RevisionMode.On };
        ShrinkSearch search = new(Run, new(), Run(new(config, FaultPlan.None, [])));

        SettingReduction.Run(search);

        Assert.Equal(config with { PaddingBytes = 0, HasFinalReads = false }, search.Best.Config);

        SimulationResult Run(SimulationCase run)
        {
            SimulationResult result = SimulationRun.Execute(run);
            return result.Violation is null && SimulationSettings.Text(run.Config, settings[0][0]) == settings[0][1]
                ? ShrinkerTests.Failing(result, "planted")
                : result;
        }
    }

    [Fact]
    public void Smaller_runs_can_be_drawn_from_every_profile()
    {
        HashSet<FaultKind> kinds = [.. Enum.GetValues<FaultKind>()];
        foreach ((Profile profile, _) in Profile.Mix)
        {
            for (int seed = 1; seed <= 30; seed++)
            {
                SimulationConfig origin = profile.Draw((ulong)seed);
                SimulationConfig shrunk = origin with { Nodes = 1 + (seed % 3), Regions = 1 };
                Assert.InRange(SmallDraws.Draw(origin, shrunk, kinds, new(), seed).Config.Nodes, 1, 3);
            }
        }
    }
}
