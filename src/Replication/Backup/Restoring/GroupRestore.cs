using Replication.Backup.Format;
using Replication.Geo;
using Replication.Geo.State;
using Replication.Groups.Applying;
using Replication.Hosting;
using Replication.Kv.History;
using Replication.Kv.Indexes;
using Replication.Log.Links;
using Replication.Log.Machine;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Sessions;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Checkpoints;
using Replication.Storage.Engine.States;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Storage.Snapshots;
using GroupCopy = Replication.Backup.Format.GroupCopy;

namespace Replication.Backup.Restoring;

/// <summary>Writes the checkpoint of a restored group, with new members and without sessions or links.</summary>
/// <remarks>Several nodes restore an unplaced group, so its state must depend only on the arguments.</remarks>
internal sealed class GroupRestore(
    BackupLocation location, IFileSystem files, RestoreOptions options, Membership members, EpochFloors floors,
    int incarnation, long entropy)
{
    // Versions and session ids are log indexes. Those that the old cluster issued after the backup must not come back.
    private const long IndexGap = 1L << 40;

    /// <summary>Gets whether the group founds a cluster, whose backups are then a lineage of their own.</summary>
    public bool IsNewCluster { get; init; }

    public static ReadOnlyMemory<byte> AttachmentOf(Membership members, HybridTimestamp timestamp) =>
        SessionedStateMachine.WithSessions(
            AttachmentCodec.Write(members, timestamp), new ClientSessionTable(SessionLimits.Default));

    public StorePosition Run(RestorePlan plan, string folder, out LogId last, out bool isEtcd)
    {
        isEtcd = false;

        // A store replays its increments. A log starts from its newest copy, and takes older records from the others.
        GroupCopy copy = plan.Last.Kind == GroupKind.ReplicatedLog ? plan.Copies.Last() : plan.Full;
        GroupState state = copy.State;
        long index = plan.Copies.Max(each => each.State.Index) + IndexGap;
        last = new LogId(new Term(plan.Last.Term + 1), new LogIndex(index));
        using BlockingStream.Reader data = new(location, copy.Files);
        if (state.Kind == GroupKind.StateMachine)
        {
            FilePath.CreateDurableDirectory(files, folder);
            string path = FilePath.Combine(folder, SnapshotFileFormat.NameOf(last));
            SnapshotFile.Write(files, path, last, AttachmentAt(state.Position.Timestamp), data.CopyTo);
            files.SyncDirectory(folder);
            return state.Position;
        }

        using IKeyValueEngine engine = (options.Engines ?? new LsmEngineFactory())
            .Open(files, new SegmentRecordLogFactory(), folder, new() { ValueCacheBytesMax = 16 << 20 });
        if (Install(engine, plan, copy, data, last, out bool isEdge) is not { } head)
        {
            return state.Position with { Timestamp = plan.Cut?.Timestamp ?? state.Position.Timestamp };
        }

        if (options.KeepsHistory)
        {
            head.Limits = head.Limits with { HistoryBytes = long.MaxValue };
        }

        StoreReplay replay = new((IRevisionEngine)engine, head with { }, options, AttachmentAt);
        GroupState lastRead = state;
        HybridTimestamp? rewoundTo = RestorePlan.IsAfterTarget(state, options) ? replay.Rewind() : null;
        foreach (GroupCopy increment in plan.Increments.TakeWhile(_ => !replay.IsAtTarget))
        {
            try
            {
                using BlockingStream.Reader changes = new(location, increment.Files);
                replay.Apply(changes, increment.State.Revision, increment.State.Origin?.Segments);
                lastRead = increment.State;
            }
            catch (Exception error) when (error is InvalidDataException or EndOfStreamException)
            {
                throw location.Damaged(increment.Files[0].Name, "starts a sequence of changes that is malformed");
            }
        }

        if (options.KeepsHistory)
        {
            replay.Publish(withCheckpoint: true);
            return plan.Last.Position;
        }

        // A standby sees no keep-alives. They take no revision, so the next backup may have some before the target.
        bool mayLackRenewals =
            lastRead.Origin?.Role != GeoRole.Primary || (lastRead != plan.Last && !replay.IsPastTarget);
        HybridTimestamp branchTime = CopyOrigin.BranchTime(IsNewCluster, isEdge);
        StorePosition position =
            replay.Finish(mayLackRenewals, branchTime, entropy) with { StoreId = state.Position.StoreId };
        last = engine.CheckpointId;
        isEtcd = replay.IsEtcd;
        return position with { Timestamp = rewoundTo ?? position.Timestamp };
    }

    /// <summary>Gets the head of a restored store before its new epoch begins.</summary>
    public static StoreHead HeadOf(StoreHead saved, string store, int incarnation, LogId id, EpochFloors floors)
    {
        StoreHead head = saved with
        {
            Incarnation = incarnation,
            Geo = saved.WithoutLinks(),
            Progress = CopyProgress.None,
            HasBranched = saved.HasRevisionVersions,
            Holds = [],
            TentativeOutcomes = 0,
            TentativeFloor = id.Index.Value,
        };

        IndexSet.DropStaged(head);

        // A fenced store of release 0.2 knows its successor's epoch only from the link.
        head.LearnEpoch(saved.Geo.Epoch);
        RestoreEpochs.Prepare(head, store, floors);
        return head;
    }

    public static bool IsStoreRow(KeyValueRecord record) => record.Space == KeySpace.System
        && (SystemTable)record.Key.Span[0] is SystemTable.History or SystemTable.Leases or SystemTable.LeasedKeys
            or SystemTable.LeaseOwners or (>= SystemTable.IndexEntries and <= SystemTable.IndexDuplicates);

    private static NewerFormatException NeedsBuiltInEngine(GroupCopy copy) =>
        new($"Log '{copy.State.Name}' has headers, consumers or retention. Restore it with the built-in engine.");

    private StoreHead? Install(
        IKeyValueEngine engine, RestorePlan plan, GroupCopy copy, Stream data, LogId id, out bool isEdge)
    {
        // The term keeps the number of the group's last recovery, which must not start another epoch.
        int reached = incarnation + (int)RecoveryTerms.NumberOf(id.Term);
        bool isStore = copy.State.Kind == GroupKind.KeyValueStore;
        KeyValueStateReader reader =
            new(data, copy.Files[0].Name, isStore ? KeyValueStateKind.Store : KeyValueStateKind.Log, id);
        StoreHead? saved = !isStore || reader.Metadata is null ? null : StoreHead.Decode(reader.Metadata);
        isEdge = saved is { Geo.Source.IsWhole: false };
        StoreHead? head = saved is null ? null : HeadOf(saved, copy.State.Store, reached, id, floors);
        IKeyValueInstallation installation = engine.CaptureInstall();
        bool keepsNumbers = isStore;
        LogChain? chain = copy.IsIncremental || plan.Cut is not null ? new(location, plan, reader) : null;
        if (!isStore && engine is IRevisionEngine && installation is StateInstallation log)
        {
            log.IsLog = true;
            LogHead? branched = RestoreEpochs.BranchLog(
                chain?.EncodeHead() ?? reader.Metadata, copy.State.Store, reached, floors, entropy, IsNewCluster);
            chain?.Extend(branched!);
            (log.Metadata, keepsNumbers) = (branched, branched is not null);
        }
        else if (!isStore && reader.Metadata is { } metadata && LogHead.Decode(metadata).Settings.Encode() is not [])
        {
            throw NeedsBuiltInEngine(copy);
        }

        if (head is not null)
        {
            (installation as StateInstallation ?? throw new NewerFormatException(
                $"Store '{copy.State.Name}' has revisions. Restore it with the built-in engine.")).Metadata = head;
        }

        installation.Run(
            id, reader.Timestamp, AttachmentAt(reader.Timestamp),
            (chain?.Records() ?? reader.Records())
                .Where(record => record.Space == KeySpace.User || (isStore && IsStoreRow(record)))
                .Select(record => keepsNumbers ? record
                    : LogKeys.HeaderBytesOf(record.Revisions) > 0 ? throw NeedsBuiltInEngine(copy)
                    : LogKeys.WithoutLinkState(record)));
        installation.Completed();
        return head;
    }

    private ReadOnlyMemory<byte> AttachmentAt(HybridTimestamp timestamp) => AttachmentOf(members, timestamp);
}
