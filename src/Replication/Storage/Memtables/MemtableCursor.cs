using Replication.Storage.Tables;

namespace Replication.Storage.Memtables;

/// <summary>Walks a memtable as it was after a count of writes.</summary>
internal sealed class MemtableCursor(Memtable memtable, int writes, bool reverse) : Cursor
{
    private readonly KeyList _keys = memtable.Keys;
    private ReadOnlyMemory<byte> _payload;
    private uint _node;

    public override ReadOnlySpan<byte> Key => _keys.KeyOf(_node);

    public override ReadOnlySpan<byte> Content => _payload.Span;

    /// <summary>Gets whether the key is known to have been absent before this memtable.</summary>
    public bool IsNew => _keys.FlagOf(_node);

    public override bool Seek(ReadOnlySpan<byte> key)
    {
        _keys.LinkNewKeys();
        return MoveTo(reverse ? _keys.Before(key) : _keys.AtOrAfter(key));
    }

    public override bool MoveNext() => MoveTo(Following());

    private uint Following() => reverse ? _keys.Before(Key) : _keys.Next(_node);

    private bool MoveTo(uint node)
    {
        for (_node = node; _node != 0; _node = Following())
        {
            _payload = memtable.PayloadOf(_node, writes);
            if (!_payload.IsEmpty)
            {
                return true;
            }
        }

        return false;
    }
}
