using System.Text.Json;
using MessagePack;
using Replication.Codecs;
using Replication.Kv;
using Replication.Kv.History;
using Replication.Primitives;
using Replication.Storage.Engine;

namespace Replication.Geo.State;

/// <summary>The part of a store's or log's replicated metadata that links depend on. A published copy never changes.
/// </summary>
internal abstract record GroupHead : IEngineMetadata
{
    /// <summary>Gets or sets the store's revision, or the log's last position.</summary>
    public long Revision { get; set; }

    public HistoryEpoch[] Epochs { get; set; } = [];

    /// <summary>Gets or sets the cluster incarnation in which the current epoch began.</summary>
    public long Incarnation { get; set; }

    public GeoState Geo { get; set; } = GeoState.None;

    public CopyProgress Progress { get; set; } = CopyProgress.None;

    public long HistoryId => Epochs[^1].HistoryId;

    public bool IsPrimary => Geo.Role == GeoRole.Primary;

    /// <summary>Gets whether the group holds a whole state, which a new standby does not.</summary>
    public bool HasData => IsPrimary || Progress.IsSeeded;

    /// <summary>Gets the first position that a log keeps; null for a store.</summary>
    public virtual long? FirstKept => null;

    public virtual int Format => Geo.Version == 0 ? 2 : LinkCommand.Format;

    public abstract byte[] Encode();

    /// <summary>Gets the timestamp through which the group has every change of its history.</summary>
    public HybridTimestamp ClockAt(HybridTimestamp logTime) => IsPrimary ? logTime : new(Progress.Closed);

    /// <summary>Branches the history at the current revision.</summary>
    public void BeginEpoch(long random, HybridTimestamp after) => Epochs =
    [
        // A standby learns the source's epochs before it has reached them.
        .. Epochs.Select(epoch => epoch with { AfterRevision = Math.Min(epoch.AfterRevision, Revision) }),
        new(HistoryIds.Next(HistoryId, random), Revision, after),
    ];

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

    /// <summary>Writes the link state, if there is any, at the end of the metadata.</summary>
    protected void WriteLinks(ref MessagePackWriter writer)
    {
        if (Geo.Version > 0)
        {
            writer.Write(JsonSerializer.SerializeToUtf8Bytes(Geo, LinkJson.Default.GeoState));
            writer.Write(JsonSerializer.SerializeToUtf8Bytes(Progress, LinkJson.Default.CopyProgress));
        }
    }

    protected void ReadLinks(ref StrictReader reader)
    {
        if (!reader.End)
        {
            Geo = JsonSerializer.Deserialize(reader.ReadBytesSpan(), LinkJson.Default.GeoState)!;
            Progress = JsonSerializer.Deserialize(reader.ReadBytesSpan(), LinkJson.Default.CopyProgress)!;
        }
    }
}

/// <summary>A history, and the point at which it branched from the one before.</summary>
internal readonly record struct HistoryEpoch(long HistoryId, long AfterRevision, HybridTimestamp AfterTimestamp);
