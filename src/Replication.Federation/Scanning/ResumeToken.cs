using System.Buffers.Binary;
using System.Buffers.Text;
using System.IO.Hashing;

namespace Replication.Federation.Scanning;

/// <summary>The state at which a scan reads a mount.</summary>
/// <param name="Position">The state.</param>
/// <param name="Origin">The read that chose it, if that was part of the current page.</param>
internal sealed record Pin(StorePosition Position, CoverageEntry? Origin = null);

/// <summary>Encodes where a scan continues: after the last key that the caller received, at the pinned revisions.
/// </summary>
/// <remarks>It holds nothing that the caller has not seen and grants nothing, so it needs no secret. The text is
/// base64url of: version, pin count, mount id, history id and revision per pin, key, checksum.</remarks>
internal static class ResumeToken
{
    private const byte Version = 1;
    private const int HeaderBytes = 1 + sizeof(ushort);
    private const int PinBytes = 3 * sizeof(long);

    public static string Encode(RangeQuery query, ReadOnlyMemory<byte> lastKey, Dictionary<ulong, Pin> pins)
    {
        using MemoryStream stream = new();
        using BinaryWriter writer = new(stream);
        writer.Write(Version);
        writer.Write(checked((ushort)pins.Count));
        foreach ((ulong mount, Pin pin) in pins)
        {
            writer.Write(mount);
            writer.Write(pin.Position.HistoryId);
            writer.Write(pin.Position.Revision);
        }

        writer.Write(lastKey.Span);
        writer.Write(Checksum(query, stream.ToArray()));
        return Base64Url.EncodeToString(stream.ToArray());
    }

    /// <summary>Returns the last key, and adds the pins.</summary>
    /// <exception cref="ArgumentException">The token is damaged or from another query.</exception>
    public static byte[] Decode(RangeQuery query, string token, Dictionary<ulong, Pin> pins)
    {
        ReadOnlySpan<byte> bytes = Base64Url.IsValid(token) ? Base64Url.DecodeFromChars(token) : [];
        Require(bytes.Length > HeaderBytes + sizeof(ulong) && bytes[0] == Version);
        ReadOnlySpan<byte> rest = bytes[..^sizeof(ulong)];
        Require(BinaryPrimitives.ReadUInt64LittleEndian(bytes[rest.Length..]) == Checksum(query, rest));
        rest = rest[HeaderBytes..];
        for (int count = BinaryPrimitives.ReadUInt16LittleEndian(bytes[1..]); count > 0; count--)
        {
            Require(rest.Length > PinBytes);
            long history = BinaryPrimitives.ReadInt64LittleEndian(rest[8..]);
            long revision = BinaryPrimitives.ReadInt64LittleEndian(rest[16..]);
            Require(history >= 0 && revision > 0);
            pins[BinaryPrimitives.ReadUInt64LittleEndian(rest)] = new(new StorePosition(0, history, revision, default));
            rest = rest[PinBytes..];
        }

        return rest.ToArray();
    }

    private static ulong Checksum(RangeQuery query, ReadOnlySpan<byte> body)
    {
        ulong from = XxHash3.HashToUInt64(query.Range.From.Span, query.Reverse ? 1 : 0);
        return XxHash3.HashToUInt64(body, (long)XxHash3.HashToUInt64(query.Range.To.Span, (long)from));
    }

    private static void Require(bool condition)
    {
        if (!condition)
        {
            throw new ArgumentException("The resume token is damaged, or belongs to a scan with another range or "
                + "direction. Pass the token of the previous page unchanged, with the same query.");
        }
    }
}
