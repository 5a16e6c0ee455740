using System.Text.Json;
using Replication.Hosting;
using static Replication.Faster.Tests.Compatibility.FixtureCluster;

namespace Replication.Faster.Tests.Compatibility;

/// <summary>The part of a fixture that needs release 0.3: batches, headers, consumers and retention.</summary>
internal static class FixtureStreams
{
    public static async Task WriteEveryCommandAsync(ReplicatedLog log, int round)
    {
        LogInfo info = await log.GetInfoAsync();
        LogAppendCondition next =
            new() { ExpectedPosition = info.LastPosition + 1, ExpectedHistoryId = info.HistoryId };
        Dictionary<string, string> headers = new() { ["type"] = $"größe {round}", ["empty"] = "" };
        LogMessage[] batch = [new(Key(round), headers), new(Key(round + 1)), new(new byte[5000], headers)];
        RequireCommitted((await log.AppendBatchAsync(batch, next)).Outcome);

        // This condition fails, and must fail again when the log is replayed.
        await log.AppendBatchAsync(batch, next);
        await log.SetRetentionAsync(
            new() { MaxAge = TimeSpan.FromDays(30 + round), MaxBytes = 1L << 32, WaitUpToBytes = 1L << 33 });
        foreach (string name in (string[])["claimed", "released", "reset", "deleted"])
        {
            LogConsumerClaim? claim = await log.ClaimConsumerAsync($"{name}-{round}", "writer", TimeSpan.FromDays(1));
            await log.CommitConsumerAsync(claim!, await log.SeekAsync(LogStart.End), release: name == "released");
        }

        await log.ResetConsumerAsync($"reset-{round}", LogStart.At(FirstLogPosition + 1));
        await log.DeleteConsumerAsync($"deleted-{round}");
    }

    public static async Task<List<string>> ReadAllAsync(ReplicaHost host)
    {
        List<string> lines = [];
        foreach (ReplicatedLog log in (ReplicatedLog[])[host.ReplicatedLog("log"), host.ReplicatedLog("small-log")])
        {
            LogInfo info = await log.GetInfoAsync();
            lines.Add($"{log.Name} {info.SizeBytes} {info.HistoryId}");
            lines.Add($"{info.Retention.MaxAge} {info.Retention.MaxBytes} {info.Retention.WaitUpToBytes}");
            lines.AddRange(info.Consumers.Select(consumer => $"{consumer.Name} {consumer.Cursor} {consumer.Lag}"));
            await foreach (LogRecord record in log.ReadAsync(FirstLogPosition))
            {
                lines.Add($"{record.Cursor} {JsonSerializer.Serialize(record.Headers)}");
            }
        }

        return lines;
    }
}
