using Harness.Operations;
using Replication.Testing.Checkers;

namespace Harness.Disasters.Checks;

/// <summary>A store that had the key <see cref="DeletionCheck.OldKey"/>, and whose deletion the standby has seen.
/// </summary>
/// <param name="Name">Its name.</param>
/// <param name="KeptAs">The name under which the standby keeps the copy.</param>
/// <param name="IsRecreated">Whether a new store has the name, and the key <see cref="DeletionCheck.NewKey"/>.</param>
internal sealed record DeletedStore(string Name, string KeptAs, bool IsRecreated);

/// <summary>Checks that no primary serves a deleted store's data again.</summary>
internal sealed class DeletionCheck
{
    public const string Name = "deletions";
    public const string OldKey = "deleted";
    public const string NewKey = "current";

    private readonly List<DeletedStore> _stores = [];
    private int _takeovers;

    public IReadOnlyList<DeletedStore> Stores => _stores;

    public Verdict Verdict => _stores is [] ? Verdict.Valid("Not exercised: no step deleted a store.")
        : _takeovers == 0 ? Verdict.Unknown("Not exercised: no automatic failover followed a deletion.")
        : Verdict.Valid(
            $"{_stores.Count} stores were deleted, and {_stores.Count(store => store.IsRecreated)} of them created "
            + $"again. {_takeovers} automatic failovers followed, and no primary served the deleted data.");

    /// <param name="store">The store.</param>
    /// <param name="keys">What the primary serves under its name; null if nothing.</param>
    /// <param name="keptKeys">What it serves under the name of the kept copy; null if nothing.</param>
    public static void Check(DeletedStore store, string[]? keys, string[]? keptKeys)
    {
        string? problem = keys?.Contains(OldKey) == true ? "serves the data that was deleted"
            : keptKeys is not null ? $"is served as '{store.KeptAs}', although nobody has restored it"
            : !store.IsRecreated && keys is not null ? "was deleted, but exists"
            : store.IsRecreated && keys is not [NewKey] ? "was created again, but lacks its GeoAcked write"
            : null;
        if (problem is not null)
        {
            throw new ViolationException(Name, $"On the primary, '{store.Name}' {problem}.");
        }
    }

    public void Add(DeletedStore store) => _stores.Add(store);

    /// <summary>Counts an automatic failover that came more than the lag limit after a deletion.</summary>
    public void NoteTakeover() => _takeovers++;
}
