using Replication.TestSupport;

namespace Harness.Runs;

/// <summary>The verb <c>test</c>.</summary>
internal static class TestVerb
{
    /// <summary>Runs once.</summary>
    /// <param name="options">The options.</param>
    /// <param name="interrupted">Ends the run early.</param>
    /// <returns>The exit code.</returns>
    public static async Task<int> RunAsync(TestOptions options, CancellationToken interrupted)
    {
        using TemporaryDirectory temporary = new("replication-test") { Keep = true };
        string directory = temporary.Path;
        if (options.Output is { } output)
        {
            temporary.Keep = false;
            directory = Directory.CreateDirectory(output).FullName;
        }

        try
        {
            TestResult result = await new TestRun(options, directory, Console.WriteLine)
                .RunAsync(interrupted).ConfigureAwait(false);
            result.WriteAll(directory);
            foreach (string line in result.Lines())
            {
                Console.WriteLine(line);
            }

            return result.ExitCode;
        }
        finally
        {
            Console.WriteLine($"What the run left: {directory}");
        }
    }
}
