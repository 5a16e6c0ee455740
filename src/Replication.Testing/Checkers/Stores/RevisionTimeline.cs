namespace Replication.Testing.Checkers.Stores;

/// <summary>When each revision was first reported by a set of successful operations.</summary>
internal sealed class RevisionTimeline
{
    // Rises in both completion order and revision.
    private readonly List<Operation> _firsts = [];

    public RevisionTimeline(IEnumerable<Operation> operations)
    {
        foreach (Operation operation in operations.OrderBy(operation => operation.CompletionIndex))
        {
            if (_firsts.Count == 0 || operation.Revision() > _firsts[^1].Revision())
            {
                _firsts.Add(operation);
            }
        }
    }

    /// <summary>Gets the first operation to complete with this revision or a later one.</summary>
    public Operation? FirstAt(long revision) =>
        _firsts.ElementAtOrDefault(_firsts.CountPrefix(first => first.Revision() < revision));

    /// <summary>Gets an operation that precedes the given one, but whose revision the given one did not see.</summary>
    public Operation? MissedBy(Operation operation)
    {
        // A transaction sees the state before its own revision.
        Operation? first = FirstAt(operation.Revision() + (operation.F == "txn" ? 0 : 1));
        return first is not null && first.Precedes(operation) ? first : null;
    }
}
