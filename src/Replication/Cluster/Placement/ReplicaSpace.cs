using Replication.Raft.Primitives;

namespace Replication.Cluster.Placement;

/// <summary>Tells whether this node has space for more replicas, and keeps track of their sizes.</summary>
/// <remarks>A copy that does not fit is refused or deleted, so the disk looks fine afterwards. The node must remember
/// the failure, or the planner would choose it again at once.</remarks>
internal sealed class ReplicaSpace(IPlacementNode node, TimeSpan refillAfter)
{
    private const int SizesPerReport = 64;

    // A node needs this long to delete a replica, clean its write-ahead log, measure its disk and report.
    private static readonly TimeSpan FreeingTime = TimeSpan.FromSeconds(10);
    private volatile ReplicaSizes _sizes = ReplicaSizes.Unknown;
    private Dictionary<(GroupId Group, long Generation), (long Bytes, TimeSpan At)> _copyStarts = [];
    private int _cursor;
    private int _refusedCopies;
    private TimeSpan _refillAt;
    private bool _hasFailedCopy;

    /// <summary>Gets whether the disk is below its reserve, or a recent copy did not fit. Thread-safe.</summary>
    public bool IsFull => node.IsDiskFull || Volatile.Read(ref _hasFailedCopy);

    /// <summary>Gets the sizes that the groups' leaders have reported. Thread-safe.</summary>
    public ReplicaSizes Sizes => _sizes;

    public void Step(PlacementState state, TimeSpan clock)
    {
        int refused = node.RefusedCopies;
        if ((refused != _refusedCopies || node.IsDiskFull) && state.Moving.Any(group => group.Move!.To == node.Id))
        {
            _refillAt = clock + refillAfter;
        }

        _refusedCopies = refused;
        Volatile.Write(ref _hasFailedCopy, clock < _refillAt);
        (var bytes, var departures) = _sizes;
        if (bytes.Count <= state.Count && departures.IsEmpty && !state.Moving.Any())
        {
            return;
        }

        _sizes = new ReplicaSizes(
            bytes.Count > state.Count ? bytes.RemoveRange(bytes.Keys.Where(id => state.Find(id) is null)) : bytes,
            departures.RemoveRange(departures.Where(each => each.Value < clock).Select(each => each.Key)).SetItems(
                state.Moving.Select(group => KeyValuePair.Create((group.Id, group.Move!.From), clock + FreeingTime))));
    }

    public void Received(SpaceReport? report)
    {
        if (report is { Sizes.Count: > 0 })
        {
            _sizes = _sizes with
            {
                Bytes = _sizes.Bytes.SetItems(report.Sizes.Select(size => KeyValuePair.Create(size.Group, size.Bytes))),
            };
        }
    }

    /// <summary>Measures the moving groups, and the next few of this node's other placed groups.</summary>
    public SpaceReport? Report(PlacementState state, IReadOnlyList<PlacedGroup> local, TimeSpan clock)
    {
        if (node.FreeBytes is not long free)
        {
            return null;
        }

        _cursor = _cursor + SizesPerReport < local.Count ? _cursor + SizesPerReport : 0;
        IEnumerable<GroupSize> sizes =
            from id in local.Skip(_cursor).Take(SizesPerReport).Concat(state.Moving).Select(each => each.Id).Distinct()
            let status = node.StatusOf(id)
            where status is { Raft.Role: RaftRole.Leader }
            select new GroupSize(id, status.DataBytes);

        // Each executor measures the disk by itself, so the two values may disagree near the reserve.
        free = node.IsDiskFull ? Math.Clamp(free, -SpaceReport.MaxBytes, -1) : Math.Clamp(free, 0, SpaceReport.MaxBytes);
        SpaceReport report = new(free, [.. sizes], MeasureCopies(state, clock));
        Received(report);
        return report;
    }

    private List<CopyProgress> MeasureCopies(PlacementState state, TimeSpan clock)
    {
        var starts = _copyStarts;
        _copyStarts = [];
        List<CopyProgress> copies = [];
        foreach (PlacedGroup group in state.Moving.Where(group => group.Move!.To == node.Id))
        {
            long bytes = node.StatusOf(group.Id)?.DataBytes ?? 0;
            if (!starts.TryGetValue((group.Id, group.Generation), out var start) || bytes <= start.Bytes)
            {
                start = (bytes, clock);
            }

            _copyStarts[(group.Id, group.Generation)] = start;
            double rate = clock > start.At ? (bytes - start.Bytes) / (clock - start.At).TotalSeconds : 0;
            copies.Add(new CopyProgress(group.Id, bytes, (long)Math.Min(rate, SpaceReport.MaxBytes)));
        }

        return copies;
    }
}
