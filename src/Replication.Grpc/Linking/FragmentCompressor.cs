using System.IO.Compression;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Linking;

/// <summary>Compresses the fragments of one stream, for as long as that makes them smaller by an eighth.</summary>
/// <remarks>Encrypted or compressed values cost the most CPU time and gain nothing. After each such fragment, it passes
/// over twice as many as before.</remarks>
internal sealed class FragmentCompressor
{
    /// <summary>The size from which a fragment is compressed.</summary>
    public const int MinBytes = 1024;

    public const int MaxSkippedFragments = 32;

    // On JSON, this takes the time of the fastest gzip for two thirds of its size.
    private const int Quality = 1;
    private const int WindowBits = 16;

    private int _pause;
    private int _skips;

    public LinkFragment Compress(LinkFragment fragment)
    {
        ReadOnlySpan<byte> plain = fragment.Data.Span;
        if (plain.Length < MinBytes)
        {
            return fragment;
        }

        if (_skips > 0)
        {
            _skips--;
            return fragment;
        }

        byte[] packed = GC.AllocateUninitializedArray<byte>(plain.Length - (plain.Length / 8));
        if (!BrotliEncoder.TryCompress(plain, packed, out int size, Quality, WindowBits))
        {
            _skips = _pause;
            _pause = Math.Clamp(2 * _pause, 1, MaxSkippedFragments);
            return fragment;
        }

        _pause = 0;
        return new()
        {
            Data = ApiConversions.Wrap(packed.AsMemory(0, size)),
            Remaining = fragment.Remaining,
            PlainBytes = (uint)plain.Length,
        };
    }
}
