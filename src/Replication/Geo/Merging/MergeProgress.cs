using System.Text.Json.Serialization;
using Replication.Geo.State;
using Replication.Kv.History;

namespace Replication.Geo.Merging;

/// <summary>The replicated counters and cursors of an active-active link.</summary>
/// <param name="Origin">Identifies this cluster as a writer. It changes whenever the cluster may have forgotten its
/// own writes: when it joins again, and in each new epoch.</param>
/// <param name="Peers">One entry for each peer.</param>
internal sealed record MergeProgress(
    [property: JsonPropertyName("Origin")] long Origin,
    [property: JsonPropertyName("Peers")] PeerProgress[] Peers)
{
    /// <summary>Gets the number of the last change to a key's state, whether written or merged here.</summary>
    [JsonPropertyName("Sequence")]
    public long Sequence { get; init; }

    /// <summary>Gets the highest timestamp written or merged here. Local writes are stamped above it.</summary>
    [JsonPropertyName("Clock")]
    public long Clock { get; init; }

    [JsonPropertyName("Tombstones")]
    public long Tombstones { get; init; }

    [JsonPropertyName("Conflicts")]
    public long Conflicts { get; init; }

    [JsonPropertyName("DiscardedConflicts")]
    public long DiscardedConflicts { get; init; }

    [JsonPropertyName("ConflictBytes")]
    public long ConflictBytes { get; init; }

    /// <summary>Gets the memory that the rows count against the quota.</summary>
    [JsonPropertyName("IndexBytes")]
    public long IndexBytes { get; init; }

    /// <summary>Gets the identity of the sequence numbers; null until a segment begins.</summary>
    [JsonPropertyName("Segments")]
    public HistorySegment[]? Segments { get; init; }

    /// <summary>Gets what stands for <see cref="Origin"/> in the states of the keys that the current term writes; null
    /// if its leader has proved that the cluster lost no writes.</summary>
    /// <remarks>A write replaces its origin's earlier ones, so after a rollback it would replace lost writes that it
    /// never saw. Each such stand-in stays in the states, which is why it is used only without that proof.</remarks>
    [JsonPropertyName("TermOrigin")]
    public long? TermOrigin { get; init; }

    /// <summary>Gets the progress of a store that has a mesh.</summary>
    public static MergeProgress Of(GroupHead head)
    {
        // A new epoch may use sequence numbers again, so what peers acknowledged before means nothing.
        long origin = Mix(head.Geo.Mesh!.Self.Id, head.HistoryId);
        MergeProgress stored = head.Progress.Merge ?? new(origin, []);
        return stored.Origin == origin ? stored : stored with
        {
            Origin = origin,
            Peers = Array.ConvertAll(stored.Peers, peer => peer with { Acknowledged = 0, Collected = 0 }),
        };
    }

    /// <summary>Gets the id with which a store would join now. Repeated attempts agree on it.</summary>
    public static long NextMemberId(GroupHead head) => Mix(head.Geo.Version, head.HistoryId);

    /// <summary>Gets the epoch of this cluster that a peer's cursor is in; 0 if the peer has merged nothing.</summary>
    public static int EpochOf(GroupHead head, MergeCursor cursor) =>
        cursor.Origin == 0 ? 0 : HistoryIds.EpochOf(unchecked(cursor.Origin - Mix(head.Geo.Mesh!.Self.Id, 0)));

    /// <summary>Tells whether a peer has merged changes that this cluster no longer has, and would not send back.
    /// </summary>
    public static bool HasLost(GroupHead head, MergeCursor cursor, MergeProof? proof)
    {
        MergeProgress own = Of(head);
        return cursor.Origin != own.Origin
            ? EpochOf(head, cursor) > head.Epoch
            : Math.Max(cursor.Sequence, proof?.Sequence ?? 0) > own.Sequence
                || (proof is { } seen && HistorySegments.IdAt(own.Segments, seen.Sequence) != seen.Segment);
    }

    public PeerProgress? Find(long member) => Array.Find(Peers, peer => peer.Member == member);

    public MergeProgress With(PeerProgress peer) =>
        this with { Peers = Array.ConvertAll(Peers, each => each.Member == peer.Member ? peer : each) };

    /// <summary>Tells whether a peer with this cursor may lack a tombstone that is gone here. Merging with it could
    /// bring deleted keys back.</summary>
    public bool HasLeftBehind(PeerProgress peer, MergeCursor cursor) =>
        peer.IsExpired || cursor.In(Origin) < peer.Collected;

    private static long Mix(long first, long second) => unchecked((first * (long)0x9E3779B97F4A7C15) + second);
}

/// <summary>What a cluster has exchanged with one peer.</summary>
/// <param name="Member">The peer's id.</param>
/// <param name="JoinedAt">The log time at which it joined, in Unix milliseconds.</param>
internal sealed record PeerProgress(
    [property: JsonPropertyName("Member")] long Member,
    [property: JsonPropertyName("JoinedAt")] long JoinedAt)
{
    /// <summary>Gets how far the peer's changes are merged here.</summary>
    [JsonPropertyName("Cursor")]
    public MergeCursor Cursor { get; init; }

    /// <summary>Gets the peer's position when the cursor last moved. Needs format 6.</summary>
    [JsonPropertyName("Proof")]
    public MergeProof? Proof { get; init; }

    /// <summary>Gets the local sequence number through which the peer has merged, counted only once everything that
    /// it had at that moment is merged here.</summary>
    [JsonPropertyName("Acknowledged")]
    public long Acknowledged { get; init; }

    /// <summary>Gets the sequence number of the last tombstone collected since the peer joined.</summary>
    [JsonPropertyName("Collected")]
    public long Collected { get; init; }

    [JsonPropertyName("IsExpired")]
    public bool IsExpired { get; init; }

    /// <summary>Gets by how many milliseconds a refused timestamp was ahead; 0 without an alarm.</summary>
    [JsonPropertyName("AlarmSkew")]
    public long AlarmSkew { get; init; }

    /// <summary>Gets the progress after a batch of the peer is merged through a sequence number.</summary>
    public PeerProgress Advance(MergeBatch batch, long through)
    {
        // Until the end, the sender may still have writes from before it acknowledged.
        long acknowledged = through == batch.End.Sequence ? batch.Merged.In(batch.Pull.Origin) : 0;
        return this with
        {
            Cursor = batch.End with { Sequence = through },
            Proof = batch.EndProof,
            Acknowledged = Math.Max(acknowledged, Cursor.Origin == batch.End.Origin ? Acknowledged : 0),
        };
    }
}
