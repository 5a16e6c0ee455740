using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Api;

/// <summary>Converts between the types of a log and their messages. The log validates the values.</summary>
internal static class LogConversions
{
    /// <summary>Converts a record, given a copy of its value that does not change. It copies the headers.</summary>
    public static LogBatchItem ToApi(this LogMessage record, ReadOnlyMemory<byte> value) =>
        new() { Value = ApiConversions.Wrap(value), Headers = HeadersOf(record.Headers) };

    public static LogMessage ToLog(this LogBatchItem item) => new(item.Value.Memory, item.Headers?.Entries);

    public static LogItem ToApi(this LogRecord record) => new()
    {
        Position = record.Position,
        Timestamp = record.Timestamp.Value,
        Value = ApiConversions.Wrap(record.Value),
        Headers = HeadersOf(record.Headers),
    };

    public static LogRecord ToLog(this LogItem item, long historyId) => new()
    {
        Position = item.Position,
        Timestamp = new(item.Timestamp),
        Value = item.Value.Memory,
        Headers = item.Headers?.Entries!,
        HistoryId = historyId,
    };

    public static LogReadCursor ToApi(this LogCursor cursor) =>
        new() { HistoryId = cursor.HistoryId, Position = cursor.Position, Timestamp = cursor.Timestamp.Value };

    public static LogCursor ToLog(this LogReadCursor? cursor) =>
        cursor is null ? default : new(cursor.HistoryId, cursor.Position, new(cursor.Timestamp));

    public static LogStartPoint? ToApi(this LogStart start) => start switch
    {
        { Position: long position } => new() { Position = position },
        { Time: { } time } => new() { UnixTimeMs = time.ToUnixTimeMilliseconds() },
        { IsEnd: true } => new() { End = true },
        _ => null,
    };

    public static LogStart ToLog(this LogStartPoint? start) => start switch
    {
        { HasPosition: true } => LogStart.At(start.Position),
        { HasUnixTimeMs: true } => LogStart.At(DateTimeOffset.FromUnixTimeMilliseconds(start.UnixTimeMs)),
        { End: true } => LogStart.End,
        _ => LogStart.Beginning,
    };

    public static LogRetentionPolicy ToApi(this LogRetention retention)
    {
        LogRetentionPolicy policy = new();
        if (retention.MaxAge is { } age)
        {
            policy.MaxAgeMs = Durations.ToMs(age);
        }

        if (retention.MaxBytes is long bytes)
        {
            policy.MaxBytes = bytes;
        }

        if (retention.WaitUpToBytes is long waitBytes)
        {
            policy.WaitUpToBytes = waitBytes;
        }

        return policy;
    }

    public static LogRetention ToLog(this LogRetentionPolicy? policy) => new()
    {
        MaxAge = policy is { HasMaxAgeMs: true } ? Durations.FromMs(policy.MaxAgeMs) : null,
        MaxBytes = policy is { HasMaxBytes: true } ? policy.MaxBytes : null,
        WaitUpToBytes = policy is { HasWaitUpToBytes: true } ? policy.WaitUpToBytes : null,
    };

    public static LogClaim ToApi(this LogConsumerClaim claim) => new()
    {
        Consumer = claim.Name,
        HistoryId = claim.HistoryId,
        Generation = claim.Generation,
        Cursor = claim.Cursor.ToApi(),
    };

    public static LogConsumerClaim ToLog(this LogClaim claim) =>
        new(claim.Consumer, claim.HistoryId, claim.Generation, claim.Cursor.ToLog());

    public static LogInfoResponse ToApi(this LogInfo info) => new()
    {
        FirstPosition = info.FirstPosition,
        LastPosition = info.LastPosition,
        SizeBytes = info.SizeBytes,
        HistoryId = info.HistoryId,
        Standby = info.StandbyPosition is long position ? new() { Position = position } : null,
        Retention = info.Retention.ToApi(),
        Consumers =
        {
            info.Consumers.Select(consumer => new LogConsumerStatus
            {
                Name = consumer.Name,
                Cursor = consumer.Cursor.ToApi(),
                Lag = consumer.Lag,
                ActiveInstance = consumer.ActiveInstance ?? "",
                WaitingInstances = { consumer.WaitingInstances },
            }),
        },
    };

    public static LogInfo ToLog(this LogInfoResponse info) => new()
    {
        FirstPosition = info.FirstPosition,
        LastPosition = info.LastPosition,
        SizeBytes = info.SizeBytes,
        HistoryId = info.HistoryId,
        StandbyPosition = info.Standby?.Position,
        Retention = info.Retention.ToLog(),
        Consumers = info.Consumers.Map(consumer => new LogConsumerInfo
        {
            Name = consumer.Name,
            Cursor = consumer.Cursor.ToLog(),
            Lag = consumer.Lag,
            ActiveInstance = consumer.ActiveInstance is "" ? null : consumer.ActiveInstance,
            WaitingInstances = consumer.WaitingInstances,
        }),
    };

    private static LogHeaderMap? HeadersOf(IReadOnlyDictionary<string, string>? headers)
    {
        if (headers is not { Count: > 0 })
        {
            return null;
        }

        LogHeaderMap map = new();
        foreach ((string name, string value) in headers)
        {
            map.Entries.Add(name, value);
        }

        return map;
    }
}
