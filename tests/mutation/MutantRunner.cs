namespace Replication.Mutation;

/// <summary>Runs the tests that a mutant can affect, the quickest first, until one fails.</summary>
internal sealed class MutantRunner(IEnumerable<TestCase> tests)
{
    private readonly Baseline[] _baselines = [.. tests.Select(Measure).OrderBy(baseline => baseline.Time)];

    public (string Outcome, string Test) Run(int mutant)
    {
        string outcome = "unreached";
        foreach ((TestCase test, long steps, _, _) in _baselines.Where(baseline => baseline.Reached[mutant]))
        {
            if (test.Run(mutant, maxSteps: (10 * steps) + 1_000_000) is not null)
            {
                outcome = MutantSwitch.StepsLeft < 0 ? "out-of-steps" : "killed";

                // An earlier mutant may have damaged shared state, such as the array pool.
                RequirePass(test);
                return (outcome, test.Name);
            }

            outcome = "survived";
        }

        return (outcome, "-");
    }

    private static Baseline Measure(TestCase test)
    {
        Array.Clear(MutantSwitch.Reached);
        TimeSpan start = Environment.CpuUsage.TotalTime;
        RequirePass(test);
        TimeSpan time = Environment.CpuUsage.TotalTime - start;
        Console.WriteLine($"{time.TotalMilliseconds,6:F0} ms {test.Name}");
        return new(test, long.MaxValue - MutantSwitch.StepsLeft, time, [.. MutantSwitch.Reached]);
    }

    private static void RequirePass(TestCase test)
    {
        if (test.Run(MutantSwitch.None, long.MaxValue) is { } failure)
        {
            throw new InvalidOperationException($"{test.Name} fails without a mutant.", failure);
        }
    }

    private sealed record Baseline(TestCase Test, long Steps, TimeSpan Time, bool[] Reached);
}
