using System.Security.Cryptography;
using static System.Buffers.Binary.BinaryPrimitives;

namespace Replication.Primitives;

/// <summary>The hash of the identity to which a lease or a client session is bound. Part of the format.</summary>
internal readonly record struct OwnerId(long High, long Low)
{
    /// <summary>What needs an upgraded group, for messages.</summary>
    public const string Feature = "a lease or client session under an access policy";

    public static OwnerId Of(ReadOnlySpan<byte> identity)
    {
        Span<byte> hash = stackalloc byte[SHA256.HashSizeInBytes];
        SHA256.HashData(identity, hash);
        return new(ReadInt64LittleEndian(hash), ReadInt64LittleEndian(hash[sizeof(long)..]));
    }

    /// <summary>Hashes a number together with this owner.</summary>
    public long Hash(long number)
    {
        Span<byte> bytes = stackalloc byte[3 * sizeof(long)];
        WriteInt64LittleEndian(bytes, High);
        WriteInt64LittleEndian(bytes[sizeof(long)..], Low);
        WriteInt64LittleEndian(bytes[(2 * sizeof(long))..], number);
        return Of(bytes).High;
    }
}
