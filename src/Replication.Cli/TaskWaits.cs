namespace Replication.Cli;

internal static class TaskWaits
{
    /// <summary>Waits for a task, but no longer than the limit. It does not throw the task's exception.</summary>
    public static async Task<bool> EndsWithinAsync(this Task task, TimeSpan limit)
    {
        await task.WaitAsync(limit).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return task.IsCompleted;
    }
}
