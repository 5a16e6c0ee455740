using Replication.Groups;
using Replication.Primitives;

namespace Replication.Hosting;

/// <summary>A group of a host, as <see cref="ReplicaHost.ListGroups"/> shows it.</summary>
/// <param name="Kind">What it is.</param>
/// <param name="StateMachineType">The type of a state machine that was created while the host ran; else empty.</param>
/// <param name="Status">What it is on this node at this moment, with its name.</param>
public sealed record GroupDescription(GroupKind Kind, string StateMachineType, GroupStatus Status);
