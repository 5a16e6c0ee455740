using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using Replication.Raft.Primitives;

namespace Replication;

/// <summary>Identifies a group on disk and on the wire.</summary>
/// <param name="Value">The first 8 bytes, little-endian, of the SHA-256 hash of its UTF-8 name, and of its initial
/// members if it has its own. It is never 0.</param>
/// <remarks>A host refuses two groups with the same id.</remarks>
public readonly record struct GroupId(long Value)
{
    /// <summary>Computes the id of a group that starts with the cluster's founders.</summary>
    /// <param name="name">The group's name: 1 to 128 characters.</param>
    public static GroupId FromName(string name)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(name.Length, 128, nameof(name));
        Span<byte> hash = stackalloc byte[SHA256.HashSizeInBytes];
        SHA256.HashData(Encoding.UTF8.GetBytes(name), hash);
        return FromHash(hash);
    }

    /// <summary>Computes the identity of a group that begins with members of its own: nodes that were given others for
    /// the same name are in another group, and can't mix two logs.</summary>
    /// <param name="name">The group's name.</param>
    /// <param name="founders">Those members, in any order.</param>
    internal static GroupId Of(string name, IEnumerable<NodeId> founders)
    {
        using IncrementalHash hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        hash.AppendData(Encoding.UTF8.GetBytes(name));
        hash.AppendData([0]);
        Span<byte> founder = stackalloc byte[sizeof(int)];
        foreach (NodeId node in founders.Order())
        {
            BinaryPrimitives.WriteInt32LittleEndian(founder, node.Value);
            hash.AppendData(founder);
        }

        return FromHash(hash.GetHashAndReset());
    }

    /// <inheritdoc/>
    public override string ToString() => Value.ToString("x16", System.Globalization.CultureInfo.InvariantCulture);

    private static GroupId FromHash(ReadOnlySpan<byte> hash)
    {
        long value = BinaryPrimitives.ReadInt64LittleEndian(hash);
        return new GroupId(value == 0 ? 1 : value);
    }
}
