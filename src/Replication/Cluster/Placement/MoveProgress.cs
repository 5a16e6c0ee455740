namespace Replication.Cluster.Placement;

/// <summary>How far a move has come.</summary>
/// <param name="Group">The group, with its move.</param>
/// <param name="Phase">The current step.</param>
/// <param name="Obstacle">A sentence that says what the move waits for; null if it makes progress.</param>
internal sealed record MoveProgress(PlacedGroup Group, MovePhase Phase, string? Obstacle);

/// <summary>The steps of a move. The numbers are part of the wire format.</summary>
internal enum MovePhase : byte
{
    /// <summary>The target creates its replica, and the group's leader claims the move.</summary>
    Starting = 0,

    /// <summary>The target is a learner and receives the data.</summary>
    Copying = 1,

    /// <summary>The target takes over the vote.</summary>
    Switching = 2,

    /// <summary>The target is removed again.</summary>
    Cancelling = 3,
}
