using Replication.Backup.Format;
using Replication.Errors;

namespace Replication.Backup.Creating;

/// <summary>The groups that a backup should have.</summary>
/// <param name="Required">Those that the caller named, or else those of the contacted node.</param>
/// <param name="Listed">Those in the catalog, which a lagging node may not host yet; null if it is unreadable.</param>
/// <param name="IsAll">Whether the caller named none.</param>
internal sealed record GroupSelection(IReadOnlyList<string> Required, IReadOnlyList<string>? Listed, bool IsAll)
{
    public IEnumerable<string> Names => Required.Union(IsAll ? Listed ?? [] : []).Order(StringComparer.Ordinal);

    public static async Task<GroupSelection> ReadAsync(
        IBackupSource source, IReadOnlyList<string> named, CancellationToken token)
    {
        IReadOnlyList<string> required =
            named.Count > 0 ? named : await source.GetGroupsAsync(token).ConfigureAwait(false);
        if (required.Count == 0)
        {
            throw new BackupException(BackupError.Invalid, "The node has no groups to back up.");
        }

        try
        {
            return new(required, await source.GetCatalogAsync(token).ConfigureAwait(false), named.Count == 0);
        }
        catch (ReplicationException error)
        {
            bool hasNoCatalog = error is CatalogException { Error: CatalogError.MembersNotReady };
            return new(required, hasNoCatalog ? [] : null, named.Count == 0);
        }
    }

    /// <summary>Says which groups a backup lacks, compared with the catalog and with the previous backup.</summary>
    public IEnumerable<string> FindOmissions(IReadOnlyList<string> copied, Manifest? previous)
    {
        if (IsAll && Listed is null)
        {
            yield return "The catalog could not be read, so recently created stores and logs may be missing. Back up "
                + "through a voter.";
        }

        foreach (string name in Names.Except(copied))
        {
            yield return $"'{name}' is in the catalog but not in this backup. Back up through a node that hosts it.";
        }

        string[] before = Array.ConvertAll(previous?.Groups ?? [], copy => copy.State.Name);
        if (before.Except(copied).ToArray() is [_, ..] dropped)
        {
            yield return $"Backup {previous!.Number} has groups that this one lacks: {string.Join(", ", dropped)}. To "
                + "restore them, select that backup by its number.";
        }

        // A deleted group is reported once, but one that is left out on purpose stays missing.
        foreach (string omission in !IsAll && !copied.Except(before).Any() ? previous?.Omissions ?? [] : [])
        {
            yield return omission;
        }
    }
}
