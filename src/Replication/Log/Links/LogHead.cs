using System.Buffers;
using Replication.Codecs;
using Replication.Geo.State;
using Replication.Kv.History;
using Replication.Log.Machine;

namespace Replication.Log.Links;

/// <summary>The replicated metadata of a log from its upgrade or first link on. Until then it has none.</summary>
internal sealed record LogHead : GroupHead
{
    private const long SizeTag = 40;
    private const long SettingsTag = 41;
    private const long HoldTag = 42;
    private const long HeadersTag = 43;
    private const long ConsumerStartTag = 70;
    private const long ImportedTag = 65;

    public LogBounds Bounds
    {
        get;
        set => (field, Revision) = (value, value.Next - 1);
    }

    /// <summary>Gets or sets a timestamp of the writing cluster, from the last record's up to the next write's.
    /// </summary>
    public long WrittenThrough { get; set; }

    public LogSize Size { get; set; }

    /// <summary>Gets whether <see cref="Size"/> covers all records.</summary>
    public bool IsCounted => Size.CountedFrom <= Bounds.First;

    public LogSettings Settings { get; set; } = LogSettings.None;

    /// <summary>Gets or sets a time, in Unix milliseconds, that no kept record precedes.</summary>
    public long OldestAt { get; set; }

    public StandbyHold[] Holds { get; private set; } = [];

    /// <summary>Gets or sets a position after which no record has headers.</summary>
    public long HeadersThrough { get; set; }

    /// <summary>Gets or sets a position after which no <see cref="ImportBatch"/> was appended in this history.
    /// </summary>
    public long? ImportedThrough { get; set; }

    public override long? FirstKept => Bounds.First;

    public static LogHead Create(LogBounds bounds, HybridTimestamp now, long incarnation, long random) => new()
    {
        Bounds = bounds,
        WrittenThrough = now.Value,
        Incarnation = incarnation,
        Epochs = [new HistoryEpoch(HistoryIds.First(random), 0, default)],
    };

    /// <summary>Creates the head for a command that adds a first link; null for any other command.</summary>
    /// <remarks>In a cluster that was recovered earlier, the leader then adds an epoch, which does no harm.</remarks>
    public static LogHead? TryCreate(LinkCommand? command, LogBounds bounds, HybridTimestamp now) =>
        command is { Step: LinkStep.SetState or LinkStep.Attach, State.Links: [{ Id: long random }] }
            ? Create(bounds, now, incarnation: 1, random)
            : null;

    public static LogHead Decode(ReadOnlyMemory<byte> bytes)
    {
        StrictReader reader = new(bytes);
        LogHead head = new()
        {
            Bounds = new(reader.ReadInt64(), reader.ReadInt64(), reader.ReadInt64()),
            WrittenThrough = reader.ReadInt64(),
            Incarnation = reader.ReadInt64(),
            Epochs = HistoryEpoch.FromNumbers(NumberList.Read(ref reader)),
        };
        head.Size = LogSize.Uncounted(head.Bounds);
        head.ReadLinks(ref reader);
        return head;
    }

    /// <summary>Tells whether a log may become a standby. Its positions may start over only if it was linked before,
    /// because its readers then have a history id by which they notice.</summary>
    public static bool IsReplaceable(LogBounds bounds, LogHead? head) =>
        bounds.Next == (head?.Geo.Version > 0 ? bounds.First : 1);

    /// <summary>Tells whether the log has an expected history. An id of 0 predates the head, and means the first.
    /// </summary>
    public bool HasHistory(long? id) => id is null || HistoryId == (id == 0 ? Epochs[0].HistoryId : id);

    /// <summary>Gets the history in which a position was written, and the first position of the next one.</summary>
    public (long Id, long End) HistoryOf(long position)
    {
        long end = long.MaxValue;
        for (int at = Epochs.Length - 1; at >= 0; at--)
        {
            (long id, long after, _) = Epochs[at];
            if (after < position)
            {
                return (id, end);
            }

            end = after + 1;
        }

        return (0, end);
    }

    /// <summary>Gets the last position that survived from an earlier history; 0 for any other id.</summary>
    public long EndOf(long? historyId) => Epochs.SkipWhile(epoch => epoch.HistoryId != historyId).Skip(1)
        .Select(epoch => epoch.AfterRevision).DefaultIfEmpty().Min();

    /// <summary>Gets the cursor after which a consumer continues.</summary>
    public LogCursor CursorOf(StoredConsumer consumer) =>
        consumer.FollowsStart && Bounds.First - 1 is var trimmed && trimmed > consumer.Cursor.Position
            ? new(HistoryOf(trimmed).Id, trimmed, default)
            : consumer.Cursor;

    public void NoteHeaders(long position, long headerBytes)
    {
        if (headerBytes > 0 && IsUpgraded)
        {
            HeadersThrough = Math.Max(HeadersThrough, position);
        }
    }

    /// <summary>Counts appended bytes, and returns their offset; 0 before format 4.</summary>
    public long TakeOffset(long bytes)
    {
        if (!IsUpgraded)
        {
            return 0;
        }

        Size = Size.Add(bytes);
        return Size.NextOffset - bytes;
    }

    /// <summary>Gets the last position that a link's standby has reported; 0 if none.</summary>
    public long HoldOf(long linkId)
    {
        foreach (StandbyHold hold in Holds)
        {
            if (hold.LinkId == linkId)
            {
                return hold.Position;
            }
        }

        return 0;
    }

    public void Hold(StandbyHold hold) =>
        Holds = Array.ConvertAll(Geo.Links, link => link.Id == hold.LinkId ? hold : new(link.Id, HoldOf(link.Id)));

    /// <summary>Forgets what retention learned when this cluster last was the primary.</summary>
    public void RestartRetention() => (OldestAt, Holds) = (0, []);

    public override byte[]? SettingsAt(long revision) =>
        IsUpgraded ? Settings.Through(new(HistoryOf(revision).Id, revision, default)).Encode() : null;

    public override byte[] Encode()
    {
        ArrayBufferWriter<byte> buffer = new();
        StrictWriter writer = new(buffer);
        foreach (long number in new[] { Bounds.FirstStored, Bounds.First, Bounds.Next, WrittenThrough, Incarnation })
        {
            writer.Write(number);
        }

        NumberList.Write(ref writer,
            [.. Epochs.SelectMany(each => new[] { each.HistoryId, each.AfterRevision, each.AfterTimestamp.Value })]);
        WriteLinks(ref writer);
        writer.Flush();
        return buffer.WrittenSpan.ToArray();
    }

    protected override void WriteUpgradedFields(ref StrictWriter writer)
    {
        NumberList.Write(ref writer, SizeTag, Size.CountedFrom, Size.Bytes, Size.NextOffset, OldestAt);
        NumberList.Write(ref writer, [SettingsTag, .. Settings.Encode()]);
        foreach (StandbyHold hold in Holds)
        {
            NumberList.Write(ref writer, HoldTag, hold.LinkId, hold.Position);
        }

        if (HeadersThrough > 0)
        {
            NumberList.Write(ref writer, HeadersTag, HeadersThrough);
        }

        foreach ((int index, StoredConsumer each) in Settings.Consumers.Index())
        {
            if (each.FollowsStart || each.HoldsUntil > 0)
            {
                NumberList.Write(ref writer, ConsumerStartTag, index, each.FollowsStart ? 1 : 0, each.HoldsUntil);
            }
        }

        if (ImportedThrough is long imported)
        {
            NumberList.Write(ref writer, ImportedTag, imported);
        }
    }

    protected override void ReadUpgradedField(long[] field)
    {
        switch (field)
        {
            case [SizeTag, long countedFrom, long bytes, long nextOffset, long oldestAt]:
                (Size, OldestAt) = (new(countedFrom, bytes, nextOffset), oldestAt);
                break;
            case [SettingsTag, .. var encoded]
                when LogSettings.TryDecode(Array.ConvertAll(encoded, number => (byte)number)) is { } settings:
                Settings = settings;
                break;
            case [HoldTag, long linkId, long position]:
                Holds = [.. Holds, new(linkId, position)];
                break;
            case [HeadersTag, long through]:
                HeadersThrough = through;
                break;
            case [ConsumerStartTag, >= 0 and long index, long follows, long until]
                when index < Settings.Consumers.Length:
                Settings =
                    Settings.With(Settings.Consumers[index] with { FollowsStart = follows != 0, HoldsUntil = until });
                break;
            case [ImportedTag, long imported]:
                ImportedThrough = imported;
                break;
            default:
                base.ReadUpgradedField(field);
                break;
        }
    }
}
