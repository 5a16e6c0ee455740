namespace Replication.Placement;

/// <summary>Tells whether this node has space for more replicas.</summary>
/// <remarks>A copy that does not fit is refused or deleted, so the disk looks fine afterwards. The node must remember
/// the failure, or the planner would choose it again at once.</remarks>
internal sealed class ReplicaSpace(IPlacementNode node, TimeSpan refillAfter)
{
    private int _refusedCopies;
    private TimeSpan _refillAt;
    private bool _hasFailedCopy;

    /// <summary>Gets whether the disk is below its reserve, or a recent copy did not fit. Thread-safe.</summary>
    public bool IsFull => node.IsDiskFull || Volatile.Read(ref _hasFailedCopy);

    public void Step(PlacementState state, TimeSpan clock)
    {
        int refused = node.RefusedCopies;
        if ((refused != _refusedCopies || node.IsDiskFull) && state.Moving.Any(group => group.Move!.To == node.Id))
        {
            _refillAt = clock + refillAfter;
        }

        _refusedCopies = refused;
        Volatile.Write(ref _hasFailedCopy, clock < _refillAt);
    }
}
