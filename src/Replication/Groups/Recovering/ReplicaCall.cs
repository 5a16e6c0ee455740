using Replication.Groups.Scheduling;

namespace Replication.Groups.Recovering;

/// <summary>Runs one attempt at a step on a replica's executor. Any thread may poll for its end.</summary>
internal sealed class ReplicaCall(Func<ReplicaGroup, bool> attempt) : ExecutorItem
{
    private volatile bool _hasEnded;

    public override ReplicaGroup? Addressee => Replica;

    public bool HasEnded => _hasEnded;

    /// <summary>Gets whether the step is done; valid once the attempt has ended.</summary>
    public bool IsDone { get; private set; }

    private ReplicaGroup? Replica { get; set; }

    /// <summary>Posts the attempt. It fails if there is no replica.</summary>
    public void Post(ReplicaGroup? replica, IInbox? executor)
    {
        (Replica, _hasEnded) = (replica, replica is null);
        if (replica is not null)
        {
            executor!.Post(this);
        }
    }

    public override void Deliver(GroupExecutor executor)
    {
        IsDone = attempt(Replica!);
        _hasEnded = true;
    }

    public override void Refuse(Exception error) => _hasEnded = true;
}
