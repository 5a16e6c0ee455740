using System.CommandLine;
using System.Text.Json.Nodes;
using Replication.Cli.Output;
using Replication.Cli.Settings;
using Replication.Grpc.Doctor;
using Replication.Parsing;
using Replication.Patterns.Partitioning;

namespace Replication.Cli.Commands;

/// <summary>The <c>log</c> command, and its subcommands about what a log keeps.</summary>
internal static class LogCommands
{
    private const long DefaultWait = -1;

    private static readonly Option<LogStart?> Before = CommandLine.Option<LogStart?>(
        "--before", "POSITION", "the first position or ISO 8601 time to keep; end removes all records",
        text => LogText.Start(text));

    private static readonly Option<TimeSpan?> MaxAge = CommandLine.Option<TimeSpan?>(
        "--max-age", "DURATION", "trim records of this age, such as 7d; none for no limit",
        text => LogText.Limit(text, Quantities.Duration));

    private static readonly Option<long?> MaxBytes = CommandLine.Option<long?>(
        "--max-bytes", "SIZE", "trim the oldest records above this size, such as 10GiB; none for no limit",
        text => LogText.Limit(text, Quantities.Size));

    private static readonly Option<long?> WaitUpTo = CommandLine.Option<long?>(
        "--wait-up-to", "SIZE",
        "up to this total size, keep what consumers and standbys need; none to never wait; default for twice the "
            + "size and 7d beyond the age",
        text => text.Trim().ToUpperInvariant() is "DEFAULT" ? DefaultWait : LogText.Limit(text, Quantities.Size));

    private static readonly Option<bool> Off = CommandLine.Flag("--off", "remove all limits, and keep every record");

    public static Command Create() => new("log", "Append to, read or manage a replicated log.")
    {
        LogAppendCommand.Create(),
        LogReadCommand.Create(),
        ClientContext.Define(
            new("info", "Show a log's positions, size and retention.")
            {
                LogOptions.Name, LogOptions.Consistency, PartitionOptions.Number, PartitionOptions.Key,
            },
            InfoAsync, hasStore: false),
        ClientContext.Define(
            new("trim", "Remove the oldest records.")
            {
                LogOptions.Name, Before, Confirmation.Yes, LogOptions.Durability,
                PartitionOptions.Number, PartitionOptions.Key,
            },
            TrimAsync, hasStore: false),
        ClientContext.Define(
            new("retention", "Show or change when a log trims itself. Limits that you omit stay.")
            {
                LogOptions.Name, MaxAge, MaxBytes, WaitUpTo, Off, Confirmation.Yes, LogOptions.ExactDurability,
                PartitionOptions.Number, PartitionOptions.Key,
            },
            RetentionAsync, hasStore: false),
        LogConsumerCommands.Create(),
    };

    private static async Task InfoAsync(ClientContext context)
    {
        LogPart[] parts = await context.OpenLogsAsync();
        LogInfo[] infos = await context.GetInfosAsync(parts);
        if (parts[0].Partition is not null)
        {
            PrintPartitions(context, infos);
            return;
        }

        LogInfo info = infos[0];
        string[] lines =
        [
            $"First position: {info.FirstPosition}",
            $"Last position:  {info.LastPosition}",
            $"Records:        {info.Count}",
            $"Size:           {Amounts.Bytes(info.SizeBytes)}",
            $"Retention:      {Describe(info.Retention)}",
            $"Consumers:      {info.Consumers.Count}",
        ];
        context.Print(string.Join(Environment.NewLine, lines), ToJson(info));
    }

    private static void PrintPartitions(ClientContext context, LogInfo[] infos)
    {
        if (!context.IsJson)
        {
            Terminal.WriteTable(
                ["Partition", "First", "Last", "Records", "Size", "Retention", "Consumers"],
                infos.Select((info, index) => new[]
                {
                    $"{index}", $"{info.FirstPosition}", $"{info.LastPosition}", $"{info.Count}",
                    Amounts.Bytes(info.SizeBytes), Describe(info.Retention), $"{info.Consumers.Count}",
                }));
        }

        (long count, long bytes) = (infos.Sum(info => info.Count), infos.Sum(info => info.SizeBytes));
        context.Print($"Total: {count} records, {Amounts.Bytes(bytes)}", new()
        {
            ["count"] = count,
            ["sizeBytes"] = bytes,
            ["partitions"] = new JsonArray([.. infos.Select((info, index) => ToJson(info).In(index))]),
        });
    }

    private static JsonObject ToJson(LogInfo info) => new()
    {
        ["firstPosition"] = info.FirstPosition,
        ["lastPosition"] = info.LastPosition,
        ["count"] = info.Count,
        ["sizeBytes"] = info.SizeBytes,
        ["historyId"] = $"{info.HistoryId}",
        ["retention"] = ToJson(info.Retention),
        ["consumers"] = new JsonArray([.. LogConsumerCommands.ToJson(info)]),
    };

    private static async Task TrimAsync(ClientContext context)
    {
        LogStart kept = context.Arguments.GetValue(Before)
            ?? throw new ArgumentException("Give --before with the first position or time to keep, or --before end.");
        LogPart[] parts = await context.OpenLogsAsync(kept);
        long[] firsts = await PartitionCalls.EachAsync<LogPart, long>(
            parts, async (part, stop) => kept.Position ?? (await part.Log.SeekAsync(kept, default, stop)).Position + 1,
            default);
        LogInfo[] infos = await context.GetInfosAsync(parts);
        if (infos.Zip(firsts, CheckTrim).SelectMany(names => names).Distinct().ToArray() is [_, ..] behind)
        {
            Confirmation.Require(
                context.Arguments,
                $"These consumers will miss records, and stop until they are reset: {string.Join(", ", behind)}.");
        }

        foreach ((LogPart part, long before) in parts.Zip(firsts))
        {
            LogAppendResult result = await part.Log.TryTrimAsync(before);
            KeyCommands.RequireCommitted(result.Outcome, result.Reason, result.Detail);
            context.Print(
                $"{part.Label}The log now starts at position {result.Position}.",
                new JsonObject { ["outcome"] = "committed", ["firstPosition"] = result.Position }.In(part.Partition)
                    .Reaching(context, result.Durability));
        }
    }

    // Returns the consumers that would miss records.
    private static IEnumerable<string> CheckTrim(LogInfo info, long before)
    {
        if (before > info.LastPosition + 1)
        {
            throw new ArgumentException(
                $"--before {before} lies beyond the last position, {info.LastPosition}. Nothing was trimmed. To remove "
                + "all records, use --before end.");
        }

        return info.Consumers.Where(each => before > info.FirstPosition && each.Cursor.Position + 1 < before)
            .Select(each => each.Name);
    }

    private static async Task RetentionAsync(ClientContext context)
    {
        ParseResult given = context.Arguments;
        var (age, size, waitSize) = (given.GetValue(MaxAge), given.GetValue(MaxBytes), given.GetValue(WaitUpTo));
        bool hasLimit = age is not null || size is not null || waitSize is not null;
        bool isOff = given.GetValue(Off);
        if (hasLimit && isOff)
        {
            throw new ArgumentException("Give either --off or limits. To remove one limit, set it to none.");
        }

        LogPart[] parts = await context.OpenLogsAsync();
        LogInfo[] infos = await context.GetInfosAsync(parts);
        List<string> warnings = [];
        foreach ((LogPart part, LogInfo info) in parts.Zip(infos))
        {
            if (await FindRemovalsAsync(part.Log, info, Changed(info.Retention)) is [_, ..] removed)
            {
                warnings.Add($"{part.Label}The new limits remove {string.Join(", and ", removed)}.");
            }
        }

        if (warnings.Count > 0)
        {
            Confirmation.Require(given, string.Join(' ', warnings));
        }

        foreach ((LogPart part, LogRetention retention) in parts.Zip(infos.Select(info => Changed(info.Retention))))
        {
            if (hasLimit || isOff)
            {
                await part.Log.SetRetentionAsync(retention);
            }

            context.Print($"{part.Label}Retention: {Describe(retention)}", ToJson(retention).In(part.Partition));
        }

        LogRetention Changed(LogRetention old) => isOff ? default : new()
        {
            MaxAge = age == TimeSpan.Zero ? null : age ?? old.MaxAge,
            MaxBytes = size == 0 ? null : size ?? old.MaxBytes,
            WaitUpToBytes = waitSize == DefaultWait ? null : waitSize ?? old.WaitUpToBytes,
        };
    }

    // A mistyped unit would otherwise empty the log within a second.
    private static async Task<List<string>> FindRemovalsAsync(IReplicatedLog log, LogInfo info, LogRetention wanted)
    {
        List<string> removed = [];
        if (wanted.MaxBytes is long size && size < info.SizeBytes && size < (info.Retention.MaxBytes ?? long.MaxValue))
        {
            removed.Add($"the oldest {Amounts.Bytes(info.SizeBytes - size)} of {Amounts.Bytes(info.SizeBytes)}");
        }

        DateTimeOffset now = DateTimeOffset.UtcNow;
        if (wanted.MaxAge is { } age && age < (info.Retention.MaxAge ?? TimeSpan.MaxValue)
            && age < now - DateTimeOffset.UnixEpoch)
        {
            long expired = (await log.SeekAsync(LogStart.At(now - age))).Position + 1 - info.FirstPosition;
            if (expired > 0)
            {
                removed.Add($"{expired:N0} of {info.Count:N0} records by their age");
            }
        }

        return removed;
    }

    private static string Describe(LogRetention retention)
    {
        string?[] parts =
        [
            retention is { MaxAge: null, MaxBytes: null } ? "off" : null,
            retention.MaxAge is { } age ? $"max age {Amounts.Of(age)}" : null,
            retention.MaxBytes is long size ? $"max size {Amounts.Bytes(size)}" : null,
            retention switch
            {
                { WaitUpToBytes: 0 } => "waits for nobody",
                { WaitUpToBytes: long max } => $"waits for consumers and standbys up to {Amounts.Bytes(max)}",
                { MaxAge: null, MaxBytes: null } => null,
                _ => "waits for consumers and standbys",
            },
        ];
        return string.Join(", ", parts.OfType<string>());
    }

    private static JsonObject ToJson(LogRetention retention) => new()
    {
        ["maxAgeMs"] = (long?)retention.MaxAge?.TotalMilliseconds,
        ["maxBytes"] = retention.MaxBytes,
        ["waitUpToBytes"] = retention.WaitUpToBytes,
    };
}
