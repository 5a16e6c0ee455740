using System.Buffers;
using System.Buffers.Binary;
using Replication.Cluster.Levels;
using Replication.Codecs;
using Replication.Geo.State;
using Replication.Indexing;
using Replication.Kv.Importing;
using Replication.Kv.Leases;

namespace Replication.Kv.History;

/// <summary>The replicated state of a store with revisions, apart from its rows.</summary>
/// <remarks>The state machine changes its own instance and publishes shallow copies, which never change. Arrays are
/// replaced rather than written, except that <see cref="Tail"/> is appended to.</remarks>
internal sealed record StoreHead : GroupHead
{
    public const int MaxChunkBytes = 16 << 10;

    private const long LeaseStepTag = 10;
    private const long AnchorTag = 11;
    private const long BranchedTag = 12;
    private const long EtcdTag = 50;
    private const long JumpEpochTag = 55;
    private const long ImportTag = 56;
    private const long IndexTag = 60;
    private const long IndexCountsTag = 61;

    // Above every log index. Revisions stay below it, so versions are exact as doubles.
    internal const long RevisionVersionBase = 1L << 52;

    /// <summary>Gets or sets the oldest revision that can be read.</summary>
    public long OldestRevision { get; set; }

    /// <summary>Gets or sets the revision to which etcd's clients have compacted; -1 if they never have.
    /// <see cref="OldestRevision"/> follows it as far as holds allow.</summary>
    public long CompactedRevision { get; set; } = -1;

    /// <summary>Gets the oldest revision that etcd's clients can read or watch.</summary>
    public long OldestEtcdRevision => Math.Max(OldestRevision, CompactedRevision);

    /// <summary>Gets or sets the last discarded revision. The history holds all later ones.</summary>
    public HistoryMark Start { get; set; }

    /// <summary>Gets or sets the length of the history stream, including its discarded part.</summary>
    public long EndOffset { get; set; }

    public int ChunkBytes { get; init; }

    /// <summary>Gets or sets the buffer of the last, incomplete chunk.</summary>
    public byte[] Tail { get; set; } = [];

    public StoreLimits Limits { get; set; }

    /// <summary>Gets or sets the holds, ordered by revision.</summary>
    public HistoryHold[] Holds { get; set; } = [];

    public long LeaseClock { get; set; }

    /// <summary>Gets or sets the most milliseconds that the next tick adds to the lease clock.</summary>
    public long LeaseStep { get; set; } = LeaseTable.TickMilliseconds;

    /// <summary>Gets or sets when the lease clock last ran; null if that is unknown or no key depends on it.</summary>
    public TimeAnchor? Anchor { get; set; }

    /// <summary>Gets whether ticks may carry the voters' time. A restored store has an anchor before its gate.
    /// </summary>
    public bool CountsDowntime => Anchor is not null || FormatLevels.HasFeature(Format, Feature.Downtime);

    public long LastLeaseId { get; set; }

    public long Leases { get; set; }

    /// <summary>Gets or sets the memory that leases count against the quota.</summary>
    public long LeaseBytes { get; set; }

    public long TentativeOutcomes { get; set; }

    /// <summary>Gets or sets the last log index whose tentative outcome may have been discarded.</summary>
    public long TentativeFloor { get; set; }

    /// <summary>Gets or sets the epoch of the last <see cref="EtcdMode.RevisionJump"/> that compacted, or 1.</summary>
    public int JumpEpoch { get; set; } = 1;

    public ImportState Import { get; set; }

    public override bool IsImporting => Import.IsActive;

    /// <summary>Gets or sets whether an epoch has begun in format 7, or this is the restored copy of a standby in that
    /// format. Earlier epochs do not count, so that an upgrade changes no version on a primary.</summary>
    public bool HasBranched { get; set; }

    /// <summary>Gets whether versions follow from revisions, instead of being log indexes. Each linked cluster has its
    /// own indexes, and a recovery reuses those of lost writes, so one could stand for two writes of a key.</summary>
    public bool HasRevisionVersions =>
        HasBranched || (!IsPrimary && FormatLevels.HasFeature(Format, Feature.RevisionVersions));

    /// <summary>Gets the oldest revision from which a new reader may read changes.</summary>
    public long OldestChange => Math.Max(OldestRevision, Start.Revision + 1);

    public long HistoryBytes => EndOffset - Start.Offset;

    /// <summary>Gets the number of the chunk in <see cref="Tail"/>. Earlier ones are rows.</summary>
    public long TailChunk => EndOffset / ChunkBytes;

    public int TailBytes => (int)(EndOffset % ChunkBytes);

    /// <summary>Gets the number of the chunk in which the history starts.</summary>
    public long FirstChunk => Start.Offset / ChunkBytes;

    /// <inheritdoc/>
    public override int DiscardedBytes => (int)(Start.Offset % ChunkBytes);

    /// <remarks><see cref="Backup.Format.StoredOrigin"/> reads the first fields too.</remarks>
    public static StoreHead Decode(ReadOnlyMemory<byte> bytes)
    {
        StrictReader reader = new(bytes);
        Queue<long> fields = new(NumberList.Read(ref reader));
        StoreHead head = new()
        {
            Revision = Next(),
            OldestRevision = Next(),
            Start = new(Next(), new(Next()), Next()),
            EndOffset = Next(),
            ChunkBytes = (int)Next(),
            Incarnation = Next(),
            Limits = new(Next(), Next(), Next(), Next()),
            LeaseClock = Next(),
            LastLeaseId = Next(),
            Leases = Next(),
            LeaseBytes = Next(),
            TentativeOutcomes = Next(),
            TentativeFloor = Next(),
            Epochs = HistoryEpoch.FromNumbers(NumberList.Read(ref reader)),
            Holds = [.. NumberList.Read(ref reader).Chunk(3).Select(at => new HistoryHold(at[0], at[1], at[2]))],
            Tail = reader.ReadBytesArray(),
        };

        head.ReadLinks(ref reader);
        return head;

        long Next() => fields.Dequeue();
    }

    public override byte[] Encode()
    {
        ArrayBufferWriter<byte> buffer = new();
        StrictWriter writer = new(buffer);
        NumberList.Write(ref writer,
        [
            Revision, OldestRevision, Start.Revision, Start.Timestamp.Value, Start.Offset, EndOffset, ChunkBytes,
            Incarnation, .. Limits.ToNumbers(), LeaseClock, LastLeaseId, Leases, LeaseBytes, TentativeOutcomes,
            TentativeFloor,
        ]);
        NumberList.Write(ref writer,
            [.. Epochs.SelectMany(each => new[] { each.HistoryId, each.AfterRevision, each.AfterTimestamp.Value })]);
        NumberList.Write(ref writer, [.. Holds.SelectMany(each => new[] { each.Id, each.Revision, each.Until })]);
        writer.Write(Tail.AsSpan(0, TailBytes));
        WriteLinks(ref writer);
        writer.Flush();
        return buffer.WrittenSpan.ToArray();
    }

    /// <summary>Encodes etcd mode for a standby: the compacted revision and the jump epoch. Null if off.</summary>
    public override byte[]? SettingsAt(long revision)
    {
        if (!IsEtcd)
        {
            return null;
        }

        byte[] settings = new byte[2 * sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(settings, Math.Min(CompactedRevision, revision));
        BinaryPrimitives.WriteInt64LittleEndian(settings.AsSpan(sizeof(long)), JumpEpoch);
        return settings;
    }

    public override void BeginEpoch(long random, HybridTimestamp after)
    {
        base.BeginEpoch(random, after);
        HasBranched |= FormatLevels.HasFeature(Format, Feature.RevisionVersions);
    }

    public override long? WritesIn(long? distance) => RevisionGaps.WritesIn(distance);

    /// <summary>Gets the version that clients see for a write, given its log index and its revision.</summary>
    public LogIndex VersionOf(LogIndex index, long revision) =>
        HasRevisionVersions ? new(RevisionVersionBase + revision) : index;

    /// <summary>Gives a stored item the version that clients see. A deleted one has none.</summary>
    public KeyValueItem Versioned(KeyValueItem item) => HasRevisionVersions && item.Version != LogIndex.Zero
        ? item with { Version = VersionOf(item.Version, item.ModRevision) }
        : item;

    /// <summary>Copies <see cref="Tail"/>, with zeros in place of discarded history.</summary>
    public byte[] CopyRetainedTail()
    {
        byte[] tail = [.. Tail];
        Array.Clear(tail, 0, FirstChunk == TailChunk ? DiscardedBytes : 0);
        return tail;
    }

    /// <summary>Gets the id of the history in which a revision was written.</summary>
    public long OriginOf(long revision)
    {
        int at = Epochs.Length - 1;
        while (at > 0 && Epochs[at].AfterRevision >= revision)
        {
            at--;
        }

        return Epochs[at].HistoryId;
    }

    protected override void WriteUpgradedFields(ref StrictWriter writer)
    {
        base.WriteUpgradedFields(ref writer);
        NumberList.Write(ref writer, LeaseStepTag, LeaseStep);
        if (Anchor is not null)
        {
            NumberList.Write(ref writer, [AnchorTag, .. Anchor.ToNumbers()]);
        }

        if (HasBranched)
        {
            NumberList.Write(ref writer, [BranchedTag]);
        }

        if (IsEtcd)
        {
            NumberList.Write(ref writer, EtcdTag, CompactedRevision);
        }

        if (JumpEpoch > 1)
        {
            NumberList.Write(ref writer, JumpEpochTag, JumpEpoch);
        }

        if (Import is (not ImportPhase.None and var phase, long id, long source, long revision))
        {
            NumberList.Write(ref writer, ImportTag, (long)phase, id, source, revision);
        }

        foreach (StoreIndex index in Indexes)
        {
            NumberList.Write(ref writer, [IndexTag, .. index.ToNumbers()]);
            if (index.HasUnknown)
            {
                NumberList.Write(ref writer, IndexCountsTag, index.Unreadable, index.Outdated);
            }
        }
    }

    protected override void ReadUpgradedField(long[] field)
    {
        if (field is [LeaseStepTag, long step])
        {
            LeaseStep = step;
        }
        else if (field is [AnchorTag, .. var times] && TimeAnchor.FromNumbers(times) is { } anchor)
        {
            Anchor = anchor;
        }
        else if (field is [BranchedTag])
        {
            HasBranched = true;
        }
        else if (field is [EtcdTag, long compacted])
        {
            (IsEtcd, CompactedRevision) = (true, compacted);
        }
        else if (field is [JumpEpochTag, long epoch])
        {
            JumpEpoch = (int)epoch;
        }
        else if (field is [ImportTag, long phase, long id, long source, long revision])
        {
            Import = new((ImportPhase)phase, id, source, revision);
        }
        else if (field is [IndexTag, .. var numbers] && StoreIndex.FromNumbers(numbers) is { } index)
        {
            Indexes = [.. Indexes, index];
        }
        else if (field is [IndexCountsTag, long unreadable, long outdated] && Indexes is [.. var earlier, var last])
        {
            Indexes = [.. earlier, last with { Unreadable = unreadable, Outdated = outdated }];
        }
        else
        {
            base.ReadUpgradedField(field);
        }
    }
}

/// <summary>Keeps the changes after a revision until a log time, in Unix milliseconds.</summary>
internal readonly record struct HistoryHold(long Id, long Revision, long Until);

/// <summary>The limits that applying depends on. The leader replicates them, so that replicas agree.</summary>
/// <param name="HistoryBytes">The most history without holds.</param>
/// <param name="HeldBytes">The most history with holds.</param>
/// <param name="EntryBytes">The most history that one log entry adds.</param>
/// <param name="Leases">The most leases.</param>
internal readonly record struct StoreLimits(long HistoryBytes, long HeldBytes, long EntryBytes, long Leases)
{
    public const int MaxEntryBytes = 64 << 20;

    public long[] ToNumbers() => [HistoryBytes, HeldBytes, EntryBytes, Leases];
}
