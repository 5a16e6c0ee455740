using Replication.Testing.Simulation.Randomness;

namespace Replication.Testing.Simulation.Faults;

/// <summary>Draws the faults of <see cref="SimulationConfig.HasOutages"/>: short and long losses of quorum, with no
/// more trouble of the wall clocks than the counting of downtime must tolerate.</summary>
internal static class OutagePlan
{
    private const long MaxJumpMilliseconds = 3_600_000;

    private enum Clocks
    {
        AllRight,
        OneWrong,

        // No node restarts in such a run.
        AllJump,
    }

    public static FaultPlan Draw(SimulationConfig config)
    {
        RandomStream random = new(config.Seed, RandomPurpose.Plan);
        Clocks clocks = (Clocks)random.Below(config.Nodes < 3 ? 1 : 3);
        FaultKind[] kinds = clocks == Clocks.AllJump
            ? [FaultKind.Pause, FaultKind.Isolate]
            : [FaultKind.Kill, FaultKind.PowerLoss, FaultKind.Pause, FaultKind.Isolate];
        int[] nodes = [.. Enumerable.Range(1, config.Nodes)];
        int[] jumping = clocks switch
        {
            Clocks.AllJump => nodes,
            Clocks.OneWrong => [1 + random.Below(config.Nodes)],
            _ => [],
        };

        List<PlannedFault> faults = [];
        for (long at = random.Between(4_000, 8_000); at < config.SafetyMilliseconds;)
        {
            long duration = random.Chance(clocks == Clocks.AllRight ? 0.7 : 0.2)
                ? random.Between(10_000, 16_000)
                : random.Between(300, 2_500);
            FaultKind kind = kinds[random.Below(config.Nodes == 1 ? kinds.Length - 1 : kinds.Length)];
            int spared = config.Nodes > 2 && random.Chance(0.4) ? 1 + random.Below(config.Nodes) : 0;
            faults.AddRange(nodes.Where(node => node != spared)
                .Select(node => new PlannedFault(at, kind, node, 0, duration, 0)));
            foreach (long jumpAt in (long[])[at - random.LogBetween(1, 2_000), at + random.Between(0, duration)])
            {
                long amount = random.LogBetween(2_000, MaxJumpMilliseconds) * (random.Chance(0.5) ? 1 : -1);
                faults.AddRange(
                    jumping.Select(node => new PlannedFault(jumpAt, FaultKind.ClockJump, node, 0, 50, amount)));
            }

            at += duration + random.Between(5_000, 9_000);
        }

        return new FaultPlan(
        [
            .. faults.Where(fault => fault.AtMilliseconds < config.SafetyMilliseconds)
                .OrderBy(fault => fault.AtMilliseconds),
        ]);
    }
}
