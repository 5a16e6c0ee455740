using System.Text.Json;
using Replication.Cluster.Levels;
using Replication.Codecs;
using Replication.Indexing;
using Replication.Kv.History;
using Replication.StateMachines;
using Replication.Storage.Engine;

namespace Replication.Geo.State;

/// <summary>The part of a store's or log's replicated metadata that links depend on. A published copy never changes.
/// </summary>
internal abstract record GroupHead : IEngineMetadata
{
    private const long KnownEpochTag = 1;
    private const long FormatTag = 2;
    private const long SegmentsTag = 3;
    private const long PurgeTag = 4;

    // The terms in which the last segment began, and in which a leader last gave its random bits.
    private long _segmentTerm;
    private long _randomTerm;

    /// <summary>Gets or sets the store's revision, or the log's last position.</summary>
    public long Revision { get; set; }

    public HistoryEpoch[] Epochs { get; set; } = [];

    /// <summary>Gets or sets the identity of the history. It is empty until format 6, and survives a restore.</summary>
    public HistorySegment[] Segments { get; set; } = [];

    /// <summary>Gets or sets the cluster incarnation in which the current epoch began.</summary>
    public long Incarnation { get; set; }

    public GeoState Geo { get; set; } = GeoState.None;

    public CopyProgress Progress { get; set; } = CopyProgress.None;

    /// <summary>Gets or sets whether the group has format 4 or later.</summary>
    /// <remarks>Only codecs and migrations read this and <see cref="IsRecorded"/>. Apply rules ask for a
    /// <see cref="Feature"/>.</remarks>
    public bool IsUpgraded { get; set; }

    /// <summary>Gets or sets whether an upgraded group has format 5.</summary>
    public bool IsRecorded { get; set; }

    /// <summary>Gets or sets whether a recorded group has format 6.</summary>
    public bool IsSegmented { get; set; }

    /// <summary>Gets or sets whether a segmented group has format 7. A restore clears it.</summary>
    public bool IsGuarded { get; set; }

    /// <inheritdoc/>
    public long PurgeIndex { get; set; }

    /// <summary>Gets or sets the highest revision through which a purge has discarded the history.</summary>
    public long PurgedRevision { get; set; }

    /// <inheritdoc/>
    public virtual int DiscardedBytes => 0;

    /// <summary>Gets or sets the indexes of a store, in the order of their slots.</summary>
    public StoreIndex[] Indexes { get; set; } = [];

    /// <summary>Gets whether this group and the other ends of its active-passive links can have indexes.</summary>
    public bool AllowsIndexes =>
        this.Has(Feature.Indexes) && Array.TrueForAll(Geo.Links, static link => link.PeerAllowsIndexes);

    /// <summary>Gets whether they can also have indexes of version 2.</summary>
    public bool AllowsIndexRules =>
        this.Has(Feature.IndexRules) && Array.TrueForAll(Geo.Links, static link => link.PeerAllowsIndexRules);

    /// <summary>Gets or sets whether this is a store in etcd mode, which is permanent.</summary>
    public bool IsEtcd { get; set; }

    /// <summary>Gets whether this group and the other ends of its active-passive links have format 4.</summary>
    public bool AreLinksUpgraded => IsUpgraded && Array.TrueForAll(Geo.Links, static link => link.IsPeerUpgraded);

    public long HistoryId => Epochs[^1].HistoryId;

    /// <summary>Gets the history of stamped writes; 0 if the group takes none. A standby shares its source's history
    /// but not its log.</summary>
    public long StampHistory => this.Has(Feature.StampedWrites) && IsPrimary ? HistoryId : 0;

    /// <summary>Gets the epoch of the history, which fencing tokens carry. Links count their own.</summary>
    public int Epoch => HistoryIds.EpochOf(HistoryId);

    /// <summary>Gets or sets the highest epoch that another history may have used; 0 before format 4.</summary>
    public int KnownEpoch { get; set; }

    /// <summary>Gets the epoch that the next history must exceed.</summary>
    public int HighestEpoch => Math.Max(Epoch, KnownEpoch);

    /// <summary>Gets the lowest epoch in which this cluster can accept its next write.</summary>
    public int WriteEpoch => IsPrimary ? Epoch : NextEpoch;

    private int NextEpoch => IsUpgraded ? Math.Min(HighestEpoch + 1, HistoryIds.LastEpoch) : HighestEpoch + 1;

    public bool IsPrimary => Geo.Role == GeoRole.Primary;

    /// <summary>Gets whether the group holds a whole state, which a new standby does not.</summary>
    public bool HasData => IsPrimary || Progress.IsSeeded;

    /// <summary>Gets whether anything was ever written. A store starts at revision 1, and a log at position 0.
    /// </summary>
    public bool IsWritten => FirstKept is null ? !RevisionGaps.IsUnwritten(Revision) : Revision > 0;

    /// <summary>Gets the first position that a log keeps; null for a store.</summary>
    public virtual long? FirstKept => null;

    /// <summary>Gets whether an import from etcd has the staging key space, which excludes links.</summary>
    public virtual bool IsImporting => false;

    public int Format => IsGuarded ? GroupFormat.Guarded
        : IsRecorded ? (IsSegmented ? GroupFormat.Segmented : GroupFormat.Recorded)
        : IsUpgraded ? GroupFormat.Upgraded : Geo.Version == 0 ? GroupFormat.Revisions : GroupFormat.Links;

    public abstract byte[] Encode();

    /// <summary>Encodes a log's retention and consumers for a copy that ends at a position. Empty if it has none; null
    /// if the group cannot have any.</summary>
    public virtual byte[]? SettingsAt(long revision) => null;

    /// <summary>Gets the timestamp through which the group has every change of its history.</summary>
    public HybridTimestamp ClockAt(HybridTimestamp logTime) => IsPrimary ? logTime : new(Progress.Closed);

    /// <summary>Gets how many writes a distance between two revisions stands for.</summary>
    public virtual long? WritesIn(long? distance) => distance;

    /// <summary>Makes later histories exceed an epoch.</summary>
    public void LearnEpoch(long epoch) => KnownEpoch = (int)Math.Clamp(epoch, KnownEpoch, HistoryIds.LastEpoch);

    /// <summary>Gets the link state of a copy without links. It keeps the epoch, below which no former standby would
    /// follow it. Older formats cannot store that.</summary>
    public GeoState WithoutLinks() => IsUpgraded ? GeoState.None with { Epoch = Geo.Epoch } : GeoState.None;

    /// <summary>Branches the history at the current revision.</summary>
    public virtual void BeginEpoch(long random, HybridTimestamp after)
    {
        // A standby learns the source's epochs before it has reached them.
        Epochs =
        [
            .. Epochs.Select(epoch => epoch with { AfterRevision = Math.Min(epoch.AfterRevision, Revision) }),
            new(HistoryIds.Next(HistoryId, random, NextEpoch), Revision, after),
        ];
        if (Segments is not [])
        {
            BeginSegment(HistorySegments.IdOf(random, HistoryId));
        }
    }

    /// <summary>Applies an entry of the format gate. From format 6 on, it starts a segment with its random bits.
    /// </summary>
    public void MoveTo(int format, in ApplyContext context, long random)
    {
        IsUpgraded |= format >= GroupFormat.Upgraded;
        IsRecorded |= format >= GroupFormat.Recorded;
        IsSegmented |= format >= GroupFormat.Segmented;
        IsGuarded |= format >= GroupFormat.Guarded;
        Segments = IsSegmented && Segments is [] ? HistorySegments.Anonymous : Segments;
        if (IsPrimary && Segments is not [])
        {
            _segmentTerm = _randomTerm = context.Id.Term.Value;
            BeginSegment(HistorySegments.IdOf(random, context.Id.Index.Value));
        }
    }

    /// <summary>Notes a quorum recovery. A draining primary may have lost the end of its switchover and later writes,
    /// so only a promotion may let it write again.</summary>
    public void Recovered(long incarnation)
    {
        if (incarnation > Incarnation && Geo.Attempt > 0)
        {
            Geo = Geo with { Attempt = 0, Version = Geo.Version + 1 };
        }

        Incarnation = Math.Max(Incarnation, incarnation);
    }

    public void BeginSegment(long id)
    {
        Segments = HistorySegments.Begin(Segments, id, Revision);
        if (IsSegmented && Geo.Mesh is not null && Progress.Merge is { } merge)
        {
            Progress = Progress with
            {
                Merge = merge with
                {
                    Segments = HistorySegments.Begin(merge.Segments, id, merge.Sequence),
                    TermOrigin = this.Has(Feature.TermOrigins) ? id : null,
                },
            };
        }
    }

    /// <summary>Lets the current term write as the cluster's own origin in an active-active link.</summary>
    public void ResumeOrigin()
    {
        if (Progress.Merge is { } merge)
        {
            Progress = Progress with { Merge = merge with { TermOrigin = null } };
        }
    }

    /// <summary>Starts a segment before the first entry of a term is executed.</summary>
    /// <remarks>It covers the writes that did not wait for the leader's random bits, such as expiries.</remarks>
    public void EnterTerm(in ApplyContext context)
    {
        if (context.Id.Term.Value != _segmentTerm && Segments is not [] && IsPrimary)
        {
            _segmentTerm = context.Id.Term.Value;
            BeginSegment(HistorySegments.IdOf(context.Timestamp.Value, context.Id.Index.Value));
        }
    }

    /// <summary>Tells whether the leader of a term must still give its random bits. An idle group without links is
    /// spared the entry.</summary>
    public bool NeedsSegment(Term term, bool hasWrites) => term.Value != _randomTerm && Segments is not [] && IsPrimary
        && (hasWrites || Geo.Links.Length > 0);

    /// <summary>Takes the segments of copied changes, which are null if the source has no identity.</summary>
    public void ContinueSegments(HistorySegment[]? received, long from, long through)
    {
        if (Segments is not [] && (received is not null || (through > from && Segments[^1].Id != 0)))
        {
            Segments = HistorySegments.Continue(Segments, received ?? [new(0, from)]);
        }
    }

    /// <summary>Tells whether this state includes a position. A history id of 0 means the current one.</summary>
    /// <returns>None if it does, FutureRevision if a later state may, otherwise why no state will.</returns>
    public StoreError Check(in StorePosition position)
    {
        long id = position.HistoryId;
        if (id == 0 || id == HistoryId)
        {
            return position.Revision <= Revision ? StoreError.None : StoreError.FutureRevision;
        }

        for (int i = 1; i < Epochs.Length; i++)
        {
            // A recovered node may have committed entries that the lost majority replaced. The replacements can have
            // the same revisions, but have later timestamps.
            if (Epochs[i - 1].HistoryId == id && position.Revision <= Epochs[i].AfterRevision
                && position.Timestamp <= Epochs[i].AfterTimestamp)
            {
                return position.Revision <= Revision ? StoreError.None : StoreError.FutureRevision;
            }
        }

        return HistoryIds.LineageOf(id) != HistoryIds.LineageOf(HistoryId) ? StoreError.TokenForeign
            : position.Epoch > HistoryIds.EpochOf(HistoryId) ? StoreError.FutureRevision
            : StoreError.SessionLost;
    }

    /// <summary>Ends the metadata: the link state from format 3 on, then the number and fields of format 4.</summary>
    protected void WriteLinks(ref StrictWriter writer)
    {
        if (Format >= GroupFormat.Links)
        {
            writer.Write(JsonSerializer.SerializeToUtf8Bytes(Geo, LinkJson.Default.GeoState));
            writer.Write(JsonSerializer.SerializeToUtf8Bytes(Progress, LinkCommandJson.Default.CopyProgress));
        }

        if (IsUpgraded)
        {
            writer.Write(GroupFormat.Upgraded);
            if (IsRecorded)
            {
                NumberList.Write(ref writer, FormatTag, Format);
            }

            if (Segments is not [])
            {
                IEnumerable<long> pairs = Segments.SelectMany(segment => new[] { segment.Id, segment.After });
                NumberList.Write(ref writer, [SegmentsTag, _segmentTerm, _randomTerm, .. pairs]);
            }

            if (PurgeIndex > 0)
            {
                NumberList.Write(ref writer, PurgeTag, PurgeIndex, PurgedRevision);
            }

            WriteUpgradedFields(ref writer);
            if (KnownEpoch > 0)
            {
                NumberList.Write(ref writer, [KnownEpochTag, KnownEpoch]);
            }
        }
    }

    protected void ReadLinks(ref StrictReader reader)
    {
        if (!reader.End)
        {
            Geo = JsonSerializer.Deserialize(reader.ReadBytesSpan(), LinkJson.Default.GeoState)!;
            Progress = JsonSerializer.Deserialize(reader.ReadBytesSpan(), LinkCommandJson.Default.CopyProgress)!;
        }

        IsUpgraded = !reader.End && reader.ReadByte() == GroupFormat.Upgraded;
        while (!reader.End)
        {
            long[] numbers = NumberList.Read(ref reader);
            if (numbers is [KnownEpochTag, long epoch])
            {
                LearnEpoch(epoch);
            }
            else if (numbers is [FormatTag, >= GroupFormat.Recorded and <= GroupFormat.Guarded] && IsUpgraded)
            {
                IsRecorded = true;
                IsSegmented = numbers[1] >= GroupFormat.Segmented;
                IsGuarded = numbers[1] >= GroupFormat.Guarded;
            }
            else if (numbers is [PurgeTag, > 0 and long index, long revision])
            {
                (PurgeIndex, PurgedRevision) = (index, revision);
            }
            else if (numbers is [SegmentsTag, long segmentTerm, long randomTerm, .. var pairs] && pairs.Length % 2 == 0)
            {
                (_segmentTerm, _randomTerm) = (segmentTerm, randomTerm);
                Segments = [.. pairs.Chunk(2).Select(pair => new HistorySegment(pair[0], pair[1]))];
            }
            else
            {
                ReadUpgradedField(numbers);
            }
        }
    }

    /// <summary>Writes the fields of formats 4 and 5, each as a <see cref="NumberList"/> that starts with a tag.
    /// </summary>
    protected virtual void WriteUpgradedFields(ref StrictWriter writer)
    {
    }

    /// <summary>Reads one such field. A field that was not stored keeps its default.</summary>
    protected virtual void ReadUpgradedField(long[] field) => throw new NewerFormatException(
        $"The state has field {field.FirstOrDefault()}, which this release does not know. Upgrade this node.");
}
