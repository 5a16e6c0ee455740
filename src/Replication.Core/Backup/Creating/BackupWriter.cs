using System.Buffers;
using System.Runtime.ExceptionServices;
using Replication.Backup.Format;
using Replication.Kv.History;
using Replication.Kv.Machine;
using Replication.Kv.Shell;
using Replication.Primitives;

namespace Replication.Backup.Creating;

/// <summary>Creates one backup: the data of each group, and then the manifest.</summary>
internal sealed class BackupWriter(
    IBackupSource source, IBackupStorage storage, BackupLocation location, DataFileCodec codec, TimeProvider time)
{
    private const int MaxParallelReleases = 32;
    private const int MaxCollisions = 3;

    private static readonly TimeSpan CleanupTimeout = TimeSpan.FromSeconds(30);

    private readonly long _id = Random.Shared.NextInt64(1, long.MaxValue);
    private readonly int _number = location.LastNumber + 1;
    private readonly ArrayBufferWriter<byte> _buffer = new(codec.ContentBytes);
    private readonly List<DataFile> _files = [];
    private readonly BackupRanking _ranking = new(location, []);
    private readonly SortedDictionary<string, Exception> _missing = new(StringComparer.Ordinal);
    private List<Manifest> _chain = [];
    private int _lastPart;
    private bool _isWriting;

    public static async Task<BackupInfo> CreateAsync(
        IBackupSource source, IBackupStorage storage, BackupOptions options, TimeProvider time, CancellationToken token)
    {
        if (options.HoldDuration.TotalMilliseconds is < 0 or > KeyValueFormat.MaxUpgradedHoldMilliseconds)
        {
            throw new ArgumentException($"The hold is {options.HoldDuration}; it must be from 0 to 30 days.");
        }

        // The cluster's lineage shows only in its exports, so an increment tries the chain of each in turn.
        HashSet<int?> tried = [];
        int collisions = 0;
        BackupException? refusal = null;
        while (true)
        {
            BackupLocation location = await BackupLocation.OpenAsync(storage, token).ConfigureAwait(false);
            location.Keys = options.KeyWrapper;
            BackupCipher? cipher =
                location.Keys is { } keys ? await BackupCipher.CreateAsync(keys, token).ConfigureAwait(false) : null;
            BackupWriter writer = new(source, storage, location, new(options.Compress, cipher), time);
            IAsyncEnumerable<int?> untried = location.ReadBeforeAsync(int.MaxValue).Select(backup => backup.Lineage)
                .Where(lineage => !tried.Contains(lineage));
            int? chain = options.Attempt?.Lineage ?? await untried.FirstOrDefaultAsync(token).ConfigureAwait(false);
            try
            {
                // A schedule verifies a partial backup before it reports the failure.
                BackupInfo backup = await writer.RunAsync(options, chain, token).ConfigureAwait(false);
                return backup.Failure is null || options.Attempt is not null ? backup : throw backup.Failure;
            }
            catch (Exception) when (writer is { _isWriting: true, _lastPart: 0 } && !token.IsCancellationRequested)
            {
                // The first file reserves the number. If another writer came first, this one takes the next.
                if (++collisions > MaxCollisions || !await writer.IsNumberTakenAsync(token).ConfigureAwait(false))
                {
                    throw;
                }
            }
            catch (BackupException error)
                when (error.IsRefusal || error.Error is BackupError.FullBackupRequired or BackupError.Damaged)
            {
                tried.Add(chain);
                refusal ??= error.IsRefusal ? error : null;
                if (options.Attempt is not null || !await untried.AnyAsync(token).ConfigureAwait(false))
                {
                    // The unreadable chain may be this cluster's.
                    ExceptionDispatchInfo.Throw(refusal ?? error);
                }
            }
        }
    }

    // A hold expires, and files without a manifest are never restored, so the outcome does not depend on this.
    private static async Task CleanUpAsync<T>(IEnumerable<T> items, Func<T, CancellationToken, ValueTask> clean)
    {
        using CancellationTokenSource timeout = new(CleanupTimeout);
        foreach (T item in items.TakeWhile(_ => !timeout.IsCancellationRequested))
        {
            await Task.Run(() => clean(item, timeout.Token).AsTask())
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    // A schedule also backs up a new cluster whose unwritten stores a link is about to replace.
    private static bool IsPlaceholder(Manifest? backup) => backup?.ScheduledBy is not null
        && Array.TrueForAll(backup.Groups, copy => copy.State is { Revision: 1 } or { Origin.Revision: 0 });

    private static IEnumerable<string> HoldWarnings(Manifest manifest, TimeSpan hold) =>
        from copy in manifest.Groups
        where copy.State is { HistoryId: not 0, IsHeld: false } && hold > TimeSpan.Zero
        select $"Store '{copy.State.Name}' could not hold its history. The next backup may have to be a full one.";

    private async Task<BackupInfo> RunAsync(BackupOptions options, int? chain, CancellationToken token)
    {
        // Only an increment needs an intact chain, because a full backup is the remedy for a damaged one.
        Manifest? basis = options is { Incremental: true, TakeOver: false } && location.Complete.Any()
            ? await ReadBasisAsync(chain).ConfigureAwait(false)
            : null;
        GroupSelection selection = await GroupSelection.ReadAsync(source, options.Groups, token).ConfigureAwait(false);
        List<string> started = [];
        Manifest manifest;
        Manifest? newest, previous;
        string? better;
        bool isPreferred;
        List<string> warnings;
        try
        {
            List<GroupCopy> groups =
                await CopyAllAsync(selection, basis, options, started, token).ConfigureAwait(false);
            manifest = await DescribeAsync(groups, basis, options).ConfigureAwait(false);
            (newest, previous) = await FindPreviousAsync(manifest.Lineage).ConfigureAwait(false);
            Manifest? known = previous ?? await location.FindDefaultAsync().ConfigureAwait(false);
            RequireSameSource(IsPlaceholder(known) ? null : known, manifest);
            selection = selection with { Names = [.. started] };
            manifest = manifest with { Omissions = [.. selection.FindOmissions(known)] };
            better = await _ranking.FindBetterAsync(manifest).ConfigureAwait(false);
            warnings = await _ranking.WarningsForAsync(manifest).ConfigureAwait(false);
            warnings.AddRange(
                await UnrelatedCopies.ForBackupAsync(location, manifest).ToListAsync(token).ConfigureAwait(false));
            manifest = manifest with { OtherKeys = await FindOtherKeysAsync(newest).ConfigureAwait(false) };
            isPreferred = better is null && !await location.HasUnrankedAsync(manifest.CreatedAt).ConfigureAwait(false);
            await RequireFilesAsync(manifest.Parent, token).ConfigureAwait(false);
            token.ThrowIfCancellationRequested();
        }
        catch
        {
            await RemoveFilesAsync().ConfigureAwait(false);
            await ReleaseAsync(started, _id).ConfigureAwait(false);
            throw;
        }

        // If this write fails, it may still have taken effect, so the files and both backups' holds stay.
        await location.WriteAsync(manifest with { IsPreferred = isPreferred && location.ReadWarning is null })
            .ConfigureAwait(false);
        await (options.TakeOver ? location.TakeOverAsync(manifest) : Task.CompletedTask).ConfigureAwait(false);
        await ReleaseAsync(better is null ? previous : null).ConfigureAwait(false);
        await ReleaseAsync(newest?.Number != previous?.Number ? newest : null).ConfigureAwait(false);
        warnings.AddRange(better is null ? HoldWarnings(manifest, options.HoldDuration) : [better]);
        if (newest?.Encryption is { KeyId: var before } && manifest.OtherKeys?.Contains(before) == true)
        {
            warnings.Add(codec.Cipher is null
                ? $"This backup is not encrypted, although backup {newest.Number} is. With a key, verify and restore "
                    + "refuse it and later plain backups, unless you select one by its number (--backup)."
                : $"The keys of this backup do not open backup {newest.Number}, which needs the master key "
                    + $"'{before}'. Check that the key file is the right one. 'backup prune' keeps backups under both "
                    + "keys, unless you add --drop-other-keys.");
        }

        if (manifest.IsSeparate)
        {
            warnings.Add($"This backup is in lineage {manifest.Lineage}, but lineage {location.Owner} owns the "
                + "location. If this cluster replaces the owner, run 'replication backup create --take-over'.");
        }

        return manifest.ToInfo(_chain) with { Warnings = warnings, Failure = DescribeMissing() };
    }

    private async Task<bool> IsNumberTakenAsync(CancellationToken token) =>
        (await BackupLocation.OpenAsync(storage, token).ConfigureAwait(false)).LastNumber >= _number;

    private BackupException? DescribeMissing() => _missing.Values.FirstOrDefault() is not { } cause ? null : new(
        (cause as BackupException)?.Error ?? BackupError.Unavailable,
        $"Backup {_number} is partial: it lacks {string.Join(", ", _missing.Keys)}. {cause.Message}",
        cause);

    private async Task<Manifest> DescribeAsync(List<GroupCopy> groups, Manifest? basis, BackupOptions options)
    {
        IEnumerable<GroupState> states = groups.Select(group => group.State);
        if (GroupLayout.FindGap(states) is { } gap)
        {
            throw new BackupException(BackupError.Unavailable, $"The backup {gap}. Back it up again as a whole.");
        }

        int lineage = options.Attempt?.Lineage ?? await location.FindLineageAsync(states).ConfigureAwait(false);
        ParentBackup? parent = groups.Exists(group => group.IsIncremental) ? new(basis!.Number, basis.Id) : null;
        GroupCopy[] ordered = [.. groups.OrderBy(group => group.State.Name, StringComparer.Ordinal)];
        Manifest manifest = new(_number, _id, time.GetUtcNow(), parent, ordered)
        {
            Lineage = lineage == BackupLineages.New ? _number : lineage,
            IsSeparate = lineage != location.Owner && !options.TakeOver,
            Missing = _missing.Count > 0 ? [.. _missing.Keys] : null,
            ScheduledBy = options.ScheduledBy,
            Encryption = codec.Cipher?.Header,
            IsCompressed = options.Compress,
            OmitsHistory =
                (parent is not null && basis!.OmitsHistory) || states.Any(state => state.Origin?.Omitted is not null),
        };
        if (manifest.OmitsHistory)
        {
            HybridTimestamp? earliest = manifest.ToInfo(_chain).Groups.Max(group => group.EarliestTimestamp);
            manifest = manifest with { EarliestTime = earliest?.ToUtcText() };
        }

        // Backups that record no lineage can include those of a trial restore, whose epoch is later.
        return options.TakeOver && await _ranking.FindBetterAsync(manifest).ConfigureAwait(false) is not null
            ? manifest with { Lineage = _number }
            : manifest;
    }

    private async Task<(Manifest? Newest, Manifest? Preferred)> FindPreviousAsync(int? lineage) =>
        await location.ReadLineageAsync(lineage).FirstOrDefaultAsync().ConfigureAwait(false) is { } newest
            ? (newest, await _ranking.ListPreferredAsync(newest).FirstOrDefaultAsync().ConfigureAwait(false))
            : default;

    private async Task<string[]?> FindOtherKeysAsync(Manifest? newest)
    {
        string? own = codec.Cipher?.Header.KeyId;
        List<string> others = [.. (newest?.OtherKeys ?? []).Where(key => key != own)];
        if (newest?.Encryption is { KeyId: var before } && before != own)
        {
            try
            {
                await location.UnlockAsync(newest.Number).ConfigureAwait(false);
            }
            catch (ReplicationException)
            {
                others.Add(before);
            }
        }

        return others.Count > 0 ? [.. others] : null;
    }

    // The keys that write an increment must be able to restore it, and must protect all of its chain.
    private async Task<Manifest?> ReadBasisAsync(int? lineage)
    {
        // If the newest manifest is unreadable, it may be the one to build on.
        await location.ReadManifestAsync(location.Complete.Max()).ConfigureAwait(false);
        if ((await FindPreviousAsync(lineage).ConfigureAwait(false)).Preferred is not { } previous)
        {
            return null;
        }

        if ((previous.Encryption is null) != (codec.Cipher is null))
        {
            throw new BackupException(BackupError.FullBackupRequired, previous.Encryption is { KeyId: var id }
                ? $"Backup {previous.Number} is encrypted with the master key '{id}', so a plain backup cannot build "
                    + "on it. Give the key, or take a full backup."
                : $"Backup {previous.Number} is not encrypted, so an encrypted backup cannot build on it. Take a full "
                    + "backup.");
        }

        try
        {
            _chain = await location.ReadChainAsync(previous.Number).ConfigureAwait(false);
            foreach (Manifest link in _chain)
            {
                await location.UnlockAsync(link.Number).ConfigureAwait(false);
            }

            return previous;
        }
        catch (EncryptionKeyException error)
        {
            throw new BackupException(
                BackupError.FullBackupRequired, $"{error.Message} Without that key, take a full backup.", error);
        }
    }

    // A prune cannot see a backup before its first file, and takes a very slow one for abandoned.
    private async Task RequireFilesAsync(ParentBackup? parent, CancellationToken token)
    {
        if (_files.Select(file => file.Name).Concat(parent is null ? [] : [BackupLocation.ManifestName(parent.Number)])
            .Except(await storage.ListAsync(token).ConfigureAwait(false)).FirstOrDefault() is { } lost

            // The listings of a custom storage may lag.
            && await storage.ReadAsync(lost, token).ConfigureAwait(false) is null)
        {
            throw new BackupException(
                BackupError.Unavailable, $"'{lost}' was deleted from '{storage}' during the backup. Take it again.");
        }
    }

    // The first file goes last, because it keeps another writer from using this number. With it, the file after the
    // last confirmed one can only be this writer's too, and its reply may have been lost.
    private Task RemoveFilesAsync() => CleanUpAsync(
        Enumerable.Range(1, _lastPart == 0 ? 0 : _lastPart + 1).Reverse(),
        (part, end) => new(storage.DeleteAsync(BackupLocation.DataName(_number, part), end)));

    // A restore takes the newest backup, so one from the wrong cluster would hide the right ones.
    private void RequireSameSource(Manifest? previous, Manifest backup)
    {
        if (previous is null || previous.Directories.Intersect(backup.Directories).Any())
        {
            return;
        }

        // The missing stores may be the only ones that would show a wrong cluster, such as a standby without data.
        if (backup.Missing is not null && (backup.ScheduledBy is null || backup.ScheduledBy != previous.ScheduledBy)
            && !Array.Exists(backup.Groups, copy => previous.Find(copy.State.Name)?.State is { } before
                && HistoryIds.LineageOf(before.History) == HistoryIds.LineageOf(copy.State.History)))
        {
            ExceptionDispatchInfo.Throw(_missing.Values.First());
        }

        bool[] matches =
        [
            .. from copy in backup.Groups
               let before = previous.Find(copy.State.Name)?.State.HistoryId ?? 0
               where before != 0 && copy.State.HistoryId != 0
               select HistoryIds.LineageOf(before) == HistoryIds.LineageOf(copy.State.HistoryId),
        ];
        if (matches.Length > 0 && !matches.Contains(true))
        {
            throw new BackupException(
                BackupError.Invalid,
                $"Backup {previous.Number} in '{storage}' holds unrelated stores with the same names. Check the "
                + "endpoints, or use a new location for this cluster (--to, or --backup-to for a schedule).");
        }
    }

    // A missing store keeps its holds until they expire, so that its next copy can cover the gap.
    private Task ReleaseAsync(IEnumerable<string> stores, long holdId) =>
        Task.WhenAll(stores.Where(name => !_missing.ContainsKey(PartitionName.StoreOf(name)))
            .Index().GroupBy(each => each.Index % MaxParallelReleases, each => each.Item)
            .Select(share => CleanUpAsync(share, (store, end) => source.ReleaseAsync(store, holdId, end))));

    private Task ReleaseAsync(Manifest? backup) => backup is null ? Task.CompletedTask
        : ReleaseAsync(backup.Groups.Where(group => group.State.IsHeld).Select(group => group.State.Name), backup.Id);

    private async Task<List<GroupCopy>> CopyAllAsync(
        GroupSelection selection, Manifest? basis, BackupOptions options, List<string> started, CancellationToken token)
    {
        List<GroupCopy> groups = [];
        IReadOnlyList<string> retried = options.Attempt?.First ?? [];
        Func<string, int> rankOf = await CopyOrder.FindAsync(source, selection, token).ConfigureAwait(false);

        // A retry fails early.
        foreach (IGrouping<string, string> store in selection.Names
            .GroupBy(name => selection.MayBeAbsent(name) ? PartitionName.StoreOf(name) : name)
            .OrderByDescending(store =>
                retried.Contains(store.Key) && options.Attempt!.Unavailable.ContainsKey(store.Key))
            .ThenBy(store => rankOf(store.First()))
            .ThenByDescending(store => retried.Contains(store.Key)))
        {
            (int files, int copies) = (_files.Count, groups.Count);
            started.AddRange(store);
            try
            {
                if (options.Attempt?.Unavailable.GetValueOrDefault(store.Key) is { } known)
                {
                    ExceptionDispatchInfo.Throw(known);
                }

                foreach (string name in store)
                {
                    groups.Add(await CopyOrRenewAsync(name, selection, basis, options, token).ConfigureAwait(false));
                    PurgeCheck.RequireNoneSince(basis, groups[^1].State);
                }
            }
            catch (ReplicationException error) when (!_isWriting && error is not AccessDeniedException)
            {
                if (await IsDeletedAsync(selection, store, token).ConfigureAwait(false))
                {
                    started.RemoveAll(store.Contains);
                }
                else if (MayGoOn(error, options))
                {
                    _missing[store.Key] = error;
                }
                else
                {
                    throw;
                }

                groups.RemoveRange(copies, groups.Count - copies);
                await DiscardAsync(files).ConfigureAwait(false);
            }
        }

        if (_missing.Values.FirstOrDefault() is { } failure && groups.Count == 0)
        {
            _missing.Clear();
            ExceptionDispatchInfo.Throw(failure);
        }

        return groups.Count > 0
            ? groups
            : throw new BackupException(BackupError.Invalid, "All groups were deleted during the backup.");
    }

    // A name that a caller has just typed, and that does not exist, is a mistake rather than an outage.
    private static bool MayGoOn(ReplicationException error, BackupOptions options) =>
        options is { MustBeWhole: false, TakeOver: false } && (error as BackupException)?.Error switch
        {
            null or BackupError.Unavailable => true,
            BackupError.Invalid => options.Groups.Count == 0 || options.Attempt is not null,
            _ => false,
        };

    // A store that was deleted meanwhile no longer belongs in a default backup.
    private async Task<bool> IsDeletedAsync(
        GroupSelection selection, IGrouping<string, string> store, CancellationToken token) =>
        selection.IsAll && store.All(selection.Listed!.ContainsKey)
        && await GroupSelection.ReadCatalogAsync(source, isRequired: true, token).ConfigureAwait(false) is { } now
        && !store.Any(now.ContainsKey);

    // One partition that has lost its history must not make a schedule copy the whole cluster.
    private async Task<GroupCopy> CopyOrRenewAsync(
        string name, GroupSelection selection, Manifest? basis, BackupOptions options, CancellationToken token)
    {
        int files = _files.Count;
        try
        {
            return await CopyAsync(name, selection, basis, options, token).ConfigureAwait(false);
        }
        catch (BackupException error) when (error.Error == BackupError.FullBackupRequired
            && options.ScheduledBy is not null && basis?.Find(name)?.State.Layout is not null)
        {
            await DiscardAsync(files).ConfigureAwait(false);
            return await CopyAsync(name, selection, basis: null, options, token).ConfigureAwait(false);
        }
    }

    private async Task<GroupCopy> CopyAsync(
        string name, GroupSelection selection, Manifest? basis, BackupOptions options, CancellationToken token)
    {
        int first = _files.Count;
        GroupState? after = basis?.Find(name)?.State;
        ExportRequest request = new(name, _id, options.HoldDuration, after?.HistoryId ?? 0, after?.Revision ?? 0)
        {
            IncludesFloors = first == 0,
            PreviousLog = after?.Log,
            OmitsHistory = options.OmitHistory,
            AllowsEncryptedSource = codec.Cipher is not null || options.AllowPlainText,
        };
        GroupState state = await (selection.MayBeAbsent(name)
            ? source.ExportWithRetriesAsync(request, AppendAsync, () => DiscardAsync(first), time, token)
            : source.ExportAsync(request, AppendAsync, token)).ConfigureAwait(false);

        // An edge has the primary's history id and revisions, but only some of its changes.
        if (request.HistoryId != 0 && state.Origin is { } now
            && await location.ReadOriginAsync(basis!, name).ConfigureAwait(false) is { } before
            && !now.Prefix.AsSpan().SequenceEqual(before.Prefix))
        {
            throw new BackupException(
                BackupError.FullBackupRequired,
                $"Backup {basis!.Number} has {before.DescribeKeys()} of store '{name}', but this cluster has "
                + $"{now.DescribeKeys()}, so an incremental backup would leave a gap. Check the endpoints, or take a "
                + "full backup. An edge needs a location of its own.");
        }

        if (request.HistoryId != 0 && after!.Origin?.Omitted is { } omitted && state.Origin is { } origin)
        {
            state = state with { Origin = origin with { Omitted = omitted } };
        }

        await FlushAsync().ConfigureAwait(false);
        bool isListed = selection.Listed?.ContainsKey(name) ?? state.IsInCatalog;
        state = state with { IsInCatalog = isListed || state.Layout is not null };
        return new GroupCopy(state, request.HistoryId != 0 || state.Log?.After > 0, [.. _files.Skip(first)]);
    }

    // Drops the files of an interrupted export. Part 1 stays unused, because it reserves the backup's number.
    private Task DiscardAsync(int kept)
    {
        string[] names = [.. _files.Skip(kept).Select(file => file.Name).Except([BackupLocation.DataName(_number, 1)])];
        _files.RemoveRange(kept, _files.Count - kept);
        _buffer.ResetWrittenCount();
        return CleanUpAsync(names, (name, end) => new(storage.DeleteAsync(name, end)));
    }

    private async Task AppendAsync(ReadOnlyMemory<byte> chunk)
    {
        if (_buffer.WrittenCount + chunk.Length > codec.ContentBytes)
        {
            await FlushAsync().ConfigureAwait(false);
        }

        _buffer.Write(chunk.Span);
    }

    private async Task FlushAsync()
    {
        // It stays set after a failure, which is then the storage's and not one group's.
        _isWriting = true;
        _files.Add(
            await location.WriteAsync(_number, _lastPart + 1, _buffer.WrittenMemory, codec).ConfigureAwait(false));
        _isWriting = false;
        _lastPart++;
        _buffer.ResetWrittenCount();
    }
}
