namespace Replication.Testing.Checkers.Stores;

/// <summary>The committed changes according to the "feed" operations, and the state at each revision.</summary>
internal sealed class ChangeLog
{
    private readonly List<Change> _changes = [];
    private readonly SortedDictionary<string, List<Change>> _keys = new(StringComparer.Ordinal);

    /// <exception cref="FormatException">The feed is missing or has a gap.</exception>
    public ChangeLog(History history)
    {
        Operation[] batches = [.. history.Ok("feed").OrderBy(batch => batch.FromRevision())];
        LastRevision = batches.Length > 0
            ? batches[0].FromRevision() - 1
            : throw new FormatException("The history has no \"feed\" operation. Record the store's change feed.");
        foreach (Operation batch in batches)
        {
            if (batch.FromRevision() > LastRevision + 1)
            {
                throw new FormatException($"No \"feed\" operation covers revision {LastRevision + 1}.");
            }

            foreach (Change change in batch.Changes().OrderBy(change => change.Revision)
                .Where(change => change.Revision > LastRevision && change.Revision <= batch.Revision()))
            {
                // Previous values are derived, so that a wrong one in the feed cannot excuse one in a watch.
                _changes.Add(change with { Previous = Find(change.Key, change.Revision - 1)?.Value ?? default });
                _keys.TryAdd(change.Key, []);
                _keys[change.Key].Add(_changes[^1]);
            }

            LastRevision = Math.Max(LastRevision, batch.Revision());
        }
    }

    public long LastRevision { get; }

    public IReadOnlyList<Change> Changes => _changes;

    /// <summary>Gets every key that ever existed, in order.</summary>
    public IEnumerable<string> Keys => _keys.Keys;

    /// <summary>Gets the put that a key holds at a revision; null if it is absent.</summary>
    public Change? Find(string key, long revision) =>
        _keys.TryGetValue(key, out List<Change>? changes)
        && changes.ElementAtOrDefault(CountThrough(changes, revision) - 1) is { Value.IsNull: false } put ? put : null;

    /// <summary>Gets the next change of the same key.</summary>
    public Change? Successor(Change change) =>
        _keys[change.Key].ElementAtOrDefault(CountThrough(_keys[change.Key], change.Revision));

    /// <summary>Gets the last change up to a revision and the first one after it.</summary>
    public (Change? Last, Change? Next) Around(long revision)
    {
        int count = CountThrough(_changes, revision);
        return (_changes.ElementAtOrDefault(count - 1), _changes.ElementAtOrDefault(count));
    }

    public IEnumerable<Change> Between(long after, long through) =>
        _changes.Skip(CountThrough(_changes, after)).TakeWhile(change => change.Revision <= through);

    private static int CountThrough(List<Change> changes, long revision) =>
        changes.CountPrefix(change => change.Revision <= revision);
}
