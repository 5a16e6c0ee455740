using Replication.Groups.Scheduling;

namespace Replication.Groups;

/// <summary>What every part of a group is given: identity, settings and read-only views. It holds no state of its
/// own.</summary>
internal sealed record GroupContext(
    string Name, GroupId Id, GroupSettings Settings, TurnContext Turn, RaftView Raft, GroupSlot Slot);
