using Replication.Backup.Format;
using Replication.Primitives;

namespace Replication.Backup.Creating;

/// <summary>The groups that a backup must have.</summary>
/// <param name="Names">Those that the caller named, or else those of the contacted node and of the catalog.</param>
/// <param name="Listed">Those in the catalog, by name; null if it is unreadable.</param>
/// <param name="IsAll">Whether the caller named none.</param>
internal sealed record GroupSelection(string[] Names, IReadOnlyDictionary<string, ListedGroup>? Listed, bool IsAll)
{
    private HashSet<string> Unopened { get; init; } = [];

    private HashSet<string> Restoring { get; init; } = [];

    public static async Task<GroupSelection> ReadAsync(
        IBackupSource source, IReadOnlyList<string> named, CancellationToken token)
    {
        bool isAll = named.Count == 0;
        IReadOnlyList<string> own = isAll ? await source.GetGroupsAsync(token).ConfigureAwait(false) : [];
        Dictionary<string, ListedGroup>? listed =
            await ReadCatalogAsync(source, isRequired: isAll, token).ConfigureAwait(false);
        if (named.FirstOrDefault(name => listed?.GetValueOrDefault(name) is { IsPlaced: true }
            && PartitionName.StoreOf(name) != name) is { } partition)
        {
            throw new BackupException(
                BackupError.Invalid,
                $"'{partition}' is one partition. Back up the whole of '{PartitionName.StoreOf(partition)}'.");
        }

        IEnumerable<string> known = listed?.Keys ?? await TryListAsync(source, token).ConfigureAwait(false);
        ILookup<string, string> groups = known.ToLookup(PartitionName.StoreOf);
        IEnumerable<string> wanted = isAll
            ? own.Concat(known)
            : named.SelectMany(name => groups[name].Contains(name) ? [name] : groups[name].DefaultIfEmpty(name));
        HashSet<string> restoring =
            isAll ? await UnfinishedRestores.FindAsync(source, listed!.Values, token).ConfigureAwait(false) : [];
        wanted = wanted.Where(name => !restoring.Contains(PartitionName.StoreOf(name)));
        string[] names = [.. wanted.Distinct().Order(StringComparer.Ordinal)];
        return names.Length > 0
            ? new(names, listed, isAll) { Unopened = isAll ? [.. known.Except(own)] : [], Restoring = restoring }
            : throw new BackupException(BackupError.Invalid, "The node has no groups to back up.");
    }

    /// <summary>Lists the catalog. Returns null if that fails and is not required.</summary>
    public static async Task<Dictionary<string, ListedGroup>?> ReadCatalogAsync(
        IBackupSource source, bool isRequired, CancellationToken token)
    {
        try
        {
            var listing = isRequired ? source.GetWholeCatalogAsync(token) : source.GetCatalogAsync(token);
            return (await listing.ConfigureAwait(false)).ToDictionary(group => group.Name);
        }
        catch (CatalogException error) when (error.Error == CatalogError.MembersNotReady)
        {
            return [];
        }
        catch (ReplicationException error) when (!isRequired || error is not AccessDeniedException)
        {
            return !isRequired ? null : throw new BackupException(
                BackupError.Unavailable,
                "The catalog cannot be read, so the backup could lack stores and logs. Retry, or name the groups to "
                + $"back up. {error.Message}",
                error);
        }
    }

    /// <summary>Tells whether a node may lack a group for a moment, because it moves or was just created.</summary>
    public bool MayBeAbsent(string group) => Unopened.Contains(group)
        || (Listed is null ? PartitionName.TryParse(group, out _) : Listed.GetValueOrDefault(group)?.IsPlaced == true);

    /// <summary>Says which groups a backup lacks, compared with the previous backup.</summary>
    public IEnumerable<string> FindOmissions(Manifest? previous)
    {
        foreach (string store in Restoring)
        {
            yield return $"'{store}' was left out, because it was still being restored.";
        }

        GroupState[] before = Array.ConvertAll(previous?.Groups ?? [], copy => copy.State);
        string[] dropped = [.. before.ExceptBy(Names, state => state.Name).Select(state => state.Store).Distinct()];
        if (dropped.Length > 0)
        {
            yield return $"Backup {previous!.Number} has groups that this one lacks: {string.Join(", ", dropped)}. To "
                + "restore them, select that backup by its number.";
        }

        // A deleted group is reported once, but one that is left out on purpose stays missing.
        bool hasMore = Names.Except(before.Select(state => state.Name)).Any();
        foreach (string omission in IsAll || hasMore ? [] : previous?.Omissions ?? [])
        {
            yield return omission;
        }
    }

    // The node's own list also names the partitions, and needs no majority.
    private static async Task<IEnumerable<string>> TryListAsync(IBackupSource source, CancellationToken token)
    {
        try
        {
            return await source.GetGroupsAsync(token).ConfigureAwait(false);
        }
        catch (ReplicationException)
        {
            // The export reports why the cluster does not respond.
            return [];
        }
    }
}
