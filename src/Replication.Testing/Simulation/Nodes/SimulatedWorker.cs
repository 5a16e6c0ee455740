using Replication.Groups.Scheduling;
using Replication.Testing.Simulation.Events;
using Replication.Testing.Simulation.Probes;
using Replication.Testing.Simulation.Randomness;

namespace Replication.Testing.Simulation.Nodes;

/// <summary>A serial queue whose items run off the executor. Time passes before an item runs, and again before the
/// executor learns of it, so turns see both states.</summary>
internal sealed class SimulatedWorker : SimulationActor, IInbox
{
    private const int RunKind = 1;
    private const int DoneKind = 2;
    private const int SlowestNode = 3;
    private const long Millisecond = 1_000_000;
    private readonly NodeProcess _process;
    private readonly SimulatedCluster _cluster;
    private readonly RandomStream _random;
    private readonly bool _isSlow;
    private readonly Queue<InboxItem> _items = new();
    private readonly Queue<InboxItem> _results = new();

    /// <summary>Creates a worker.</summary>
    /// <param name="process">The process that it lives and dies with.</param>
    /// <param name="index">Distinguishes the workers of one process.</param>
    /// <param name="isSlow">Whether some items take long while faults last.</param>
    public SimulatedWorker(NodeProcess process, int index, bool isSlow)
    {
        (_process, _cluster, _isSlow) = (process, process.Node.Cluster, isSlow);
        Number = 10_000 + (100 * process.Node.Number) + index;
        _random = new(_cluster.Config.Seed, RandomPurpose.Worker, ((long)process.Node.Boots << 32) + Number);
    }

    public override int Node => _process.Node.Number;

    /// <summary>Gets whether the caller is inside an item of this worker.</summary>
    public bool IsRunning { get; private set; }

    public void Post(InboxItem item)
    {
        item.Next = null;
        _items.Enqueue(item);
        if (_items.Count == 1)
        {
            Schedule(RunKind);
        }
    }

    public override void Handle(in SimulationEvent due)
    {
        if (_process.IsGone)
        {
            return;
        }

        if (_process.Node.IsPaused)
        {
            _cluster.Schedule(this, _process.Node.PausedUntil, due.Kind);
        }
        else if (due.Kind == RunKind)
        {
            IsRunning = true;
            _process.Home.BeginHold(_results);
            BackgroundWorker.Run(_items.Peek());
            _process.Home.EndHold();
            IsRunning = false;
            Schedule(DoneKind);
        }
        else
        {
            Finish();
        }
    }

    private void Finish()
    {
        _items.Dequeue();
        while (_results.TryDequeue(out InboxItem? result))
        {
            _process.Home.Post(result);
        }

        if (_items.Count > 0)
        {
            Schedule(RunKind);
        }
    }

    private void Schedule(int kind)
    {
        long delay = _random.Exponential(20_000) * _process.Node.Slowness;

        // One node is slow all the time, so that it has a backlog when other things happen to it.
        if (_isSlow && !_cluster.Workload.IsStopped && (Node == SlowestNode || _random.Chance(0.1)))
        {
            long milliseconds = _random.LogBetween(1, _random.Chance(0.03) ? 5_000 : 100);
            delay += milliseconds * Millisecond;
            if (milliseconds > _cluster.Config.WriteTimeoutMilliseconds && _process.Node.IsLeader)
            {
                _cluster.Probes.Reached(Probe.LeaderMachineStuck);
            }
        }

        _cluster.Schedule(this, _cluster.Now + delay, kind);
    }
}
