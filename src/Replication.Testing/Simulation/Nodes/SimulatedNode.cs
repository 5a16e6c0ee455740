using Replication.Groups;
using Replication.Groups.Scheduling;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Testing.Simulation.Clocks;
using Replication.Testing.Simulation.Events;
using Replication.Testing.Simulation.Faults;
using Replication.Testing.Simulation.Probes;
using Replication.Testing.Simulation.Randomness;
using Replication.Transport;

namespace Replication.Testing.Simulation.Nodes;

/// <summary>A node through all its lives: its disk and clocks, and the process that runs on them now, whose three loops
/// (executor, log writer, background worker) are events.</summary>
internal sealed partial class SimulatedNode : SimulationActor
{
    private const int TurnKind = 1;
    private const int AppendKind = 2;
    private const int FlushedKind = 3;
    private const int HintKind = 4;
    private const int BackgroundKind = 5;
    private const int BackgroundDoneKind = 6;
    private const int PeerLostKind = 7;
    private const int StartKind = 8;
    private const int PeerClosedKind = 9;
    private const int SyncKind = 10;
    private const int SyncedKind = 11;

    // Waking a thread, and what it then does, on an idle machine.
    private const long WakeNanosecondsMin = 4_000;
    private const long WakeNanosecondsMean = 6_000;
    private const long TurnNanoseconds = 15_000;
    private readonly RandomStream _processor;
    private readonly RandomStream _device;
    private readonly Queue<InboxItem> _flushing = new();
    private readonly Queue<InboxItem> _working = new();
    private long _turnAt;
    private long _busyUntil;
    private long _pausedUntil;
    private bool _isLogBusy;
    private bool _isLogWoken;
    private long _flushPosition;
    private bool _isBackgroundBusy;
    private bool _isBackgroundWoken;
    private bool _isCheckpointing;
    private bool _hasFlushed;
    private long _appliedAtCapture;

    public SimulatedNode(SimulatedCluster cluster, int id)
    {
        Cluster = cluster;
        Number = id;
        ulong seed = cluster.Config.Seed;
        _processor = new RandomStream(seed, RandomPurpose.Processor, id);
        _device = new RandomStream(seed, RandomPurpose.Disk, id);
        Clock.Draw(new RandomStream(seed, RandomPurpose.Clock, id), cluster.Config.ClockDriftPartsPerMillion);
        Disk = new NodeDisk(new RandomStream(seed, RandomPurpose.Disk, 100 + id));
        Directory = new NodeDirectory(id, cluster.Config.Nodes);
    }

    public override int Node => Number;

    public SimulatedCluster Cluster { get; }

    public NodeClock Clock { get; } = new();

    public NodeDisk Disk { get; }

    /// <summary>Gets the process that runs; null while there is none.</summary>
    public NodeProcess? Process { get; private set; }

    public bool IsAlive => Process is not null;

    /// <summary>Gets or sets how many processes have ended here.</summary>
    public int Boots { get; set; }

    /// <summary>Gets a value indicating whether the node can never start again: its disk is lost or damaged.</summary>
    public bool IsLost { get; private set; }

    /// <summary>Gets or sets whether the node ignores requests to start, because its whole site is down.</summary>
    public bool IsHeldDown { get; set; }

    /// <summary>Gets how often faults of this node did something.</summary>
    public FaultStrikes Strikes { get; } = new();

    /// <summary>Gets or sets by what factor the processor is slower.</summary>
    public long Slowness { get; set; } = 1;

    /// <summary>Gets or sets by what factor the disk is slower.</summary>
    public long DiskSlowness { get; set; } = 1;

    /// <summary>Gets or sets until when the disk does nothing.</summary>
    public long DiskStalledUntil { get; set; }

    /// <summary>Gets or sets until when the background worker does nothing.</summary>
    public long BackgroundStalledUntil { get; set; }

    /// <summary>Gets a value indicating whether the node leads any group.</summary>
    public bool IsLeader
    {
        get
        {
            foreach (SimulatedGroup group in Cluster.Groups)
            {
                if (Leads(group))
                {
                    return true;
                }
            }

            return false;
        }
    }

    public bool IsPaused => _pausedUntil > Cluster.Now;

    public long PausedUntil => _pausedUntil;

    private long Now => Cluster.Now;

    /// <summary>Gets the state of a group's core here.</summary>
    public RaftStatus RaftOf(SimulatedGroup group) => Process!.Replicas[group.Index].Group.Raft;

    public bool Leads(SimulatedGroup group) =>
        Process is { Fault: null } && Process.Replicas.Find(group.Index)?.Group.Raft.Role == RaftRole.Leader;

    /// <summary>Has the process started at a moment.</summary>
    public void StartAt(long time) => Cluster.Schedule(this, time, StartKind, Boots);

    /// <summary>Nothing runs here until a moment; what arrives waits.</summary>
    public void PauseUntil(long time) => _pausedUntil = Math.Max(_pausedUntil, time);

    /// <summary>Ends a pause.</summary>
    public void Resume() => _pausedUntil = 0;

    public void Receive(NodeId from, PeerMessage message)
    {
        SimulatedGroup group = Cluster.Group(message.Group);
        if (message is RaftPeerMessage { Message: AppendEntriesReply or HeartbeatReply })
        {
            group.Oracle.Answered(Number, from);
        }
        else if (message is RepairReport report)
        {
            group.Oracle.HealthReported(Number, from, report.IsDamaged);
        }

        ReplicaGroup replica = Process!.Replicas[group.Index].Group;
        message = Cluster.Network.AsReceived(message, replica.MinPooledBytes);
        Process.Home.Post(new PeerArrival(replica, from, message));
        message.Release();
    }

    /// <summary>Has the process hear, after a while, that the way to a peer broke.</summary>
    /// <param name="peer">The peer.</param>
    /// <param name="delay">After how many nanoseconds.</param>
    /// <param name="hasClosed">Whether the peer closed it.</param>
    public void Lose(NodeId peer, long delay, bool hasClosed = false)
    {
        if (IsAlive)
        {
            Cluster.Schedule(this, Now + delay, hasClosed ? PeerClosedKind : PeerLostKind, Tag(peer.Value));
        }
    }

    public void Send(NodeId receiver, PeerMessage message)
    {
        if (message is not (HealthReport or PlacementMessage or CatalogMessage))
        {
            SimulatedGroup group = Cluster.Group(message.Group);
            group.Oracle.Sending(Number, message);
            group.Scenarios.Sent(Number, message);
        }

        if (Process?.Controller?.IsStalled(message.Group) != true)
        {
            Cluster.Network.Send(new NodeId(Number), receiver, message);
        }
    }

    /// <summary>Ends the process as kill -9 does: what was written stays in the page cache.</summary>
    public void Kill()
    {
        if (Process is not { } process)
        {
            return;
        }

        if (_isLogBusy || _syncs.Count > 0)
        {
            Cluster.Probes.Reached(Probe.CrashWithinFlush);
        }

        if (_isCheckpointing)
        {
            Cluster.Probes.Reached(Probe.CrashWithinCheckpoint);
        }

        if (!_hasFlushed)
        {
            Cluster.Probes.Reached(Probe.CrashSoonAfterStart);
        }

        process.IsGone = true;
        Directory.End();
        Disk.EndProcess();
        Process = null;
        Boots++;
        _pausedUntil = 0;
        _flushing.Clear();
        _syncs.Clear();
        _working.Clear();
        Cluster.Workload.ProcessEnded(this);
        Cluster.Network.Died(new NodeId(Number));
        Cluster.Write($"{Number} ends");
        Cluster.Recording?.Became(Now, Number, null, default);
    }

    /// <summary>Ends the process and loses what the disk may lose.</summary>
    public void LosePower()
    {
        if (_syncs.Count(sync => sync is { End: not null, IsDone: false }) > 1)
        {
            Cluster.Probes.Reached(Probe.PowerLostWithinOverlap);
        }

        Kill();
        if (Disk.LosePower())
        {
            Cluster.Probes.Reached(Probe.UnsyncedLostWithPower);
        }
    }

    /// <summary>Ends the process and flips a bit of what is on its disk, where its log can tell it from a torn
    /// write.</summary>
    /// <returns>Whether there was a place for it.</returns>
    public bool Rot()
    {
        long tail = Process!.Log.TailAddress;
        Kill();
        return Disk.Rot(NodeProcess.LogDirectory, Cluster.Config.SegmentSizeBits, _vouchedUntil, tail);
    }

    /// <summary>Keeps what a power loss at this moment would leave.</summary>
    public void TakeBackup()
    {
        Disk.TakeBackup();
        Directory.TakeBackup();
    }

    /// <summary>Ends the process and puts the disk back to its backup.</summary>
    public void RollBack()
    {
        Kill();
        Disk.RestoreBackup();
        Directory.RestoreBackup();
    }

    /// <summary>The disk is empty from now on.</summary>
    public void Wipe()
    {
        Kill();
        Disk.Wipe();
        IsLost = true;
        Cluster.Write($"{Number} has an empty disk");
    }

    public override void Handle(in SimulationEvent due)
    {
        if (due.Kind == StartKind)
        {
            if (due.Argument == Boots && !IsAlive && !IsLost && !IsHeldDown
                && Cluster.Deployments?.IsAway(Number) != true)
            {
                Start();
            }

            return;
        }

        if (Process is null || due.Argument >> 32 != Boots)
        {
            return;
        }

        long value = due.Argument & uint.MaxValue;
        bool isOfDevice = due.Kind is FlushedKind or SyncedKind or BackgroundDoneKind;
        if (IsPaused && !isOfDevice)
        {
            Postpone(due);
            return;
        }

        switch (due.Kind)
        {
            case TurnKind:
                RunTurn();
                break;
            case AppendKind:
                AppendAndFlush();
                break;
            case FlushedKind:
                Flushed();
                break;
            case SyncKind:
                Sync((int)value);
                break;
            case SyncedKind:
                Synced((int)value);
                break;
            case HintKind:
                HintDue();
                break;
            case BackgroundKind:
                RunBackground();
                break;
            case BackgroundDoneKind:
                BackgroundDone();
                break;
            case PeerLostKind or PeerClosedKind:
                Process.Home.Post(new PeerLoss(new NodeId((int)value), due.Kind == PeerClosedKind));
                break;
            default:
                break;
        }
    }

    private void Postpone(in SimulationEvent due)
    {
        if (due.Kind == TurnKind)
        {
            Cluster.ScheduleTurn(this, _pausedUntil, TurnKind, due.Argument);
        }
        else
        {
            Cluster.Schedule(this, _pausedUntil, due.Kind, due.Argument);
        }
    }

    /// <summary>Has a turn run soon.</summary>
    public void WakeExecutor() => TurnAt(Now + Wake());

    private long Tag(long value) => ((long)Boots << 32) | (value & uint.MaxValue);

    private long Wake() => (WakeNanosecondsMin + _processor.Exponential(WakeNanosecondsMean)) * Slowness;

    private void TurnAt(long time)
    {
        time = Math.Max(time, _busyUntil);
        if (time < _turnAt)
        {
            _turnAt = time;
            Cluster.ScheduleTurn(this, time, TurnKind, Tag(0));
        }
    }

    private void RunTurn()
    {
        NodeProcess process = Process!;
        _turnAt = long.MaxValue;
        _busyUntil = Now + (TurnNanoseconds * Slowness);
        process.HasStalled |= Clock.Now(Now) - Instant.Max(process.Executor.NextDeadline, process.Executor.Turn.Now)
            > TimeSpan.FromMilliseconds(Cluster.Config.HeartbeatMilliseconds);
        try
        {
            // Replicas share the counter, so one that the turn adds must not be counted.
            IEnumerable<GroupReplica> running = process.Replicas.Current;
            long tableReads = running.Sum(static replica => replica.TableReads);
            process.Executor.RunTurn(Clock.Now(Now), Clock.Utc(Now), process.Home.TakeAll());
            if (running.Sum(static replica => replica.TableReads) != tableReads)
            {
                Cluster.Violate("executor-blocked", $"node {Number} reads a table file on its executor");
            }

            process.Controller?.Replicas.TurnEnded();
            Record();
            foreach (GroupReplica replica in process.Replicas)
            {
                replica.Of.Oracle.TurnEnded(this, replica);
                replica.Of.Scenarios.TurnEnded(this, replica);
                Cluster.Repairs.TurnEnded(replica);
            }

            NoteCheckpoint(process);
            NoteDiskFull(process);
            if (_mustStop)
            {
                DiskErrorIgnored();
            }

            process.PublishEnded();
        }
        catch (Exception error)
        {
            Faulted(process, error);
            return;
        }

        if (Process == process)
        {
            long deadline = Clock.TrueTime(process.Executor.NextDeadline);
            TurnAt(deadline == long.MaxValue ? deadline : Math.Max(deadline, Now));
        }
    }

    private void Faulted(NodeProcess process, Exception error)
    {
        process.Fault = error;
        process.Controller?.Replicas.TurnEnded();
        foreach (GroupReplica replica in process.Replicas)
        {
            replica.Of.Oracle.TurnFailed(Number, replica);
        }

        process.Executor.Fail(error);
        process.PublishEnded();
        Cluster.Write($"{Number} faulted: {error.Message}");
        Kill();
        Cluster.Injector.Faulted(this, error);
    }

    // A picture has one lane for a node: it shows the first group that every node hosts.
    private void Record()
    {
        if (Cluster.Recording is { } recording)
        {
            RaftStatus raft = RaftOf(Cluster.Groups.First(group => group.IsEverywhere));
            recording.Became(Now, Number, raft.Role, raft.CurrentTerm);
        }
    }

    /// <summary>Notes that the node can't start: its disk is damaged.</summary>
    public void GiveUp() => IsLost = true;

    private void ResetLoops()
    {
        _turnAt = long.MaxValue;
        _busyUntil = Now;
        _isLogBusy = false;
        _isLogWoken = false;
        _isBackgroundBusy = false;
        _isBackgroundWoken = false;
        _isCheckpointing = false;
        _hasFlushed = false;
        _mustStop = _hasSyncFailed = _isSyncFailureHome = false;
        _isHintPlanned = false;
    }
}
