using Replication.Groups.Persistence;
using Replication.Groups.Scheduling;
using Replication.Testing.Simulation.Probes;

namespace Replication.Testing.Simulation.Nodes;

/// <content>Flushes of the log that overlap: each reaches the device, and leaves it, in its own time.</content>
internal sealed partial class SimulatedNode
{
    // In the order in which they were begun, until the device is done with them and with all before.
    private readonly List<SyncUnderWay> _syncs = [];
    private bool _hasSyncFailed;
    private bool _isSyncFailureHome;

    /// <summary>Has the thread that was given a flush go to the device soon.</summary>
    /// <param name="syncer">Its number.</param>
    public void WakeSyncer(int syncer)
    {
        if (_syncs.Count > 0)
        {
            Cluster.Probes.Reached(Probe.FlushesOverlapped);
        }

        _syncs.Add(new SyncUnderWay(syncer, _appendedAt));
        Cluster.Schedule(this, Now + Wake(), SyncKind, Tag(syncer));
    }

    private SyncUnderWay SyncOf(int syncer) => _syncs.Find(sync => sync.Syncer == syncer && !sync.IsDone)!;

    private void Sync(int syncer)
    {
        NodeProcess process = Process!;
        SyncUnderWay sync = SyncOf(syncer);
        long failedCalls = Disk.FailedCalls;
        process.LogInbox.BeginHold(sync.Held);
        sync.End = Disk.BeginSyncs(((LogSync)process.Syncers[syncer].TakeAll()!).Run);
        process.LogInbox.EndHold();
        sync.HasFailed = Disk.FailedCalls > failedCalls;
        _hasSyncFailed |= sync.HasFailed;
        Cluster.Schedule(this, DeviceTime(1), SyncedKind, Tag(syncer));
    }

    private void Synced(int syncer)
    {
        SyncUnderWay sync = SyncOf(syncer);
        sync.IsDone = true;
        sync.End!();
        _isSyncFailureHome |= sync.HasFailed;
        if (sync != _syncs[0])
        {
            Cluster.Probes.Reached(Probe.FlushOvertaken);
        }

        // A sync that fails takes along what any of them had written.
        for (; _syncs is [{ IsDone: true } oldest, ..]; _syncs.RemoveAt(0))
        {
            if (!_hasSyncFailed)
            {
                NoteDurable(oldest.VouchedUntil);
            }
        }

        Process!.LogInbox.Post(sync.Held.Dequeue());
    }

    private sealed class SyncUnderWay(int syncer, long vouchedUntil)
    {
        public int Syncer => syncer;

        public long VouchedUntil => vouchedUntil;

        public Queue<InboxItem> Held { get; } = new();

        public Action? End { get; set; }

        public bool HasFailed { get; set; }

        public bool IsDone { get; set; }
    }
}
