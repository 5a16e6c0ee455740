using Replication.Geo.State;
using Replication.Raft.Primitives;

namespace Replication.Geo.Shell;

/// <summary>Bounds what a standby node lacks, without synchronized clocks. Thread-safe.</summary>
/// <remarks>The reply to a probe sent at local time s names the primary's position. Once this node has applied that
/// position, it has every write acknowledged before s.</remarks>
internal sealed class RecoveryPoint(LinkedReplica replica)
{
    private const int MaxPending = 256;

    private readonly Lock _gate = new();
    private List<(Instant SentAt, LinkPosition Position)> _pending = [];
    private Instant? _provenAt;
    private Guid? _source;

    /// <summary>Gets the bound for a state captured after this call; null if unknown or not a standby.</summary>
    public TimeSpan? Age =>
        replica.Head is { Geo.Role: GeoRole.Standby, HasData: true } && ProvenAt is { } at ? replica.Since(at) : null;

    public Instant? ProvenAt
    {
        get
        {
            lock (_gate)
            {
                Settle();
                return _provenAt;
            }
        }
    }

    public void Add(Instant sentAt, LinkPosition position, Guid source)
    {
        lock (_gate)
        {
            Settle();
            if (source != _source)
            {
                return;
            }

            // Dropping a probe only makes the bound coarser. Those of another history may never be reached.
            _pending.RemoveAll(probe => !MayPrecede(probe.Position, position));
            _pending = _pending.Count < MaxPending ? _pending : [.. _pending.Where((_, at) => at % 2 == 0)];
            _pending.Add((sentAt, position));
        }
    }

    private bool MayPrecede(LinkPosition earlier, LinkPosition later) =>
        earlier.Point.HistoryId == later.Point.HistoryId && earlier.Revision <= later.Revision
        && (replica.Head is not { HasData: true } head || head.Revision < earlier.Revision
            || HistorySegments.Agrees(head.Segments, earlier.Revision, earlier.SegmentId));

    private void Settle()
    {
        // A new source may have acknowledged writes while this cluster was current with the former one.
        if (replica.State.Source?.Peer.ClusterId is { } source && source != _source)
        {
            (_source, _provenAt, _pending) = (source, null, []);
        }

        while (_pending is [var first, ..] && replica.Includes(first.Position))
        {
            _provenAt = Instant.Max(_provenAt ?? first.SentAt, first.SentAt);
            _pending.RemoveAt(0);
        }
    }
}
