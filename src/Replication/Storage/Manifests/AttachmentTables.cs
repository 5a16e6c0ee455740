using Replication.Errors;
using Replication.Storage.Tables;

namespace Replication.Storage.Manifests;

/// <summary>Stores a checkpoint's attachment as rows of tables, which are inline while it is small.</summary>
internal static class AttachmentTables
{
    private const int PartBytes = 64 << 10;

    // An empty value, so that the part counts as the row's fields and stays in the row.
    private static ReadOnlySpan<byte> Head => [Payload.WithValue, 0];

    public static Table[] Write(TableFolder folder, long generation, ReadOnlySpan<byte> attachment)
    {
        using Writer writer = new(folder, generation, attachment.Length);
        writer.Add(attachment);
        return writer.Finish();
    }

    /// <summary>Verifies every part, and returns their length.</summary>
    public static int Measure(Table[] tables)
    {
        int length = 0;
        using TableCursor parts = new(tables, reverse: false, ReadMode.Uncached);
        for (bool hasPart = parts.Seek(default); hasPart; hasPart = parts.MoveNext())
        {
            length += parts.Content.Length - Head.Length;
        }

        return length;
    }

    public static byte[] Read(Table[] tables)
    {
        using Reader reader = new(tables);
        return reader.Read(0, Measure(tables));
    }

    /// <summary>Reads ranges of an attachment. Neighbours share the read of their part.</summary>
    public sealed class Reader(Table[] tables) : IDisposable
    {
        private readonly TableCursor _parts = new(tables, reverse: false, ReadMode.Uncached);
        private int _partAt = -1;

        public byte[] Read(int offset, int length)
        {
            byte[] bytes = new byte[length];
            for (int done = 0; done < length;)
            {
                ReadOnlySpan<byte> some = ReadSome(offset + done, length - done);
                some.CopyTo(bytes.AsSpan(done));
                done += some.Length;
            }

            return bytes;
        }

        /// <summary>Gets the start of a range, which is valid until the next call.</summary>
        public ReadOnlySpan<byte> ReadSome(int offset, int length)
        {
            int within = offset % PartBytes;
            if (_partAt != offset - within)
            {
                _partAt = offset - within;
                bool isFound = _parts.Seek(StreamBounds.KeyOf(_partAt));
                Invariant.Check(isFound && StreamBounds.PositionOf(_parts.Key) == _partAt, "an attachment has no gaps");
            }

            return _parts.Content.Slice(Head.Length + within, Math.Min(length, PartBytes - within));
        }

        public void Dispose() => _parts.Dispose();
    }

    /// <summary>Writes an attachment of a known length, piece by piece.</summary>
    public sealed class Writer(TableFolder folder, long generation, int length) : IDisposable
    {
        private readonly RunWriter _rows = new(folder, generation) { IsStream = true };
        private readonly byte[] _part = new byte[Head.Length + Math.Min(length, PartBytes)];
        private int _partAt;
        private int _used;

        public void Add(ReadOnlySpan<byte> bytes)
        {
            while (!bytes.IsEmpty)
            {
                int count = Math.Min(bytes.Length, PartBytes - _used);
                bytes[..count].CopyTo(_part.AsSpan(Head.Length + _used));
                bytes = bytes[count..];
                _used += count;
                if (_used == PartBytes)
                {
                    EndPart();
                }
            }
        }

        public Table[] Finish()
        {
            if (_used > 0)
            {
                EndPart();
            }

            return _rows.Finish().Tables;
        }

        public void Dispose() => _rows.Dispose();

        private void EndPart()
        {
            Head.CopyTo(_part);
            _rows.Add(StreamBounds.KeyOf(_partAt), _part.AsSpan(0, Head.Length + _used));
            (_partAt, _used) = (_partAt + _used, 0);
        }
    }
}
