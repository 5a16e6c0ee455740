using Replication.StateMachines;

namespace Replication.Groups.Applying;

/// <summary>Where state machines write results: slices of shared blocks, so that a small result costs its bytes and
/// nothing else.</summary>
internal sealed class ResultBuffer : IResultWriter
{
    private const int BlockBytes = 16 * 1024;

    // Room for the few fields that follow a large value.
    private const int TrailerBytes = 256;

    private byte[] _block = [];
    private int _begin;
    private int _end;

    public ReadOnlySpan<byte> Written => _block.AsSpan(_begin, _end - _begin);

    /// <summary>Begins a result; what was written since the last <see cref="End"/> is void.</summary>
    public void Begin() => _end = _begin;

    /// <summary>Gets what was written since <see cref="Begin"/>; it is never written again.</summary>
    /// <param name="isKept">Whether anybody needs the result. If not, it is empty.</param>
    public ReadOnlyMemory<byte> End(bool isKept)
    {
        ReadOnlyMemory<byte> result = isKept ? _block.AsMemory(_begin, _end - _begin) : default;
        _begin += result.Length;
        if (_block.Length > 2 * BlockBytes)
        {
            // Each of thousands of groups would otherwise keep its largest result.
            (_block, _begin, _end) = ([], 0, 0);
        }

        return result;
    }

    public void Advance(int count)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(count);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(count, _block.Length - _end);
        _end += count;
    }

    public Memory<byte> GetMemory(int sizeHint = 0)
    {
        Reserve(sizeHint);
        return _block.AsMemory(_end);
    }

    public Span<byte> GetSpan(int sizeHint = 0)
    {
        Reserve(sizeHint);
        return _block.AsSpan(_end);
    }

    private void Reserve(int sizeHint)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(sizeHint);
        if (_block.Length - _end >= Math.Max(sizeHint, 1))
        {
            return;
        }

        int written = _end - _begin;
        byte[] larger = new byte[Math.Max(BlockBytes, checked((2 * written) + sizeHint + TrailerBytes))];
        _block.AsSpan(_begin, written).CopyTo(larger);
        _block = larger;
        _begin = 0;
        _end = written;
    }
}
