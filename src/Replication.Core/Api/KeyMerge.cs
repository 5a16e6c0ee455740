namespace Replication;

/// <summary>Reads keys in order, one page at a time.</summary>
internal interface IKeyCursor
{
    bool HasCurrent { get; }

    KeyValueItem Current { get; }

    /// <summary>Gets whether the page is used up and more may follow.</summary>
    bool NeedsFill { get; }

    void Advance();
}

/// <summary>Merges cursors in key order. Among equal keys, the first cursor wins.</summary>
/// <param name="cursors">The cursors.</param>
/// <param name="reverse">Whether their keys descend.</param>
/// <param name="fill">Reads until a cursor has a key or has ended.</param>
internal sealed class KeyMerge<TCursor>(TCursor[] cursors, bool reverse, Func<TCursor, Task> fill)
    where TCursor : class, IKeyCursor
{
    // The cursors that have moved since they were last in the heap.
    private readonly List<int> _moved = [.. Enumerable.Range(0, cursors.Length)];

    private readonly PriorityQueue<int, Head> _heap = new(Comparer<Head>.Create((left, right) =>
    {
        int order = Math.Sign(left.Key.Span.SequenceCompareTo(right.Key.Span));
        return order == 0 ? left.Index.CompareTo(right.Index) : reverse ? -order : order;
    }));

    public bool IsFinished => !Array.Exists(cursors, cursor => cursor.HasCurrent || cursor.NeedsFill);

    /// <summary>Gets the cursor with the next key; null at the end. Pages are read concurrently.</summary>
    public async ValueTask<TCursor?> PeekAsync()
    {
        List<Task>? reads = null;
        foreach (int index in _moved)
        {
            if (cursors[index].NeedsFill)
            {
                (reads ??= []).Add(fill(cursors[index]));
            }
        }

        if (reads is not null)
        {
            await Task.WhenAll(reads).ConfigureAwait(false);
        }

        foreach (int index in _moved)
        {
            if (cursors[index].HasCurrent)
            {
                _heap.Enqueue(index, new(cursors[index].Current.Key, index));
            }
        }

        _moved.Clear();
        return _heap.Count > 0 ? cursors[_heap.Peek()] : null;
    }

    /// <summary>Moves every cursor past the key that <see cref="PeekAsync"/> found.</summary>
    public void Advance()
    {
        ReadOnlySpan<byte> key = cursors[_heap.Peek()].Current.Key.Span;
        while (_heap.TryPeek(out int index, out Head head) && head.Key.Span.SequenceEqual(key))
        {
            _moved.Add(_heap.Dequeue());
            cursors[index].Advance();
        }
    }

    private readonly record struct Head(ReadOnlyMemory<byte> Key, int Index);
}
