using System.Buffers.Binary;
using Replication.Testing.Simulation.Randomness;

namespace Replication.Testing.Simulation.Workloads;

/// <summary>Values of every size, each identified by a number that histories and plans can hold.</summary>
/// <remarks>The last seven decimal digits of an id are the size, the eight before them a serial number. Different ids
/// have different bytes. The process harness compiles this file too.</remarks>
internal static class SizedValues
{
    /// <summary>The id of the empty value.</summary>
    public const long Empty = SerialUnit;

    /// <summary>The id of bytes that no client wrote.</summary>
    public const long Corrupt = -1;

    private const long SerialUnit = 10_000_000;
    private const long ChangeUnit = SerialUnit * 100_000_000;

    // How often sizes near 2^0 to 2^21 are drawn. Large values are expensive; from 4 KiB on, the engine stops pooling.
    private static readonly int[] Weights = [12, 4, 4, 4, 4, 12, 8, 8, 12, 12, 12, 16, 48, 48, 12, 6, 4, 2, 1, 1, 1, 2];

    private static readonly int[] Powers =
        [.. Weights.SelectMany((weight, exponent) => Enumerable.Repeat(1 << exponent, weight))];

    private enum Change
    {
        None,
        Longer,
        Shorter,
        FirstByte,
        AnyByte,
        LastByte,
    }

    /// <summary>Draws a size, mostly close to a power of two, which is where the size thresholds are.</summary>
    /// <param name="below">Draws a number from 0 to below its argument.</param>
    /// <param name="bytesMax">The largest size.</param>
    public static int DrawSize(Func<int, int> below, int bytesMax) =>
        Math.Min(new SizeDraw(below).Near(Powers[below(Powers.Length)]), bytesMax);

    /// <summary>Gets the id of a value. Sizes too small to hold an id have only one value each.</summary>
    /// <param name="serial">A unique number, from 1.</param>
    /// <param name="size">The size in bytes.</param>
    public static long IdOf(long serial, int size) => ((size < sizeof(long) ? 1 : serial) * SerialUnit) + size;

    /// <summary>Gets the size of a value, or of the value that a near miss was made from.</summary>
    public static int SizeOf(long id) => (int)(id % SerialUnit);

    /// <summary>Gets whether an id came from <see cref="DrawNearMiss"/>.</summary>
    public static bool IsNearMiss(long id) => id >= ChangeUnit;

    /// <summary>Draws a value that is never written and differs from the given one in one bit or one byte of
    /// length.</summary>
    public static long DrawNearMiss(long id, Func<int, int> below, int bytesMax)
    {
        Change change = SizeOf(id) <= 1 ? Change.Longer : Change.Longer + below((int)Change.LastByte);
        return id + ((long)(change == Change.Longer && SizeOf(id) >= bytesMax ? Change.Shorter : change) * ChangeUnit);
    }

    /// <summary>Gets the bytes of a value.</summary>
    public static byte[] Encode(long id)
    {
        int size = SizeOf(id);
        byte[] bytes = new byte[size];
        long word = id % ChangeUnit;
        Span<byte> rest = bytes;
        for (; rest.Length >= sizeof(long); rest = rest[sizeof(long)..], word = Next(word))
        {
            BinaryPrimitives.WriteInt64LittleEndian(rest, word);
        }

        rest.Fill((byte)word);
        return (Change)(id / ChangeUnit) switch
        {
            Change.Longer => [.. bytes, 0],
            Change.Shorter => bytes[..^1],
            Change.FirstByte => Flip(bytes, 0),
            Change.AnyByte => Flip(bytes, PositionOf(id), bit: 2),
            Change.LastByte => Flip(bytes, size - 1),
            _ => bytes,
        };
    }

    /// <summary>Checks every byte of a value.</summary>
    /// <returns>Its id, or <see cref="Corrupt"/>.</returns>
    public static long Decode(ReadOnlySpan<byte> bytes)
    {
        long id = bytes.Length < sizeof(long) ? IdOf(1, bytes.Length) : BinaryPrimitives.ReadInt64LittleEndian(bytes);
        bool isIntact = id is >= Empty and < ChangeUnit && SizeOf(id) == bytes.Length;
        long word = id;
        for (; bytes.Length >= sizeof(long); bytes = bytes[sizeof(long)..], word = Next(word))
        {
            isIntact &= BinaryPrimitives.ReadInt64LittleEndian(bytes) == word;
        }

        return isIntact && !bytes.ContainsAnyExcept((byte)word) ? id : Corrupt;
    }

    // Each word depends on its position, so bytes that are shifted or swapped do not pass.
    private static long Next(long word) => unchecked(word + 0x1E3779B97F4A7C15);

    // An id has no digits left for a position, so it seeds the draw of one.
    private static int PositionOf(long id) =>
        new SizeDraw(new RandomStream((ulong)id, RandomPurpose.Sizes).Below).Position(SizeOf(id));

    private static byte[] Flip(byte[] bytes, int index, byte bit = 1)
    {
        bytes[index] ^= bit;
        return bytes;
    }
}
