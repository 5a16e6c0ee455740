using System.Buffers;
using MessagePack;
using Replication.Cluster.Levels;
using Replication.Codecs;
using Replication.Kv.Importing;
using Replication.Kv.Transactions;
using Replication.StateMachines;

namespace Replication.Kv.Machine;

/// <summary>What a format 2 command does. Unless noted, its body is a list of numbers.</summary>
internal enum StoreCommandKind : byte
{
    /// <summary>Turns revisions on, or starts an epoch: random bits, incarnation, chunk size, limits.</summary>
    Begin = 1,

    /// <summary>The body is a format 1 command.</summary>
    Batch = 2,

    /// <summary>The body is a format 1 command of puts, each of which is a request of its own.</summary>
    MergedPuts = 3,

    /// <summary>See <see cref="TransactionCodec"/>.</summary>
    Transaction = 4,

    /// <summary>Only advances log time.</summary>
    Tick = 5,

    /// <summary>The time to live and, in an upgraded store, optionally the two halves of an owner.</summary>
    Grant = 6,

    /// <summary>The lease.</summary>
    KeepAlive = 7,

    /// <summary>The reading of the lease clock from which to advance it. Format 4 adds the elapsed time and the
    /// limit of the next step.</summary>
    AdvanceLeaseClock = 8,

    /// <summary>The lease.</summary>
    Revoke = 9,

    /// <summary>Pairs of a lease and the renewal whose time has elapsed.</summary>
    Expire = 10,

    /// <summary>The revision.</summary>
    Compact = 11,

    /// <summary>The hold's id, revision and duration.</summary>
    Hold = 12,

    /// <summary>Applies the retention policy: maximum age, limits.</summary>
    Retain = 13,

    /// <summary>In a switchover: the version of the link state, a range of lease ids, and their balances.</summary>
    AdoptLeases = 14,

    /// <summary>Turns etcd mode on. The next three kinds are malformed before it.</summary>
    EnableEtcd = 15,

    /// <summary>See <see cref="EtcdMode.EtcdCodec"/>.</summary>
    EtcdTransaction = 16,

    /// <summary>The id and the time to live of a new lease. The result is 0 if the id is in use.</summary>
    GrantChosen = 17,

    /// <summary>The revision. Unlike <see cref="Compact"/>, it keeps held history and fails if repeated.</summary>
    EtcdCompact = 18,

    /// <summary>See <see cref="Leases.TimedTick"/>.</summary>
    TimedTick = 19,

    /// <summary>Like <see cref="Begin"/>, and moves the store to format 4.</summary>
    Upgrade = 28,

    /// <summary>Like <see cref="Begin"/>, and moves the store to format 5.</summary>
    UpgradeToRecorded = 29,

    /// <summary>Like <see cref="Begin"/>, moves the store to format 6, and starts a segment of its history.</summary>
    BeginSegment = 30,

    /// <summary>Like <see cref="BeginSegment"/>, and moves the store to format 7.</summary>
    UpgradeToGuarded = 31,

    /// <summary>See <see cref="Importing.ImportRequest"/>.</summary>
    Import = 35,

    /// <summary>The body is a definition. The result is 1 if the index is new.</summary>
    CreateIndex = 40,

    /// <summary>The body is a definition. The result is 1 if the index existed.</summary>
    DropIndex = 41,

    /// <summary>The index's slot, and the bytes of the key from which it is built further.</summary>
    BuildIndex = 42,

    /// <summary>The slot of a dropped index, some of whose rows it deletes.</summary>
    SweepIndex = 43,
}

/// <summary>A command of format 2, in MessagePack: format, kind, flags, the position that it follows (timestamp,
/// history id, revision), then the body. Durations are milliseconds. The kinds that release 0.2 lacks have format 4,
/// and later ones the format of their release.</summary>
internal readonly record struct StoreCommand(StoreCommandKind Kind, ReadOnlyMemory<byte> Body)
{
    public const byte Format = 2;

    public bool IsTentative { get; init; }

    public bool HasRanges { get; init; }

    /// <summary>Gets whether a transaction that is being proposed sets a deadline or changes an expiry.</summary>
    public bool SetsExpiry { get; init; }

    /// <summary>Gets the revision that the store must include, and the timestamp that the entry must exceed.</summary>
    public StorePosition After { get; init; }

    public bool IsKnown => !NeedsUpgrade || Enum.IsDefined(Kind);

    /// <summary>Gets the format to which an entry of the format gate moves the store; 0 for another command.</summary>
    public int GateFormat => Kind switch
    {
        StoreCommandKind.Begin => GroupFormat.Revisions,
        StoreCommandKind.Upgrade => GroupFormat.Upgraded,
        StoreCommandKind.UpgradeToRecorded => GroupFormat.Recorded,
        StoreCommandKind.BeginSegment => GroupFormat.Segmented,
        StoreCommandKind.UpgradeToGuarded => GroupFormat.Guarded,
        _ => 0,
    };

    public bool NeedsUpgrade => StoreCommandTraits.Of(Kind).NeedsUpgrade;

    public bool MayTakeLong => HasRanges || StoreCommandTraits.Of(Kind).MayTakeLong;

    public static StoreCommand Of(ImportRequest step) => new(StoreCommandKind.Import, step.Encode());

    /// <summary>Tells whether a command of any format changes keys or leases on behalf of this cluster.</summary>
    public static bool NeedsPrimary(ReadOnlyMemory<byte> command) => command.Span is [KeyValueFormat.Version, ..]
        || (TryRead(command, out StoreCommand header) && StoreCommandTraits.Of(header.Kind).IsWrite);

    public static StoreCommand Of(StoreCommandKind kind, params ReadOnlySpan<long> numbers)
    {
        ArrayBufferWriter<byte> body = new();
        StrictWriter writer = new(body);
        NumberList.Write(ref writer, numbers);
        writer.Flush();
        return new StoreCommand(kind, body.WrittenMemory);
    }

    /// <summary>Reads the header. Returns false for another format or a malformed header.</summary>
    public static bool TryRead(ReadOnlyMemory<byte> bytes, out StoreCommand command)
    {
        command = default;
        return bytes.Span is [Format or (>= GroupFormat.Upgraded and <= GroupFormat.Guarded), ..]
            && TryReadFields(bytes[1..], ref command);
    }

    /// <summary>Reads the body as numbers; null if it is malformed.</summary>
    public long[]? ReadNumbers()
    {
        try
        {
            StrictReader reader = new(Body);
            long[] numbers = NumberList.Read(ref reader);
            return reader.End ? numbers : null;
        }
        catch (MessagePackSerializationException)
        {
            return null;
        }
    }

    public byte[] ToPayload(in CommandEnvelope envelope)
    {
        ArrayBufferWriter<byte> header = new(64);
        StrictWriter writer = new(header);
        envelope.Write(ref writer);
        writer.Write(StoreCommandTraits.Of(Kind).LaterFormat
            ?? (NeedsUpgrade || SetsExpiry ? GroupFormat.Upgraded : Format));
        writer.Write((byte)Kind);
        writer.Write((IsTentative ? 1 : 0) | (HasRanges ? 2 : 0));
        writer.Write(After.Timestamp.Value);
        writer.Write(After.HistoryId);
        writer.Write(After.Revision);
        writer.Flush();
        return [.. header.WrittenSpan, .. Body.Span];
    }

    public byte[] ToPayload() => ToPayload(CommandEnvelope.ForCommand(default));

    private static bool TryReadFields(ReadOnlyMemory<byte> bytes, ref StoreCommand command)
    {
        try
        {
            StrictReader reader = new(bytes);
            (byte kind, long flags, long timestamp) = (reader.ReadByte(), reader.ReadInRange(0, 3), reader.ReadInt64());
            StorePosition after = new(0, reader.ReadInt64(), reader.ReadInt64(), new HybridTimestamp(timestamp));
            command = new StoreCommand((StoreCommandKind)kind, bytes[(int)reader.Consumed..])
            {
                IsTentative = (flags & 1) != 0,
                HasRanges = (flags & 2) != 0,
                After = after,
            };
            return true;
        }
        catch (MessagePackSerializationException)
        {
            return false;
        }
    }
}
