using System.Buffers;
using Replication.Backup.Format;
using Replication.Errors;
using Replication.Kv.History;
using Replication.Kv.Machine;

namespace Replication.Backup.Creating;

/// <summary>Creates one backup: the data of each group, and then the manifest.</summary>
internal sealed class BackupWriter(IBackupSource source, IBackupStorage storage, BackupLocation location)
{
    private const int FileBytes = 8 << 20;
    private static readonly TimeSpan CleanupTimeout = TimeSpan.FromSeconds(30);

    private readonly long _id = Random.Shared.NextInt64(1, long.MaxValue);
    private readonly int _number = location.LastNumber + 1;
    private readonly ArrayBufferWriter<byte> _buffer = new(FileBytes);
    private readonly List<DataFile> _files = [];

    public static async Task<BackupInfo> CreateAsync(
        IBackupSource source, IBackupStorage storage, BackupOptions options, TimeProvider time, CancellationToken token)
    {
        if (options.HoldDuration.TotalMilliseconds is < 0 or > RevisionMachine.MaxHoldMilliseconds)
        {
            throw new ArgumentException($"The hold is {options.HoldDuration}; it must be from 0 to 1 day.");
        }

        BackupLocation location = await BackupLocation.OpenAsync(storage, token).ConfigureAwait(false);
        return await new BackupWriter(source, storage, location).RunAsync(options, time, token).ConfigureAwait(false);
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

    private async Task<BackupInfo> RunAsync(BackupOptions options, TimeProvider time, CancellationToken token)
    {
        Manifest? previous = await ReadPreviousAsync(options.Incremental).ConfigureAwait(false);
        IReadOnlyList<string> wanted =
            options.Groups.Count > 0 ? options.Groups : await source.GetGroupsAsync(token).ConfigureAwait(false);
        string[] names = wanted.Count > 0 ? [.. wanted.Distinct().Order(StringComparer.Ordinal)]
            : throw new BackupException(BackupError.Invalid, "The node has no groups to back up.");
        List<GroupCopy> groups = [];
        try
        {
            foreach (string name in names)
            {
                GroupState? after = options.Incremental ? previous?.Find(name)?.State : null;
                ExportRequest request =
                    new(name, _id, options.HoldDuration, after?.HistoryId ?? 0, after?.Revision ?? 0);
                groups.Add(await CopyAsync(request, token).ConfigureAwait(false));
            }

            RequireSameSource(previous, groups);
        }
        catch
        {
            // The first file goes last, because it keeps another writer from using this number.
            await CleanUpAsync(Enumerable.Reverse(_files), (file, end) => new(storage.DeleteAsync(file.Name, end)))
                .ConfigureAwait(false);
            await ReleaseAsync(names.Take(groups.Count + 1), _id).ConfigureAwait(false);
            throw;
        }

        // If this write fails, it may still have taken effect, so the files and both backups' holds stay.
        ParentBackup? parent = groups.Exists(group => group.IsIncremental) ? new(previous!.Number, previous.Id) : null;
        Manifest manifest = new(_number, _id, time.GetUtcNow(), parent, [.. groups]);
        await location.WriteAsync(manifest).ConfigureAwait(false);
        if (previous is not null)
        {
            var held = previous.Groups.Where(group => group.State.IsHeld).Select(group => group.State.Name);
            await ReleaseAsync(held, previous.Id).ConfigureAwait(false);
        }

        return manifest.ToInfo();
    }

    // A restore takes the newest backup, so one from the wrong cluster would hide the right ones.
    private void RequireSameSource(Manifest? previous, List<GroupCopy> groups)
    {
        bool[] matches =
        [
            .. from copy in groups
               let before = previous?.Find(copy.State.Name)?.State.HistoryId ?? 0
               where before != 0 && copy.State.HistoryId != 0
               select HistoryIds.LineageOf(before) == HistoryIds.LineageOf(copy.State.HistoryId),
        ];
        if (matches.Length > 0 && !matches.Contains(true))
        {
            throw new BackupException(
                BackupError.Invalid,
                $"Backup {previous!.Number} in '{storage}' holds unrelated stores with the same names. Check the "
                + "endpoints, or use a new location for this cluster.");
        }
    }

    private Task ReleaseAsync(IEnumerable<string> stores, long holdId) =>
        CleanUpAsync(stores, (store, end) => source.ReleaseAsync(store, holdId, end));

    private async Task<Manifest?> ReadPreviousAsync(bool isNeeded)
    {
        try
        {
            return location.Complete.DefaultIfEmpty().Max() is not (> 0 and int number) ? null
                : isNeeded ? (await location.ReadChainAsync(number).ConfigureAwait(false))[^1]
                : await location.ReadManifestAsync(number).ConfigureAwait(false);
        }
        catch (ReplicationException) when (!isNeeded)
        {
            // A full backup is the remedy for a damaged one.
            return null;
        }
    }

    private async Task<GroupCopy> CopyAsync(ExportRequest request, CancellationToken token)
    {
        int first = _files.Count;
        GroupState state = await source.ExportAsync(request, AppendAsync, token).ConfigureAwait(false);
        await FlushAsync().ConfigureAwait(false);
        return new GroupCopy(state, IsIncremental: request.HistoryId != 0, [.. _files.Skip(first)]);
    }

    private async Task AppendAsync(ReadOnlyMemory<byte> chunk)
    {
        if (_buffer.WrittenCount + chunk.Length > FileBytes)
        {
            await FlushAsync().ConfigureAwait(false);
        }

        _buffer.Write(chunk.Span);
    }

    private async Task FlushAsync()
    {
        _files.Add(await location.WriteAsync(_number, _files.Count + 1, _buffer.WrittenMemory).ConfigureAwait(false));
        _buffer.ResetWrittenCount();
    }
}
