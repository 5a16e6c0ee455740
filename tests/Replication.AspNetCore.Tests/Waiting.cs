namespace Replication.AspNetCore.Tests;

internal static class Waiting
{
    public static readonly TimeSpan Minute = TimeSpan.FromMinutes(1);
    public static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    public static Task UntilAsync(Func<bool> condition) => UntilAsync(() => Task.FromResult(condition()));

    public static async Task UntilAsync(Func<Task<bool>> condition)
    {
        using CancellationTokenSource limit = new(Minute);
        while (!await condition())
        {
            await Task.Delay(10, limit.Token);
        }
    }
}
