using Replication.Storage.Caching;
using Replication.Storage.Manifests;
using Replication.Storage.Tables;

namespace Replication.Storage.Memtables;

/// <summary>Walks the records of a view that is not empty.</summary>
internal sealed class RecordCursor(RecordView view, bool reverse) : Cursor
{
    private readonly byte[] _key = new byte[StreamBounds.KeyBytes];
    private byte[]? _content;
    private int _contentBytes;
    private long _position;

    public override ReadOnlySpan<byte> Key => _key;

    /// <inheritdoc/>
    /// <remarks>The first use at a position joins the record's parts.</remarks>
    public override ReadOnlySpan<byte> Content
    {
        get
        {
            if (_contentBytes == 0)
            {
                (ReadOnlyMemory<byte> fields, ReadOnlyMemory<byte> value) = view.Memtable![_position];
                _contentBytes = fields.Length + value.Length;
                if (_content is null || _content.Length < _contentBytes)
                {
                    ReturnContent();
                    _content = BlockBuffers.Rent(_contentBytes);
                }

                fields.Span.CopyTo(_content);
                value.Span.CopyTo(_content.AsSpan(fields.Length));
            }

            return _content.AsSpan(0, _contentBytes);
        }
    }

    public override bool Seek(ReadOnlySpan<byte> key)
    {
        // The key may have any shape.
        (long low, long high) = (key.IsEmpty && reverse ? view.Next : view.First, view.Next);
        Span<byte> probe = stackalloc byte[StreamBounds.KeyBytes];
        while (low < high)
        {
            long middle = low + ((high - low) / 2);
            bool isBefore = StreamBounds.WriteKey(probe, middle).SequenceCompareTo(key) < 0;
            (low, high) = isBefore ? (middle + 1, high) : (low, middle);
        }

        return MoveTo(reverse ? low - 1 : low);
    }

    public override bool MoveNext() => MoveTo(_position + (reverse ? -1 : 1));

    public override void Dispose()
    {
        ReturnContent();
        base.Dispose();
    }

    private bool MoveTo(long position)
    {
        (_position, _contentBytes) = (position, 0);
        StreamBounds.WriteKey(_key, position);
        return view.Contains(position);
    }

    private void ReturnContent()
    {
        if (_content is not null)
        {
            BlockBuffers.Return(_content);
            _content = null;
        }
    }
}
