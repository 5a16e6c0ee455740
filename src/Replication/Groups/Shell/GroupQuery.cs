using Replication.Groups.Repair;
using Replication.Groups.Scheduling;

namespace Replication.Groups.Shell;

/// <summary>A query that runs on the state machine's worker, between two commands.</summary>
/// <typeparam name="T">Its result.</typeparam>
internal sealed class GroupQuery<T>(ReplicaGroup group, Func<T> query, CancellationToken cancellationToken)
    : ExecutorItem
{
    private readonly TaskCompletionSource<T> _source = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public Task<T> Task => _source.Task;

    public override ReplicaGroup? Addressee => group;

    public override void Deliver(GroupExecutor executor)
    {
        if (!RefuseIfDamaged() && !group.Snapshots.TryDefer(this))
        {
            group.Applying.Query(Run, Refuse);
        }
    }

    public override void Refuse(Exception error) =>
        _source.TrySetException(error as Replication.QuorumUnavailableException ?? HostErrors.For(error));

    private bool RefuseIfDamaged()
    {
        Exception? damage = group.Repair?.Damage;
        if (damage is not null)
        {
            Refuse(GroupRepair.Refusal(group.Name, damage, group.Status.Raft.Leader));
        }

        return damage is not null;
    }

    private void Run()
    {
        if (cancellationToken.IsCancellationRequested)
        {
            _source.TrySetCanceled(cancellationToken);
            return;
        }

        if (RefuseIfDamaged())
        {
            return;
        }

        try
        {
            _source.TrySetResult(query());
        }
        catch (Exception error)
        {
            // The query is the caller's code: its error is the caller's, the group goes on.
            _source.TrySetException(error);
        }
    }
}
