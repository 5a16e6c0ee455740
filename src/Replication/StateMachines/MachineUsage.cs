namespace Replication.StateMachines;

/// <summary>The resources that a state machine holds at one moment.</summary>
/// <param name="UnwrittenBytes">See <see cref="ICheckpointedStateMachine.UnwrittenBytes"/>.</param>
/// <param name="CheckpointBytes">See <see cref="ICheckpointedStateMachine.CheckpointBytes"/>.</param>
/// <param name="IndexBytes">See <see cref="ICheckpointedStateMachine.IndexBytes"/>.</param>
/// <param name="HasReclaimableSpace">See <see cref="ICheckpointedStateMachine.HasReclaimableSpace"/>.</param>
/// <param name="Cleanup">See <see cref="ICheckpointedStateMachine.Cleanup"/>.</param>
internal readonly record struct MachineUsage(
    long UnwrittenBytes, long CheckpointBytes, long IndexBytes, bool HasReclaimableSpace, PendingCleanup Cleanup)
{
    /// <inheritdoc cref="ICheckpointedStateMachine.ReplayBytes"/>
    public long ReplayBytes { get; init; }

    /// <inheritdoc cref="ICheckpointedStateMachine.HasKeysOnDisk"/>
    public bool HasKeysOnDisk { get; init; }

    /// <inheritdoc cref="ICheckpointedStateMachine.SessionBytes"/>
    public long SessionBytes { get; init; }

    /// <inheritdoc cref="ICheckpointedStateMachine.RecentWriteBytes"/>
    public long RecentWriteBytes { get; init; }

    public static MachineUsage Of(ICheckpointedStateMachine machine) => new(
        machine.UnwrittenBytes, machine.CheckpointBytes, machine.IndexBytes, machine.HasReclaimableSpace,
        machine.Cleanup)
    {
        ReplayBytes = machine.ReplayBytes,
        SessionBytes = machine.SessionBytes,
        RecentWriteBytes = machine.RecentWriteBytes,
        HasKeysOnDisk = machine.HasKeysOnDisk,
    };
}

/// <summary>Deleted data that a state machine frees only when further entries are applied.</summary>
/// <param name="Payload">An entry that frees a part of it and has no visible effect.</param>
/// <param name="Entries">How many such entries free all of it.</param>
internal readonly record struct PendingCleanup(byte[]? Payload, long Entries);
