using System.Threading.Tasks.Sources;
using Replication.Groups;
using Replication.Groups.Scheduling;
using Replication.Groups.Shell;

namespace Replication.Testing.Simulation.Nodes;

/// <summary>A query on a state machine's worker. Its caller continues on the simulation's thread.</summary>
internal sealed class SimulatedQuery<T>(ReplicaGroup group, Func<T> query) : ExecutorItem, IValueTaskSource<T>
{
    private ManualResetValueTaskSourceCore<T> _source;

    public ValueTask<T> Task => new(this, _source.Version);

    public override void Deliver(GroupExecutor executor)
    {
        if (!group.Snapshots.TryDefer(this))
        {
            group.Applying.Query(Run, Refuse);
        }
    }

    // A group that stops also refuses a query that has run, if the worker has not reported back yet.
    public override void Refuse(Exception error)
    {
        if (GetStatus(_source.Version) == ValueTaskSourceStatus.Pending)
        {
            _source.SetException(HostErrors.For(error));
        }
    }

    public T GetResult(short token) => _source.GetResult(token);

    public ValueTaskSourceStatus GetStatus(short token) => _source.GetStatus(token);

    public void OnCompleted(
        Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
        _source.OnCompleted(continuation, state, token, flags);

    private void Run()
    {
        try
        {
            _source.SetResult(query());
        }
        catch (Exception error)
        {
            _source.SetException(error);
        }
    }
}
