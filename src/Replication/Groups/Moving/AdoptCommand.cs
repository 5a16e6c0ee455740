using Replication.Groups.Scheduling;
using Replication.Storage.Identity;

namespace Replication.Groups.Moving;

/// <summary>Turns a running replica into a placed one, without interrupting its calls.</summary>
/// <param name="group">The replica.</param>
/// <param name="record">Its new record, which is durable.</param>
/// <param name="adopted">Runs on the executor, before the replica's status shows the change.</param>
internal sealed class AdoptCommand(ReplicaGroup group, GroupRecord record, Action adopted) : ExecutorItem
{
    public override ReplicaGroup? Addressee => group;

    public override void Deliver(GroupExecutor executor)
    {
        group.BecomePlaced(record);
        adopted();
    }
}
