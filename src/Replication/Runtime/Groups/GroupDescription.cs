namespace Replication.Hosting;

/// <summary>A group in the result of <see cref="ReplicaHost.ListGroups"/>.</summary>
/// <param name="Kind">Its kind.</param>
/// <param name="StateMachineType">The type of a state machine that was created at run time; otherwise empty.</param>
/// <param name="Status">Its name and current state on this node.</param>
public sealed record GroupDescription(GroupKind Kind, string StateMachineType, GroupStatus Status);
