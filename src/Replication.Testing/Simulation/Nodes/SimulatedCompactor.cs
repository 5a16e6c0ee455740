using Replication.Groups.Scheduling;
using Replication.Testing.Simulation.Events;
using Replication.Testing.Simulation.Randomness;

namespace Replication.Testing.Simulation.Nodes;

/// <summary>The compaction queue of a process. A step makes its calls at once. They become durable, and the executor
/// learns of them, after the disk's time has passed.</summary>
internal sealed class SimulatedCompactor : SimulationActor, IInbox
{
    private const int RunKind = 1;
    private const int DoneKind = 2;
    private const long WakeNanoseconds = 20_000;
    private const long Millisecond = 1_000_000;
    private readonly NodeProcess _process;
    private readonly SimulatedNode _node;
    private readonly RandomStream _random;
    private readonly Queue<InboxItem> _items = new();
    private readonly Queue<InboxItem> _results = new();
    private long _position;
    private bool _hasFailed;

    public SimulatedCompactor(NodeProcess process, int index)
    {
        (_process, _node) = (process, process.Node);
        Number = 10_000 + (100 * _node.Number) + index;
        _random = new(Cluster.Config.Seed, RandomPurpose.Worker, ((long)_node.Boots << 32) + Number);
    }

    public override int Node => _node.Number;

    private SimulatedCluster Cluster => _node.Cluster;

    public void Post(InboxItem item)
    {
        item.Next = null;
        _items.Enqueue(item);
        if (_items.Count == 1)
        {
            ScheduleRun();
        }
    }

    public override void Handle(in SimulationEvent due)
    {
        if (_process.IsGone)
        {
            return;
        }

        if (due.Kind == DoneKind)
        {
            Finish();
        }
        else if (_node.IsPaused)
        {
            Cluster.Schedule(this, _node.PausedUntil, RunKind);
        }
        else
        {
            Run();
        }
    }

    // Some steps start late, so that checkpoints and installations overtake them.
    private void ScheduleRun()
    {
        bool isLate = !Cluster.Workload.IsStopped && _random.Chance(0.02);
        long delay = isLate ? _random.LogBetween(1, 200) * Millisecond : _random.Exponential(WakeNanoseconds);
        Cluster.Schedule(this, Cluster.Now + delay, RunKind);
    }

    private void Run()
    {
        NodeDisk disk = _node.Disk;
        (long before, long failedCalls) = (disk.Position, disk.FailedCalls);
        _process.Home.BeginHold(_results);
        BackgroundWorker.Run(_items.Peek());
        _process.Home.EndHold();
        (_position, _hasFailed) = (disk.Position > before ? disk.Position : 0, disk.FailedCalls > failedCalls);
        Cluster.Schedule(this, _position > 0 ? _node.DeviceTime(1) : Cluster.Now + WakeNanoseconds, DoneKind);
    }

    private void Finish()
    {
        if (_position > 0)
        {
            _node.Disk.Settle(_position);
        }

        if (_hasFailed)
        {
            _node.ExpectStop();
        }

        _items.Dequeue();
        while (_results.TryDequeue(out InboxItem? result))
        {
            _process.Home.Post(result);
        }

        if (_items.Count > 0)
        {
            ScheduleRun();
        }
    }
}
