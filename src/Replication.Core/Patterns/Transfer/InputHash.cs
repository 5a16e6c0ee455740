using System.Buffers.Binary;
using System.IO.Hashing;

namespace Replication.Patterns.Transfer;

/// <summary>Computes the hashes by which an <see cref="Log.ImportMark"/> identifies an input.</summary>
internal sealed class InputHash
{
    private readonly XxHash128 _hash = new();

    public string? Start { get; private set; }

    public string Content => Convert.ToHexStringLower(_hash.GetCurrentHash());

    public void Add(ReadOnlySpan<byte> headers, ReadOnlySpan<byte> value)
    {
        Span<byte> lengths = stackalloc byte[sizeof(long)];
        BinaryPrimitives.WriteInt32LittleEndian(lengths, headers.Length);
        BinaryPrimitives.WriteInt32LittleEndian(lengths[sizeof(int)..], value.Length);
        _hash.Append(lengths);
        _hash.Append(headers);
        _hash.Append(value);
        Start ??= Convert.ToHexStringLower(_hash.GetCurrentHash(), 0, sizeof(long));
    }
}
