using Replication.Groups.Scheduling;

namespace Replication.Groups;

/// <summary>Gives a group a turn, after another thread has changed something that the group reads.</summary>
internal sealed class WakeCommand(ReplicaGroup group) : ExecutorItem
{
    public override ReplicaGroup? Addressee => group;

    public override void Deliver(GroupExecutor executor) => group.Slot.Wake();
}
