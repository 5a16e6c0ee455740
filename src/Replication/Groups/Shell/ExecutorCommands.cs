using Replication.Groups.Scheduling;
using Replication.Raft.Primitives;

namespace Replication.Groups.Shell;

/// <summary>Hands the leadership of a group over.</summary>
internal sealed class TransferCommand(ReplicaGroup group, NodeId target) : ExecutorItem
{
    public override ReplicaGroup? Addressee => group;

    public override void Deliver(GroupExecutor executor) => group.TransferLeadership(target);
}

/// <summary>Asks a group for a checkpoint.</summary>
internal sealed class CheckpointCommand(ReplicaGroup group) : ExecutorItem
{
    public override ReplicaGroup? Addressee => group;

    public override void Deliver(GroupExecutor executor) => group.Checkpoints.Request();
}

/// <summary>Hands all leadership over.</summary>
internal sealed class HandOverCommand : ExecutorItem
{
    public override void Deliver(GroupExecutor executor) => executor.BeginHandOver();
}

/// <summary>Refuses new work from now on.</summary>
internal sealed class StopCommand : ExecutorItem
{
    public override void Deliver(GroupExecutor executor) => executor.BeginStop();
}

/// <summary>The host failed elsewhere: this executor stops too.</summary>
internal sealed class FailCommand(Exception error) : ExecutorItem
{
    public override void Deliver(GroupExecutor executor) => executor.Fail(error);
}

/// <summary>Takes a new group over.</summary>
internal sealed class AddCommand(ReplicaGroup group) : ExecutorItem
{
    public override void Deliver(GroupExecutor executor) => executor.Add(group);
}

/// <summary>Gives a group up, and has what is left of it removed in the background.</summary>
/// <param name="group">The group.</param>
/// <param name="removal">What its calls end with.</param>
/// <param name="gone">Completed when nothing is left.</param>
/// <param name="removeRest">The work in the background; what was begun for the group before is done by then.</param>
internal sealed class RemoveCommand(
    ReplicaGroup group, Exception removal, TaskCompletionSource gone, Action removeRest) : ExecutorItem
{
    public override void Deliver(GroupExecutor executor)
    {
        executor.Remove(group, removal);
        group.RunLast(new Rest(executor.Turn.Home, group.Name, gone, removeRest));
    }

    public override void Refuse(Exception error) => gone.TrySetException(HostErrors.For(error));

    private sealed class Rest(IInbox home, string name, TaskCompletionSource gone, Action remove) : BackgroundItem(home)
    {
        protected override string Name => $"The removal of group {name}";

        protected override void Work()
        {
            try
            {
                remove();
                gone.TrySetResult();
            }
            catch (Exception error)
            {
                gone.TrySetException(HostErrors.For(error));
                throw;
            }
        }

        protected override void Completed(GroupExecutor executor)
        {
            // Whoever waits was told before: the executor may have ended by now.
        }
    }
}
