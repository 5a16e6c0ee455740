using Replication.TestSupport;

namespace Harness.Kill;

/// <summary>The verb <c>kill</c>.</summary>
internal static class KillVerb
{
    /// <summary>Runs all rounds.</summary>
    /// <param name="options">The options.</param>
    /// <returns>The exit code.</returns>
    public static async Task<int> RunAsync(KillOptions options)
    {
        using TemporaryDirectory directory = new("replication-kill") { Keep = options.Keep };
        try
        {
            int failed = await new KillTest(options, directory.Path, Console.WriteLine).RunAsync()
                .ConfigureAwait(false);
            directory.Keep |= failed > 0;
            return failed == 0 ? 0 : 1;
        }
        catch
        {
            directory.Keep = true;
            throw;
        }
        finally
        {
            if (directory.Keep)
            {
                Console.WriteLine($"Data and logs: {directory.Path}");
            }
        }
    }
}
