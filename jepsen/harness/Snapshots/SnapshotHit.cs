namespace Harness.Snapshots;

/// <summary>Nodes that were ended while a member was to take a snapshot.</summary>
/// <param name="Victims">Who, in words: <c>the receiver</c>, <c>the sender</c> or <c>all</c>.</param>
/// <param name="Stage">How far that member was.</param>
internal sealed record SnapshotHit(string Victims, SnapshotStage Stage)
{
    /// <inheritdoc/>
    public override string ToString() => Stage switch
    {
        SnapshotStage.Transfer => $"{Victims} in the transfer",
        SnapshotStage.Installation => $"{Victims} in the installation",
        _ => $"{Victims} afterwards",
    };
}
