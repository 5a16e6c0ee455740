using Replication.Kv.Machine;
using Replication.Storage.Engine;

namespace Replication.Tests.Kv.Replay;

[Trait("Size", "Large")]
public sealed class ReplayTests
{
    // Only release 0.3 may write this file: see ReleasedReplayTests among the system tests.
    private static readonly string Released =
        Path.Combine(AppContext.BaseDirectory, "Kv", "Replay", "release-0.3.golden.txt");

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Entries_before_the_gate_have_the_results_and_the_state_of_release_0_3(bool spills)
    {
        var engine = (LsmEngine)LogReplay.Open(spills ? new() { ApplyBudget = new(spillBytes: 16 << 10) } : null);

        Assert.Equal(File.ReadAllLines(Released), LogReplay.Run(LogReplay.BeforeTheGate(), engine).ToArray());
        Assert.InRange(engine.Limiter.Spills, spills ? 500 : 0, spills ? int.MaxValue : 20);
    }

    [Fact]
    public void The_gate_changes_no_result_within_the_limits()
    {
        Assert.Equal(Results(StoreCommandKind.Upgrade), Results(StoreCommandKind.UpgradeToRecorded));

        // The hash of the state covers its format.
        static string[] Results(StoreCommandKind gate)
        {
            var entries = LargeEffectLog.Start(gate, entryBytes: 1 << 20).Concat(new LargeEffectLog(seed: 2).Draw(6));
            return [.. LogReplay.Run(entries, LogReplay.Open()).Skip(1).Select(line => line[..line.LastIndexOf(' ')])];
        }
    }
}
