using System.Diagnostics;
using Replication;

namespace Harness.Operations;

/// <summary>Waits for a state that the product must reach by itself.</summary>
internal static class Eventually
{
    public static TimeSpan Patience { get; } = TimeSpan.FromSeconds(90);

    /// <summary>Repeats a check until it has no objection.</summary>
    /// <param name="check">The name of the check.</param>
    /// <param name="objection">Says what is wrong, or returns null.</param>
    /// <exception cref="ViolationException">The objection has lasted too long.</exception>
    public static async Task HoldsAsync(string check, Func<Task<string?>> objection)
    {
        Stopwatch waited = Stopwatch.StartNew();
        while (await AskAsync(objection) is { } problem)
        {
            if (waited.Elapsed > Patience)
            {
                throw new ViolationException(check, $"After {Patience.TotalSeconds} s: {problem}");
            }

            await Task.Delay(TimeSpan.FromSeconds(Math.Clamp(waited.Elapsed.TotalSeconds / 4, 0.1, 2)));
        }
    }

    public static Task HoldsAsync(string check, Func<string?> objection) =>
        HoldsAsync(check, () => Task.FromResult(objection()));

    /// <summary>Repeats a read until it gives a value instead of a problem.</summary>
    public static async Task<T> GetAsync<T>(string check, Func<Task<(T? Value, string Problem)>> read)
        where T : class
    {
        T? value = null;
        await HoldsAsync(check, async () =>
        {
            (value, string problem) = await read();
            return value is null ? problem : null;
        });
        return value!;
    }

    private static async Task<string?> AskAsync(Func<Task<string?>> objection)
    {
        try
        {
            return await objection();
        }
        catch (ReplicationException error)
        {
            return $"{error.GetType().Name}: {error.Message}";
        }
    }
}
