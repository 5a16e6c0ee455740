namespace Replication.Storage.Tables;

/// <summary>Merges cursors, which it owns. Of rows with equal keys, it shows that of the earliest cursor.</summary>
internal sealed class MergeCursor(Cursor[] sources, bool reverse) : Cursor
{
    // The sources that have a row, by key. No two are at the same key. Mostly one source has many rows in sequence,
    // which then cost one comparison each.
    private readonly int[] _order = new int[sources.Length];
    private int _first;

    public override ReadOnlySpan<byte> Key => sources[_order[_first]].Key;

    public override ReadOnlySpan<byte> Content => sources[_order[_first]].Content;

    public static Cursor Of(List<Cursor> sources, bool reverse) =>
        sources is [var only] ? only : new MergeCursor([.. sources], reverse);

    public override bool Seek(ReadOnlySpan<byte> key)
    {
        _first = _order.Length;
        for (int source = 0; source < sources.Length; source++)
        {
            if (sources[source].Seek(key))
            {
                Insert(source);
            }
        }

        return _first < _order.Length;
    }

    public override bool MoveNext()
    {
        int source = _order[_first++];
        if (sources[source].MoveNext())
        {
            Insert(source);
        }

        return _first < _order.Length;
    }

    public override void Dispose()
    {
        Array.ForEach(sources, source => source.Dispose());
        base.Dispose();
    }

    private void Insert(int source)
    {
        ReadOnlySpan<byte> key = sources[source].Key;
        int at = _first;
        for (; at < _order.Length; at++)
        {
            int order = key.SequenceCompareTo(sources[_order[at]].Key);
            if (order == 0)
            {
                (_order[at], source) = (Math.Min(_order[at], source), Math.Max(_order[at], source));
                if (!sources[source].MoveNext())
                {
                    return;
                }

                key = sources[source].Key;
            }
            else if (order > 0 == reverse)
            {
                break;
            }
        }

        for (int i = _first; i < at; i++)
        {
            _order[i - 1] = _order[i];
        }

        _first--;
        _order[at - 1] = source;
    }
}
