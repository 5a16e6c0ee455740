using Replication.Groups.Applying;
using Replication.Groups.Prefetching;
using Replication.Groups.Scheduling;
using Replication.Groups.Snapshots;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Identity;
using Replication.Storage.Inspection;
using Replication.Storage.Wal;

namespace Replication.Groups;

/// <summary>What a group starts from: its core's settings, what the disk holds of it, and its state machine at its
/// last checkpoint.</summary>
internal sealed class GroupOrigin
{
    public required string Name { get; init; }

    /// <summary>Gets the identity on disk and wire; that of the name if nothing else is said.</summary>
    public GroupId Id
    {
        get => field == default ? GroupId.FromName(Name) : field;
        init;
    }

    /// <summary>Gets the moment from which the core counts; null for that of the executor's turn.</summary>
    public Instant? StartsAt { get; init; }

    /// <summary>Gets the node's record of the group. Only a placed group needs it.</summary>
    public GroupRecord? Record { get; init; }

    /// <summary>Gets what tells whether the cluster has accepted this node. A placed group serves nothing until then.
    /// Null means that it has.</summary>
    public Func<bool>? IsAccepted { get; init; }

    public required RaftConfig Config { get; init; }

    public required ICheckpointedStateMachine Machine { get; init; }

    public IGroupDuties? Duties { get; init; }

    public IWriteGuard? Guard { get; init; }

    /// <summary>Gets the machine's engine if the group scrubs and repairs it.</summary>
    public LsmEngine? Repairable => !IsWitness && Engine is { IsRepairedByOwner: true } own ? own : null;

    /// <summary>Gets whether a repair must replace the manifest. An engine without any file opens as a new one, so
    /// only the compacted log shows that loss.</summary>
    public bool HasLostManifest => Repairable is { } engine
        && (engine.Store.IsStandIn || engine.Store.Mark is not null
            || (engine.CheckpointId == LogId.Zero && Recovered.Base != LogId.Zero));

    /// <summary>Gets the serial queue for state machine calls that may block; null to make them on the
    /// executor.</summary>
    public IInbox? MachineQueue { get; init; }

    /// <summary>Gets what fetches rows before their entries are applied; null for nothing.</summary>
    public GroupPrefetcher? Prefetcher { get; init; }

    /// <summary>Gets whether the application supplied the machine or its engine, so that any call may block.</summary>
    public bool IsUserCode { get; init; }

    /// <summary>Gets the serial queue for the group's disk work; null for the one that all groups share.</summary>
    public IInbox? Background { get; init; }

    /// <summary>Gets the machine's engine if it is the built-in one.</summary>
    public LsmEngine? Engine => (Machine.Compaction as EngineCompaction)?.Engine;

    /// <summary>Gets the serial queue for snapshot transfers; null for that of the group's disk work.</summary>
    public IInbox? Transfers { get; init; }

    /// <summary>Gets whether this node is a witness, and leaves the machine as it is.</summary>
    public bool IsWitness { get; init; }

    /// <summary>Gets or sets what the write-ahead log held; an empty one for a group that is new here.</summary>
    public required RecoveredGroup Recovered { get; set; }

    /// <summary>Gets the disk that snapshots on their way are on.</summary>
    public required IFileSystem Files { get; init; }

    /// <summary>Gets the directory of snapshots on their way.</summary>
    public string SnapshotDirectory => DirectoryLayout.SnapshotsOf(Id);

    /// <summary>Gets what the last process left of a snapshot that it was receiving.</summary>
    public SnapshotLeftovers Leftovers { get; private set; }

    private HardState HardState => Record?.Freed.Latest(Recovered.HardState) ?? Recovered.HardState;

    // Recovering from a replica that is being copied would bring the group back empty or in part.
    private bool IsInTransit => Record is { IsPlaced: true }
        && !PlacedRecovery.Keeps(
            Config.NodeId, Recovered.MembershipOr(Config.Founders), Recovered.LastId, Record.AbsentAt);

    /// <summary>Finishes the installation of a snapshot that a crash interrupted: a received file that is whole is put
    /// into machine and log.</summary>
    /// <param name="log">The write-ahead log, which nobody else uses yet.</param>
    /// <exception cref="StorageFailedException">The disk failed.</exception>
    public void FinishInstallation(WriteAheadLog log) => FinishInstallation(batch => Write(log, batch));

    /// <summary>Does the same with a function that returns once a batch is durable.</summary>
    public void FinishInstallation(Action<WalBatch> write)
    {
        // A damaged manifest may have taken over the snapshot's files. An empty engine can use any snapshot that the
        // log continues.
        LogIndex checkpoint = !HasLostManifest ? Machine.CheckpointId.Index
            : Engine!.Store.IsStandIn ? new(long.MaxValue)
            : LogIndex.Max(Recovered.Base.Index, Engine.Store.Mark?.Index ?? LogIndex.Zero);
        Leftovers = new SnapshotFolder(Files, SnapshotDirectory).Recover(checkpoint);
        if (Leftovers.Whole is not { } snapshot)
        {
            return;
        }

        if (snapshot.Id.Index > Machine.CheckpointId.Index)
        {
            IBackgroundWork work = Machine.CaptureInstall(snapshot.Path);
            work.Run();
            work.Completed();
        }

        if (!Recovered.Holds(snapshot.Id))
        {
            byte[] membership = MembershipCodec.Write(new GroupApplier(Name, Machine).CheckpointMembership);
            BeginAnew(write, snapshot.Id, membership);
        }
    }

    /// <summary>Appends an entry by which this node is the only voter: the cluster was recovered without the
    /// others.</summary>
    /// <param name="log">The write-ahead log, which nobody else uses yet.</param>
    /// <exception cref="StorageFailedException">The disk failed.</exception>
    /// <remarks>As if it had led a new term, in which nobody else can have led. To do it again does no harm. A group
    /// that is new here needs it not: its founder is this node alone.</remarks>
    public void BecomeOnlyVoter(WriteAheadLog log)
    {
        if (Recovered.LastId == LogId.Zero || IsInTransit)
        {
            return;
        }

        Membership founders = Config.Founders;
        RaftMember self = Recovered.MembershipOr(founders).Find(Config.NodeId) ?? founders.Members[0];
        byte[] payload = MembershipCodec.Write(new Membership([self with { Role = MemberRole.Voter }]));
        HardState hardState = new(HardState.CurrentTerm.Next(), Config.NodeId);
        HybridTimestamp timestamp = new GroupApplier(Name, Machine).AppliedTimestamp;
        if (Recovered.Entries.Count > 0 && Recovered.Entries[^1].Timestamp > timestamp)
        {
            timestamp = Recovered.Entries[^1].Timestamp;
        }

        LogEntry entry = new(
            new LogId(hardState.CurrentTerm, Recovered.LastId.Index.Next()), EntryKind.Membership, timestamp.Next(0),
            payload);
        WalBatch batch = new();
        batch.SetHardState(Id, hardState);
        batch.Append(Id, entry);
        Write(log, batch);
        Recovered.HardState = hardState;
        Recovered.Entries.Add(new RecoveredEntry(
            entry.Id, entry.Kind, entry.Timestamp, payload.Length, batch.Locations[^1]) { Membership = payload });
    }

    /// <summary>Gets what the core starts from.</summary>
    /// <param name="checkpoint">The entry that the checkpoint holds: it was committed.</param>
    /// <returns>The recovery.</returns>
    public RaftRecovery Recovery(LogIndex checkpoint) => new()
    {
        HardState = HardState,
        Base = Recovered.Base,
        Membership = Recovered.BaseMembership.IsEmpty ? null : MembershipCodec.Read(Recovered.BaseMembership),
        Entries = Headers(Recovered.Entries),
        CommitIndex = checkpoint,
        Placement = Record is not { IsPlaced: true } ? null : new RaftPlacement
        {
            VoteFloor = Record.Freed.VoteFloor,
            AbsentAt = Record.AbsentAt,
            DiscardCount = Record.Freed.Count,
        },
    };

    /// <summary>Gets a boot id that differs from those of the group's freed replicas in this process. The leader would
    /// otherwise drop forwarded writes as duplicates, and a late response could complete the wrong write.</summary>
    public int BootIdOf(GroupSettings settings) =>
        (int)((settings.BootId + ((Record?.Freed.Count ?? 0) * 0x9E3779B1L)) & int.MaxValue);

    private void BeginAnew(Action<WalBatch> write, LogId newBase, byte[] membership)
    {
        WalBatch batch = new();
        batch.Install(Id, newBase, membership);
        write(batch);
        Recovered = new RecoveredGroup
        {
            HardState = Recovered.HardState, Base = newBase, BaseMembership = membership,
        };
    }

    private void Write(WriteAheadLog log, WalBatch batch)
    {
        log.Append(batch);
        log.Flush();
        if (log.Fault is { } fault)
        {
            throw new StorageFailedException($"Group {Name}: the write-ahead log failed: {fault.Message}", fault);
        }
    }

    private static IEnumerable<EntryHeader> Headers(List<RecoveredEntry> entries)
    {
        foreach (RecoveredEntry entry in entries)
        {
            Membership? membership = entry.Membership is null ? null : MembershipCodec.Read(entry.Membership);
            yield return new EntryHeader(entry.Id.Term, entry.Kind, entry.PayloadBytes, membership);
        }
    }
}
