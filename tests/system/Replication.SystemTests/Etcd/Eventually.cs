using System.Diagnostics;

namespace Replication.SystemTests.Etcd;

internal static class Eventually
{
    public static readonly TimeSpan Patience = TimeSpan.FromMinutes(2);

    /// <summary>Repeats a check until it passes, or throws its last failure.</summary>
    public static async Task PassesAsync(Func<Task> check)
    {
        for (Stopwatch clock = Stopwatch.StartNew(); clock.Elapsed < Patience; await Task.Delay(100))
        {
            if (await Record.ExceptionAsync(check) is null)
            {
                return;
            }
        }

        await check();
    }
}
