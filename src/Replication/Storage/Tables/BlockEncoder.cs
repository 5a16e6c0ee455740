namespace Replication.Storage.Tables;

/// <summary>Encodes the rows and values of one writer, and stops trying to compress those that do not.</summary>
internal sealed class BlockEncoder(bool compresses)
{
    // After a block that does not compress, so many are not tried. Each further failure doubles the pause.
    private const int MinPause = 15;
    private const int MaxPause = 120;

    private int _pause;
    private int _nextPause = MinPause;

    /// <summary>Writes the block that lies at an offset of a file.</summary>
    public BlockHandle Encode(ReadOnlySpan<byte> content, Span<byte> frame, long number, int offset)
    {
        bool compress = compresses && _pause-- <= 0;
        int length = TableFormat.Encode(content, frame, number, offset, compress);
        if (compress)
        {
            (_pause, _nextPause) = length == content.Length + TableFormat.TrailerBytes
                ? (_nextPause, Math.Min(2 * _nextPause, MaxPause))
                : (0, MinPause);
        }

        return new(offset, length);
    }
}
