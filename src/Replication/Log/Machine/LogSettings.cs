using System.Buffers;
using MessagePack;
using Replication.Codecs;

namespace Replication.Log.Machine;

/// <summary>The retention policy and the consumers of a log, ordered by name. Immutable.</summary>
internal sealed record LogSettings(LogRetention Retention, StoredConsumer[] Consumers)
{
    // 0 encodes the default. A wait of one byte has nearly the meaning of no wait for release 0.5 too.
    public const long NoWaitBytes = 1;

    public static LogSettings None { get; } = new(default, []);

    /// <summary>Gets the clock of an age limit. It is encoded last, after a nil in place of a consumer's name.
    /// </summary>
    public RetentionClock Clock { get; init; } = RetentionClock.Unset;

    public static LogCursor ReadCursor(ref StrictReader reader) =>
        new(ReadNumber(ref reader), reader.ReadInRange(0, long.MaxValue - 1), new(ReadNumber(ref reader)));

    public static void Write(ref StrictWriter writer, LogCursor cursor)
    {
        writer.Write(cursor.HistoryId);
        writer.Write(cursor.Position);
        writer.Write(cursor.Timestamp.Value);
    }

    public static LogRetention ReadRetention(ref StrictReader reader) => new()
    {
        MaxAge = ReadNumber(ref reader) is > 0 and long ticks ? new TimeSpan(ticks) : null,
        MaxBytes = ReadNumber(ref reader) is > 0 and long bytes ? bytes : null,
        WaitUpToBytes = ReadNumber(ref reader) switch { 0 => null, NoWaitBytes => 0, long wait => wait },
    };

    public static void Write(ref StrictWriter writer, LogRetention retention)
    {
        writer.Write(retention.MaxAge?.Ticks ?? 0);
        writer.Write(retention.MaxBytes ?? 0);
        writer.Write(retention.WaitUpToBytes is long wait ? Math.Max(wait, NoWaitBytes) : 0);
    }

    /// <summary>Decodes settings; null if they are malformed.</summary>
    public static LogSettings? TryDecode(ReadOnlyMemory<byte> bytes)
    {
        try
        {
            StrictReader reader = new(bytes);
            LogRetention retention = reader.End ? default : ReadRetention(ref reader);
            List<StoredConsumer> consumers = [];
            while (!reader.End)
            {
                if (reader.ReadString() is not { } name)
                {
                    LogSettings settings = new(retention, [.. consumers]) { Clock = RetentionClock.Read(ref reader) };
                    return reader.End ? settings : null;
                }

                if (!LogArguments.IsName(name) || consumers.Count == LogLimits.MaxConsumers
                    || string.CompareOrdinal(consumers.LastOrDefault()?.Name, name) >= 0)
                {
                    return null;
                }

                consumers.Add(new(name, ReadCursor(ref reader))
                {
                    Instance = reader.ReadString(),
                    ClaimId = (reader.ReadInt64(), reader.ReadInt64()),
                    TimeoutMilliseconds = ReadNumber(ref reader),
                    RenewedAt = ReadNumber(ref reader),
                });
            }

            return new(retention, [.. consumers]);
        }
        catch (MessagePackSerializationException)
        {
            return null;
        }
    }

    /// <summary>Encodes the settings. Those of a log without retention and consumers take no bytes.</summary>
    public byte[] Encode()
    {
        if (Retention == default && Consumers is [])
        {
            return [];
        }

        ArrayBufferWriter<byte> buffer = new();
        StrictWriter writer = new(buffer);
        Write(ref writer, Retention);
        foreach (StoredConsumer consumer in Consumers)
        {
            writer.Write(consumer.Name);
            Write(ref writer, consumer.Cursor);
            writer.Write(consumer.Instance);
            writer.Write(consumer.ClaimId.HistoryId);
            writer.Write(consumer.ClaimId.Generation);
            writer.Write(consumer.TimeoutMilliseconds);
            writer.Write(consumer.RenewedAt);
        }

        if (Clock.IsSet)
        {
            writer.WriteNil();
            Clock.Write(ref writer);
        }

        writer.Flush();
        return buffer.WrittenSpan.ToArray();
    }

    public StoredConsumer? Find(string name) => Array.Find(Consumers, consumer => consumer.Name == name);

    /// <summary>Replaces the policy. A new age limit applies to the full age of the existing records.</summary>
    public LogSettings With(LogRetention retention, long now) => this with
    {
        Retention = retention,
        Clock = retention.MaxAge is null ? RetentionClock.Unset : Retention.MaxAge is null ? new(now, []) : Clock,
    };

    public LogSettings With(StoredConsumer consumer)
    {
        int before = Consumers.Count(other => string.CompareOrdinal(other.Name, consumer.Name) < 0);
        int after = before < Consumers.Length && Consumers[before].Name == consumer.Name ? before + 1 : before;
        return this with { Consumers = [.. Consumers.AsSpan(0, before), consumer, .. Consumers.AsSpan(after)] };
    }

    public LogSettings Without(string name) =>
        this with { Consumers = Array.FindAll(Consumers, consumer => consumer.Name != name) };

    /// <summary>Gets the settings for a copy that ends at a record: without claims, and with no consumer beyond it.
    /// </summary>
    public LogSettings Through(LogCursor last) => this with
    {
        Consumers = Array.ConvertAll(
            Consumers,
            each => new StoredConsumer(each.Name, each.Cursor.Position > last.Position ? last : each.Cursor)),
    };

    private static long ReadNumber(ref StrictReader reader) => reader.ReadInRange(0, long.MaxValue);
}

/// <summary>A named consumer and its last claim.</summary>
internal sealed record StoredConsumer(string Name, LogCursor Cursor)
{
    /// <summary>Gets who made the claim; null if there is none, or it was released.</summary>
    public string? Instance { get; init; }

    public (long HistoryId, long Generation) ClaimId { get; init; }

    public long TimeoutMilliseconds { get; init; }

    /// <summary>Gets the log time of the claim or its last commit, in Unix milliseconds.</summary>
    public long RenewedAt { get; init; }

    /// <summary>Gets whether it was reset to the first record kept, and has not been claimed since. Format 5.</summary>
    public bool FollowsStart { get; init; }

    /// <summary>Gets the log time until which retention waits for it, in Unix milliseconds. Format 5.</summary>
    public long HoldsUntil { get; init; }

    /// <summary>Gets who may commit. A claim that has timed out stays valid until another instance takes over.
    /// </summary>
    public string? OwnerIn(long historyId) => ClaimId.HistoryId == historyId ? Instance : null;

    public string? ActiveAt(long historyId, long unixMilliseconds) =>
        unixMilliseconds - RenewedAt < TimeoutMilliseconds ? OwnerIn(historyId) : null;
}

/// <summary>The last position that the standby of a link is known to have.</summary>
internal readonly record struct StandbyHold(long LinkId, long Position);
