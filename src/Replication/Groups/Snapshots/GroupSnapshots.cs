using Replication.Cluster.Levels;
using Replication.Diagnostics;
using Replication.Groups.Applying;
using Replication.Groups.Scheduling;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Manifests;
using Replication.Transport;

namespace Replication.Groups.Snapshots;

/// <summary>Sends snapshots to members that are behind the compacted log, and installs the ones that this node
/// receives (Raft thesis chapter 5).</summary>
internal sealed class GroupSnapshots : ISnapshotOwner
{
    private readonly GroupContext _group;
    private readonly GroupApplier _applier;
    private readonly CheckpointScheduler _checkpoints;
    private readonly LsmEngine? _engine;
    private readonly Action<NodeId> _sendingEnded;
    private readonly Action _installed;
    private readonly SnapshotSender _sender;
    private readonly SnapshotReceiver _receiver;
    private readonly List<ExecutorItem> _deferred = [];
    private ReceivedSnapshot? _received;
    private LogIndex _installedIndex;
    private LogIndex _logBase;
    private LogIndex? _requestedAfter;

    /// <summary>Resumes from the snapshot files that the last run left.</summary>
    /// <param name="group">The group.</param>
    /// <param name="origin">Where its files are.</param>
    /// <param name="applier">Its state machine.</param>
    /// <param name="checkpoints">Makes the manifest that is shipped, if the last one is too old.</param>
    /// <param name="sendingEnded">Called when the transfer to a follower has ended, with or without success.</param>
    /// <param name="installed">Called when a snapshot has become the applied state.</param>
    public GroupSnapshots(
        GroupContext group, GroupOrigin origin, GroupApplier applier, CheckpointScheduler checkpoints,
        Action<NodeId> sendingEnded, Action installed)
    {
        (_group, _applier, _sendingEnded, _installed) = (group, applier, sendingEnded, installed);
        (_checkpoints, _engine) = (checkpoints, origin.Engine);
        Queue = origin.Transfers is { } transfers && !origin.IsWitness ? transfers : group.Slot.Background;
        SnapshotSettings settings = group.Settings.Snapshots;
        _sender = new SnapshotSender(this, group.Turn, origin.Files, origin.SnapshotDirectory, settings);
        _receiver = new SnapshotReceiver(
            this, group.Turn, origin.Files, origin.SnapshotDirectory, settings, origin.Leftovers);
        _installedIndex = origin.Leftovers.Whole?.Id.Index ?? LogIndex.Zero;
    }

    public Instant Deadline => Instant.Min(_sender.Deadline, _receiver.Deadline);

    /// <inheritdoc cref="SnapshotSender.CompactionLimit"/>
    public LogIndex CompactionLimit => _sender.CompactionLimit;

    /// <inheritdoc cref="SnapshotSender.IsCopying"/>
    public bool IsCopying => _sender.IsCopying;

    /// <inheritdoc cref="SnapshotReceiver.RefusedBytes"/>
    public long RefusedBytes => _receiver.RefusedBytes;

    /// <inheritdoc cref="CheckpointScheduler.Failure"/>
    public SnapshotWriterException? Failure => _checkpoints.Failure;

    /// <summary>Gets about how large a snapshot of this replica is; 0 for a custom engine. Thread-safe.</summary>
    public long StateBytes => _engine?.Store.FileBytes ?? _applier.Worker.Usage.CheckpointBytes;

    /// <summary>Gets the disk space that receiving such a snapshot takes. Thread-safe.</summary>
    public long CopyBytes => HasFileFormat ? StateBytes : 2 * StateBytes;

    /// <summary>Gets or sets the oldest state that may replace a damaged one. An installation clears it.</summary>
    public LogIndex? RepairFrom { get; set; }

    public LogIndex NeededIndex => RepairFrom ?? _applier.AppliedId.Index.Next();

    public IInbox Queue { get; }

    /// <summary>Gets the limit on what this replica receives.</summary>
    public ByteRate Rate => _receiver.Rate;

    /// <inheritdoc cref="GroupStatus.DataBytes"/>
    public long DataBytes =>
        Math.Max(_receiver.ReceivedBytes, (_engine?.Store.FileBytes ?? 0) + _applier.Worker.Usage.UnwrittenBytes);

    LogIndex ISnapshotOwner.LogBase => _logBase;

    ManifestStore? ISnapshotOwner.Store => _engine?.Store;

    // A format that serves proves that every member has the built-in engine.
    bool ISnapshotOwner.ShipsFiles => HasFileFormat;

    private bool HasFileFormat => _engine?.PublishedMetadata?.Format >= FormatLevels.OldestGroupFormat;

    string ISnapshotOwner.Name => _group.Name;

    GroupId ISnapshotOwner.Id => _group.Id;

    LogId ISnapshotOwner.AppliedId => _applier.AppliedId;

    bool ISnapshotOwner.IsMachineBusy => _applier.IsMachineBusy;

    GroupSlot? ISnapshotOwner.Slot => _group.Slot;

    /// <inheritdoc cref="SnapshotSender.IsSendingTo"/>
    public bool IsSendingTo(NodeId follower) => _sender.IsSendingTo(follower);

    /// <summary>Begins the transfers that a step asked for.</summary>
    /// <param name="output">The step's output.</param>
    /// <param name="logBase">The entry after which the log begins.</param>
    public void Send(RaftOutput output, LogIndex logBase)
    {
        _logBase = logBase;
        foreach (NodeId follower in output.SnapshotsWanted)
        {
            _sender.Send(follower, _group.Raft.Status.CurrentTerm, logBase);
        }
    }

    /// <summary>Sends a member a state that includes a committed entry. Harmless to repeat.</summary>
    public void Send(NodeId follower, Term term, LogIndex minIndex) =>
        _sender.Send(follower, term, minIndex > _logBase ? minIndex : _logBase);

    /// <summary>Handles a message of a snapshot transfer.</summary>
    /// <returns>False for any other message.</returns>
    public bool TryReceive(NodeId from, PeerMessage message)
    {
        switch (message)
        {
            case SnapshotOffer offer:
                _receiver.Received(from, offer);
                return true;
            case SnapshotChunk chunk:
                _receiver.Received(chunk);
                return true;
            case SnapshotRequest request:
                _sender.Received(from, request);
                return true;
            case SnapshotRefusal refusal:
                _sender.Received(from, refusal);
                _receiver.Received(from, refusal);
                return true;
            default:
                return false;
        }
    }

    public void MembersAre(Membership membership) => _sender.MembersAre(membership);

    /// <summary>Drops an incomplete snapshot, and returns whether no installation is left to finish.</summary>
    public bool StopReceiving() => _receiver.Stop() && _received is null;

    public void LeadershipLost() => _sender.StopOffering();

    /// <summary>Holds an item that reads the state machine until the running installation has finished.</summary>
    /// <returns>False if none is running.</returns>
    public bool TryDefer(ExecutorItem item)
    {
        if (_applier.IsInstalling)
        {
            _deferred.Add(item);
        }

        return _applier.IsInstalling;
    }

    /// <summary>Advances the transfers and the installation.</summary>
    public void Run()
    {
        if (_received is { } received && !_applier.IsMachineBusy)
        {
            Install(received);
        }

        if (_installedIndex > LogIndex.Zero && _group.Raft.Status.DurableIndex >= _installedIndex)
        {
            // The state and the log are both durable, so the file is no longer needed.
            _installedIndex = LogIndex.Zero;
            _receiver.Installed();
        }

        _sender.Run();
        _receiver.Run();
    }

    public void Fail(Exception error)
    {
        _receiver.ReleaseMemory();
        foreach (ExecutorItem item in _deferred)
        {
            item.Refuse(error);
        }

        _deferred.Clear();
    }

    bool ISnapshotOwner.RequireCheckpoint(LogIndex index)
    {
        // An older state's membership might name neither the receiver nor this leader.
        LogIndex membership = _group.Raft.Status.MembershipIndex;
        LogIndex checkpoint = _applier.CheckpointId.Index;
        if (checkpoint >= index && checkpoint >= LogIndex.Min(membership, _applier.AppliedId.Index))
        {
            return true;
        }

        if (_requestedAfter != checkpoint)
        {
            _requestedAfter = checkpoint;
            _checkpoints.Request();
        }

        return false;
    }

    void ISnapshotOwner.AfterMachineCalls(Action then) => _applier.Worker.Then(then);

    void ISnapshotOwner.WakeForSnapshots() => _group.Slot.Wake();

    SnapshotExport ISnapshotOwner.CaptureExport(string path) => new(
        _applier.AppliedId,
        _applier.CaptureExport(
            path, _group.Raft.MembershipAt(_applier.AppliedId.Index), _group.Settings.Snapshots.DiskReserveBytes,
            isExclusive: _engine is null));

    void ISnapshotOwner.ExportFailed(SnapshotWriterException error) => _checkpoints.Failed(error);

    void ISnapshotOwner.SnapshotSendingEnded(NodeId follower) => _sendingEnded(follower);

    void ISnapshotOwner.SnapshotReceived(ReceivedSnapshot snapshot) => _received = snapshot;

    private void Install(ReceivedSnapshot snapshot)
    {
        if (snapshot.Id.Index < NeededIndex)
        {
            // The log caught up while the file was being verified.
            _received = null;
            _receiver.Installed();
            return;
        }

        IBackgroundWork work = _applier.CaptureInstall(snapshot.Path);
        new MachineDiskWork(_group, _applier, isCheckpoint: false, work, Installed) { Abandoned = Abandoned }.Start();
    }

    private void Abandoned()
    {
        _received = null;
        _receiver.Installed();
        DeliverDeferred();
    }

    private void Installed()
    {
        _applier.InstallCompleted();
        _received = null;
        RepairFrom = null;
        _installed();
        _installedIndex = _applier.AppliedId.Index;
        _group.Turn.Logger.SnapshotInstalled(_group.Name, _installedIndex.Value);
        _group.Slot.Wake();
        DeliverDeferred();
    }

    private void DeliverDeferred()
    {
        foreach (ExecutorItem item in _deferred)
        {
            item.Deliver(_group.Slot.Executor);
        }

        _deferred.Clear();
    }
}
