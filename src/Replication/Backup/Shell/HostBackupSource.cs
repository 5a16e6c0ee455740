using Replication.Backup.Creating;
using Replication.Backup.Format;
using Replication.Cluster.Placement.Shell;
using Replication.Cluster.Record;
using Replication.Cluster.Record.Shell;
using Replication.Geo;
using Replication.Geo.State;
using Replication.Groups.Applying;
using Replication.Groups.Resources;
using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Kv.History;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Runtime;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Engine.States;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Storage.Snapshots;

namespace Replication.Backup.Shell;

/// <summary>Exports a host's groups. A slow receiver delays neither writes nor checkpoints. Thread-safe.</summary>
internal sealed class HostBackupSource(
    HostedGroups groups, DormantGroups dormant, DataDirectory directory, CatalogCalls catalog, HostPlacement placement,
    Func<Instant?> followedAt) : IBackupSource
{
    private const int MaxExports = 4;
    private const int BufferBytes = 2 << 20;
    private static readonly TimeSpan CheckpointTimeout = TimeSpan.FromMinutes(10);
    private static readonly TimeSpan MemoryTimeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);

    private readonly BackupStarts _starts = new();
    private int _exports;

    /// <summary>Gets the history and role that this node has published for a group.</summary>
    public static GroupState Describe(HostedGroup group, int incarnation)
    {
        GroupHead? head = (GroupHead?)group.Duties?.Machine.PublishedHead ?? group.LogMachine?.PublishedHead;
        return new(group.Name, group.Record.Kind!.Value, "", incarnation, 0, 0, 0)
        {
            Origin = head is { Epochs.Length: > 0 } ? HeadOrigin.Of(head) : null,
            IsInCatalog = group.Record.IsFromCatalog || group.Record.IsPlaced,
            IsLinked = head is { Geo.Links.Length: > 0 },
            IsRestoring = group.Guard is PrimaryGuard { IsRestoring: true },
        };
    }

    public static Guid[] DirectoriesOf(DataDirectory directory) =>
    [
        .. directory.KnownIds().Select(peer => directory.Known(peer)?.DirectoryId).OfType<Guid>()
            .Prepend(directory.Identity.DirectoryId).Except([Guid.Empty]),
    ];

    /// <summary>Gets the groups that a default backup must have, although this node cannot export them.</summary>
    public IEnumerable<string> DormantNames =>
        dormant.All.Where(group => group.Record is { IsPlaced: false }).Select(group => group.Name);

    public Task<IReadOnlyList<string>> GetGroupsAsync(CancellationToken cancellationToken) =>
        Task.FromResult<IReadOnlyList<string>>(
        [
            .. groups.All.Where(group => !group.Record.IsPlaced && !KeptName.IsKept(group.Name))
                .Select(group => group.Name),
            .. placement.View.Stores.SelectMany(store => store.Groups).Where(group => group.IsPlaced)
                .Select(group => group.Name),
            .. DormantNames,
        ]);

    public async Task<IReadOnlyList<ListedGroup>> GetCatalogAsync(CancellationToken cancellationToken)
    {
        // A node that has not heard of a catalog asks the others.
        return StoreInfo.GroupsOf(await catalog.ListAsync(cancellationToken).ConfigureAwait(false));
    }

    public ValueTask ReleaseAsync(string store, long holdId, CancellationToken cancellationToken) =>
        groups.Find(store)?.Store?.HoldHistoryAsync(holdId, 0, TimeSpan.Zero, cancellationToken) ?? default;

    public async Task<GroupState> ExportAsync(
        ExportRequest request, Func<ReadOnlyMemory<byte>, Task> write, CancellationToken cancellationToken)
    {
        HostedGroup group = groups.Find(request.Group) ?? throw new BackupException(
            BackupError.Invalid,
            dormant.Find(request.Group) is not null
                ? DormantGroups.Explain(request.Group)
                : $"There is no group '{request.Group}'. The groups are: {string.Join(", ", groups.Names)}.");
        if (placement.FindPinnedElsewhere(group.Name) is { } members)
        {
            throw new BackupException(
                BackupError.Invalid,
                $"'{group.Name}' is pinned to other nodes {members}. Back it up on one of them, or with 'replication "
                + "backup create'.");
        }

        GroupLayout? layout = group.Record.IsPlaced ? LayoutOf(group) : null;
        if (request.IsStateOnly)
        {
            await group.Client.ReadIndexForManyAsync(mayUseLease: false, cancellationToken).ConfigureAwait(false);
            await group.Client.LeaveStepAsync();
            return Describe(group, directory.Incarnation) with { Layout = layout };
        }

        if (directory.IsEncrypted && !request.AllowsEncryptedSource)
        {
            throw new BackupException(
                BackupError.EncryptionRequired,
                "The node encrypts its data, but the backup would be plain text. Encrypt it with --encryption-key FILE "
                + "(BackupOptions.KeyWrapper), or allow that with --allow-plain-text (BackupOptions.AllowPlainText).");
        }

        try
        {
            if (Interlocked.Increment(ref _exports) > MaxExports)
            {
                throw new BackupException(
                    BackupError.Unavailable, $"This node already runs {MaxExports} backups. Retry later.");
            }

            group.Client.ThrowIfUnreadable();
            ReadPosition read =
                await group.Client.ReadIndexForManyAsync(mayUseLease: false, cancellationToken).ConfigureAwait(false);
            using BlockingStream.Writer output = new(write, cancellationToken);
            GroupState state = group.Engine is null
                ? await ExportMachineAsync(group, request, read, output, cancellationToken).ConfigureAwait(false)
                : await ExportEngineAsync(group, request, output, cancellationToken).ConfigureAwait(false);
            state = state with { Layout = layout, IsRecorded = true };
            state = request.IncludesFloors ? state with { Directories = DirectoriesOf(directory) } : state;
            return request.IncludesFloors && ReadFloors() is { Count: > 0 } floors
                ? state with { Floors = floors }
                : state;
        }
        finally
        {
            Interlocked.Decrement(ref _exports);
        }
    }

    // The entry also advances log time, so the backup of an idle store covers the time until now.
    private static async Task<bool> TryHoldAsync(HostedGroup group, ExportRequest request, CancellationToken token)
    {
        try
        {
            long revision = group.Duties!.Machine.PublishedHead?.Revision ?? 1;
            await group.Store!.HoldHistoryAsync(request.HoldId, revision, request.Hold, token).ConfigureAwait(false);
            await group.Client.ReadIndexForManyAsync(mayUseLease: false, token).ConfigureAwait(false);
            return request.Hold > TimeSpan.Zero;
        }
        catch (ReplicationException)
        {
            // A store that cannot be written, or has no revisions, needs its backup all the same.
            return false;
        }
    }

    private GroupLayout LayoutOf(HostedGroup group)
    {
        (ClusterView view, string store) = (placement.View, PartitionName.StoreOf(group.Name));
        return view.FindGroup(group.Name)?.Id == group.Id && view.FindStore(store)?.Info is { Replicas: int n } info
            ? new(n, info.Id.Value)
            : throw new BackupException(
                BackupError.Unavailable, $"'{store}' was deleted, or this node's catalog lags behind. Retry.");
    }

    // A snapshot keeps the rows that were in memory when it was taken, also after their checkpoint.
    private async Task<MemoryReservation> ReserveAsync(HostedGroup group, CancellationToken token)
    {
        RequestMemory memory = groups.Memory.Backups;
        long bytes = BufferBytes + ((group.Engine as LsmEngine)?.UnwrittenBytes ?? 0);
        using var wait = CancellationTokenSource.CreateLinkedTokenSource(token);
        wait.CancelAfter(MemoryTimeout);
        try
        {
            return await memory.ReserveAsync(Math.Min(bytes, memory.LimitBytes), wait.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            throw new BackupException(
                BackupError.Unavailable,
                $"The backup of '{group.Name}' needs {bytes} bytes of memory, which other backups hold. Retry later.");
        }
    }

    private Dictionary<string, int> ReadFloors() =>
        groups.CatalogMachine.State.ListFloors().Concat(groups.Floors.List())
            .GroupBy(each => each.Store, each => each.Floor).ToDictionary(same => same.Key, same => same.Max());

    private async Task<GroupState> ExportEngineAsync(
        HostedGroup group, ExportRequest request, BlockingStream.Writer output, CancellationToken token)
    {
        if (group.Guard is PrimaryGuard { IsKept: true })
        {
            throw new BackupException(BackupError.Invalid, KeptName.Explain(group.Name));
        }

        if (group.Guard is PrimaryGuard { IsRestoring: true })
        {
            throw new BackupException(BackupError.Unavailable, PrimaryGuard.ExplainRestoring(group.Name));
        }

        Instant began = _starts.Note(request.HoldId, group.Client.Now);
        GeoRole? confirmed =
            await SourceCheck.ConfirmAsync(group.Links, began, followedAt, token).ConfigureAwait(false);
        bool isHeld = group.Store is not null && await TryHoldAsync(group, request, token).ConfigureAwait(false);

        using MemoryReservation memory = await ReserveAsync(group, token).ConfigureAwait(false);

        // Not cancellable, because an abandoned snapshot would never be disposed.
        using IKeyValueSnapshot snapshot =
            await group.Client.QueryAsync(group.Engine!.CaptureLastingSnapshot, default).ConfigureAwait(false);
        var head = (snapshot as EngineSnapshot)?.Metadata as GroupHead;
        if (head is { HasData: false })
        {
            throw new BackupException(
                BackupError.Unavailable, $"Standby '{group.Name}' is still copying its first snapshot. Retry later.");
        }

        GroupState state = StateOf(group, snapshot.Id, head?.ClockAt(snapshot.Timestamp) ?? snapshot.Timestamp) with
        {
            IsUpgraded = head is not null,
            IsInCatalog = group.Record.IsFromCatalog
                || groups.CatalogMachine.State.Groups.GetValueOrDefault(group.Name) is { Source: GroupSource.Created },
            Origin = head is null ? null : HeadOrigin.Of(head) with
            {
                IsCurrent = head.Geo.Role == confirmed,
                PurgeIndex = head.PurgeIndex,
                Segments = request.HistoryId == 0
                    ? null
                    : HistorySegments.Between(head.Segments, request.AfterRevision, head.Revision),
            },
        };
        KeyValueStateKind kind = group.Store is null ? KeyValueStateKind.Log : KeyValueStateKind.Store;
        await WriteAsync(output, request, snapshot, () =>
        {
            state = state with { Log = LogExport.Plan(snapshot, request.PreviousLog) };
            if (state.Log is { After: > 0 and long after })
            {
                LogExport.WriteAfter(output, (EngineSnapshot)snapshot, after);
            }
            else if (head is StoreHead)
            {
                CopyOrigin origin = request.OmitsHistory
                    ? StoreExport.WriteWithoutHistory(output, (EngineSnapshot)snapshot, state.Origin!)
                    : StoreExport.WriteState(output, (EngineSnapshot)snapshot, state.Origin!);
                state = state with { Origin = origin };
            }
            else
            {
                KeyValueStateForm.Write(output, kind, snapshot);
            }
        }).ConfigureAwait(false);
        return head is StoreHead
            ? state with { HistoryId = head.HistoryId, Revision = head.Revision, IsHeld = isHeld }
            : state;
    }

    // A user's machine never has two snapshots at once, so the backup is read from a fresh checkpoint.
    private async Task<GroupState> ExportMachineAsync(
        HostedGroup group, ExportRequest request, ReadPosition read, BlockingStream.Writer output,
        CancellationToken token)
    {
        var client = (HostedGroupClient)group.Client;
        Exception? earlier = client.Snapshots?.Failure;
        client.RequestCheckpoint();
        for (Instant end = client.Now + CheckpointTimeout; client.Now < end;)
        {
            await client.DelayAsync(PollInterval, token).ConfigureAwait(false);
            GroupApplier? checkpoint = await client.QueryAsync(
                () => group.Machine.CheckpointId.Index < read.AppliedId.Index
                    ? null
                    : new GroupApplier(group.Name, group.Machine),
                token).ConfigureAwait(false);
            if (checkpoint is not null && TryOpen(group, checkpoint.CheckpointId, out string path) is { } file)
            {
                using (file)
                {
                    await WriteAsync(output, request, null, () => new SnapshotFileReader(file, path).CopyTo(output))
                        .ConfigureAwait(false);
                    return StateOf(group, checkpoint.CheckpointId, checkpoint.AppliedTimestamp);
                }
            }

            if (client.Snapshots?.Failure is { } failure && failure != earlier)
            {
                throw new BackupException(
                    BackupError.Unavailable,
                    $"State machine '{group.Name}' threw while it wrote a snapshot: {failure.Message} Fix its "
                    + "CaptureSnapshot or WriteTo.");
            }
        }

        throw new BackupException(
            BackupError.Unavailable,
            $"Group '{group.Name}' wrote no checkpoint within {CheckpointTimeout}. Check the node's free disk space.");
    }

    private static Task<bool> WriteAsync(
        BlockingStream.Writer output, ExportRequest request, IKeyValueSnapshot? snapshot, Action writeState) =>
        BlockingStream.RunAsync(() =>
        {
            if (request.HistoryId == 0)
            {
                writeState();
            }
            else
            {
                StoreExport.WriteChanges(output, snapshot as EngineSnapshot, request);
            }

            output.Send();
            return true;
        });

    // The next checkpoint deletes the file, but an open one stays readable.
    private IFile? TryOpen(HostedGroup group, LogId checkpoint, out string path)
    {
        (string folder, string name) = (DirectoryLayout.StateOf(group.Id), SnapshotFileFormat.NameOf(checkpoint));
        path = FilePath.Combine(folder, name);
        try
        {
            return directory.View.Open(path, FileOpenMode.Existing);
        }
        catch (StorageFailedException) when (!directory.View.List(folder).Contains(name))
        {
            return null;
        }
    }

    private GroupState StateOf(HostedGroup group, LogId id, HybridTimestamp timestamp) => new(
        group.Name, group.Record.Kind!.Value, group.Record.StateMachineType, directory.Incarnation, id.Term.Value,
        id.Index.Value, timestamp.Value);
}
