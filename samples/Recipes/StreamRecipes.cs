using Replication;

namespace Recipes;

public static class StreamRecipes
{
    public static async Task<bool> UseAsync(IReplicatedLog log, TextWriter output)
    {
        // snippet: batch
        LogInfo info = await log.GetInfoAsync();
        Dictionary<string, string> headers = new() { ["order"] = "7" };
        LogAppendResult result = await log.AppendBatchAsync(
            [new("placed"u8.ToArray(), headers), new("paid"u8.ToArray(), headers)],
            new() { ExpectedPosition = info.LastPosition + 1, ExpectedHistoryId = info.HistoryId });
        bool isAppended = result.Outcome == WriteOutcome.Committed;
        // end

        LogCursor start = await log.SeekAsync(LogStart.At(DateTimeOffset.UtcNow.AddHours(-1)));
        await foreach (LogRecord record in log.ReadAfterAsync(start))
        {
            output.WriteLine($"{record.Headers.GetValueOrDefault("order")}: {record.ReadString()}");
        }

        // snippet: retention
        await log.SetRetentionAsync(new() { MaxAge = TimeSpan.FromDays(7), MaxBytes = 10L << 30 });
        // end
        return isAppended;
    }
}
