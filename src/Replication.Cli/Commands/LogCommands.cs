using System.CommandLine;
using System.Text.Json.Nodes;
using Replication.Cli.Settings;
using Replication.Grpc;
using Replication.Grpc.Doctor;
using Replication.Kv;
using Replication.Log;
using Replication.Parsing;

namespace Replication.Cli.Commands;

/// <summary>The <c>log</c> command, and its subcommands about what a log keeps.</summary>
internal static class LogCommands
{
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
        "--wait-up-to", "SIZE", "up to this total size, keep what consumers and standbys need; none to never wait",
        text => LogText.Limit(text, Quantities.Size));

    private static readonly Option<bool> Off = CommandLine.Flag("--off", "remove all limits, and keep every record");

    public static Command Create() => new("log", "Append to, read or manage a replicated log.")
    {
        LogAppendCommand.Create(),
        LogReadCommand.Create(),
        ClientContext.Define(
            new("info", "Show a log's positions, size and retention.") { LogOptions.Name, LogOptions.Consistency },
            InfoAsync, hasStore: false),
        ClientContext.Define(
            new("trim", "Remove the oldest records.")
            {
                LogOptions.Name, Before, Confirmation.Yes, LogOptions.Durability,
            },
            TrimAsync, hasStore: false),
        ClientContext.Define(
            new("retention", "Show or change when a log trims itself. Limits that you omit stay.")
            {
                LogOptions.Name, MaxAge, MaxBytes, WaitUpTo, Off, Confirmation.Yes, LogOptions.Durability,
            },
            RetentionAsync, hasStore: false),
        LogConsumerCommands.Create(),
    };

    private static async Task InfoAsync(ClientContext context)
    {
        LogInfo info = await context.GetLogInfoAsync();
        string[] lines =
        [
            $"First position: {info.FirstPosition}",
            $"Last position:  {info.LastPosition}",
            $"Records:        {info.Count}",
            $"Size:           {Amounts.Bytes(info.SizeBytes)}",
            $"Retention:      {Describe(info.Retention)}",
            $"Consumers:      {info.Consumers.Count}",
        ];
        context.Print(string.Join(Environment.NewLine, lines), new()
        {
            ["firstPosition"] = info.FirstPosition,
            ["lastPosition"] = info.LastPosition,
            ["count"] = info.Count,
            ["sizeBytes"] = info.SizeBytes,
            ["historyId"] = $"{info.HistoryId}",
            ["retention"] = ToJson(info.Retention),
            ["consumers"] = new JsonArray([.. LogConsumerCommands.ToJson(info)]),
        });
    }

    private static async Task TrimAsync(ClientContext context)
    {
        LogStart kept = context.Arguments.GetValue(Before)
            ?? throw new ArgumentException("Give --before with the first position or time to keep, or --before end.");
        RemoteReplicatedLog log = await context.OpenLogAsync();
        long before = kept.Position ?? (await log.SeekAsync(kept)).Position + 1;
        try
        {
            CheckTrim(context, await log.GetInfoAsync(), before);
        }
        catch (KeyValueStoreException e) when (e.Error == StoreError.UpgradePending)
        {
            Confirmation.Require(
                context.Arguments, $"This removes all records before {before}. The node is too old to show its end.");
        }

        LogAppendResult result = await log.TrimAsync(before);
        KeyCommands.RequireCommitted(result.Outcome, result.Reason);
        context.Print(
            $"The log now starts at position {result.Position}.",
            new() { ["outcome"] = "committed", ["firstPosition"] = result.Position });
    }

    private static void CheckTrim(ClientContext context, LogInfo info, long before)
    {
        if (before > info.LastPosition + 1)
        {
            throw new ArgumentException(
                $"--before {before} lies beyond the last position, {info.LastPosition}. Nothing was trimmed. To remove "
                + "all records, use --before end.");
        }

        string[] behind = [.. info.Consumers.Where(each => each.Cursor.Position + 1 < before).Select(c => c.Name)];
        if (behind.Length > 0 && before > info.FirstPosition)
        {
            Confirmation.Require(
                context.Arguments,
                $"These consumers will miss records, and stop until they are reset: {string.Join(", ", behind)}.");
        }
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

        RemoteReplicatedLog log = await context.OpenLogAsync();
        LogInfo info = await log.GetInfoAsync();
        LogRetention old = isOff ? default : info.Retention;
        LogRetention retention = new()
        {
            MaxAge = age == TimeSpan.Zero ? null : age ?? old.MaxAge,
            MaxBytes = size == 0 ? null : size ?? old.MaxBytes,
            WaitUpToBytes = waitSize == 0 ? null : waitSize ?? old.WaitUpToBytes,
        };
        if (hasLimit || isOff)
        {
            await ConfirmRemovalAsync(given, log, info, retention);
            await log.SetRetentionAsync(retention);
        }

        context.Print($"Retention: {Describe(retention)}", ToJson(retention));
    }

    // A mistyped unit would otherwise empty the log within a second.
    private static async Task ConfirmRemovalAsync(
        ParseResult given, RemoteReplicatedLog log, LogInfo info, LogRetention wanted)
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

        if (removed.Count > 0)
        {
            Confirmation.Require(given, $"The new limits remove {string.Join(", and ", removed)}.");
        }
    }

    private static string Describe(LogRetention retention)
    {
        string?[] parts =
        [
            retention is { MaxAge: null, MaxBytes: null } ? "off" : null,
            retention.MaxAge is { } age ? $"max age {Amounts.Of(age)}" : null,
            retention.MaxBytes is long size ? $"max size {Amounts.Bytes(size)}" : null,
            retention.WaitUpToBytes is long max ? $"waits for consumers and standbys up to {Amounts.Bytes(max)}" : null,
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
