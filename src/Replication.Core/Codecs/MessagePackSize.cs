namespace Replication.Codecs;

/// <summary>How many bytes <see cref="StrictWriter"/> takes for a value.</summary>
internal static class MessagePackSize
{
    public static int OfInteger(long value) => value switch
    {
        >= -32 and <= sbyte.MaxValue => 1,
        >= sbyte.MinValue and <= byte.MaxValue => 2,
        >= short.MinValue and <= ushort.MaxValue => 3,
        >= int.MinValue and <= uint.MaxValue => 5,
        _ => 9,
    };

    /// <summary>Header and bytes of a binary value.</summary>
    public static int OfBytes(int length) => checked(length + length switch
    {
        <= byte.MaxValue => 2,
        <= ushort.MaxValue => 3,
        _ => 5,
    });

    /// <summary>Header and bytes of a string with that many bytes of UTF-8.</summary>
    public static int OfText(int length) => length <= 31 ? length + 1 : OfBytes(length);

    public static int OfArrayHeader(int count) => count switch
    {
        <= 15 => 1,
        <= ushort.MaxValue => 3,
        _ => 5,
    };
}
