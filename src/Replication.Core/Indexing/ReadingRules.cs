using System.Buffers;
using System.Globalization;
using System.Text;
using MessagePack;
using Replication.Codecs;

namespace Replication.Indexing;

/// <summary>What a reader does to a stored value beyond parsing it. The numbers are part of the format.</summary>
internal enum ValueForm
{
    /// <summary>Nothing.</summary>
    Exact = 0,

    // It rounds a number to a binary type.
    Double = 1,
    Single = 2,
    Half = 3,
    BFloat16 = 4,

    // It rounds a number that has too many digits for a decimal type. Such a number is a problem.
    Decimal = 5,
    Decimal32 = 6,
    Decimal64 = 7,
    Decimal128 = 8,

    /// <summary>It reads numbers, and lists of the known names in any case. It fails for other names.</summary>
    EnumNames = 9,

    /// <summary>It reads the known names. What it makes of anything else is unknown.</summary>
    ListedNames = 10,

    /// <summary>It takes a time without an offset for local time, which differs between readers.</summary>
    Instant = 11,

    /// <summary>It reads several spellings of a time of day. Only the one that it writes is in order.</summary>
    TimeOfDay = 12,
}

/// <summary>How a reader finds one name of a member's path.</summary>
/// <param name="IgnoresCase">Whether the name and its alias match in any case.</param>
/// <param name="Alias">Another name that it reads instead; empty if there is none.</param>
/// <param name="IfMissing">The JSON of the member's value if the name is missing; empty if that is a problem.</param>
/// <param name="IfNull">The same if the name has the value null.</param>
internal sealed record NameRule(bool IgnoresCase, string Alias, string IfMissing, string IfNull);

/// <summary>How a reader reads one member.</summary>
/// <param name="Path">A rule for each name of its path.</param>
/// <param name="Form">What it does to the value.</param>
/// <param name="ReadsQuoted">Whether a number may be in quotes.</param>
/// <param name="Names">The names of an enum, with their numbers.</param>
internal sealed record MemberRule(
    NameRule[] Path, ValueForm Form, bool ReadsQuoted, (string Name, Int128 Number)[] Names);

/// <summary>What version 2 adds to a definition: how the application that declares it reads the items.</summary>
/// <param name="Members">A rule for each member.</param>
/// <param name="Upgrades">The names that each item's <see cref="UpgradeMark"/> must have.</param>
internal sealed record ReadingRules(MemberRule[] Members, string[] Upgrades)
{
    private static readonly UTF8Encoding Strict = new(false, throwOnInvalidBytes: true);

    /// <summary>Gets the rules for a reader without a type: names match in any case, and a missing member is null.
    /// </summary>
    public static ReadingRules Untyped(IEnumerable<IndexMember> members) => new(
        [
            .. members.Select(member => new MemberRule(
                Array.ConvertAll(member.Path.Split('.'), _ => new NameRule(IgnoresCase: true, "", "null", "null")),
                ValueForm.Exact, ReadsQuoted: true, Names: [])),
        ],
        Upgrades: []);

    /// <exception cref="ArgumentException">The bytes are not from <see cref="Encode"/>.</exception>
    public static ReadingRules Decode(ReadOnlyMemory<byte> bytes)
    {
        const string Problem = "The rules of the index are malformed. Pass them as the list of indexes has them.";
        try
        {
            StrictReader reader = new(bytes);
            ReadingRules rules = new(ReadAll(ref reader, ReadMember), ReadAll(ref reader, ReadText));
            return reader.End ? rules : throw new ArgumentException(Problem);
        }
        catch (Exception error)
            when (error is MessagePackSerializationException or FormatException or OverflowException)
        {
            throw new ArgumentException(Problem, error);
        }
    }

    public byte[] Encode()
    {
        ArrayBufferWriter<byte> buffer = new();
        StrictWriter writer = new(buffer);
        writer.Write(Members.Length);
        foreach (MemberRule member in Members)
        {
            writer.Write(member.Path.Length);
            foreach (NameRule name in member.Path)
            {
                writer.Write(name.IgnoresCase);
                WriteTexts(ref writer, name.Alias, name.IfMissing, name.IfNull);
            }

            writer.Write((int)member.Form);
            writer.Write(member.ReadsQuoted);
            writer.Write(member.Names.Length);
            foreach ((string name, Int128 number) in member.Names)
            {
                WriteTexts(ref writer, name, number.ToString(CultureInfo.InvariantCulture));
            }
        }

        writer.Write(Upgrades.Length);
        WriteTexts(ref writer, Upgrades);
        writer.Flush();
        return buffer.WrittenSpan.ToArray();
    }

    private static void WriteTexts(ref StrictWriter writer, params string[] texts)
    {
        foreach (string text in texts)
        {
            writer.Write(Strict.GetBytes(text));
        }
    }

    private static MemberRule ReadMember(ref StrictReader reader) => new(
        ReadAll(ref reader, ReadName), (ValueForm)reader.ReadInRange(0, (long)ValueForm.TimeOfDay),
        reader.ReadBoolean(), ReadAll(ref reader, ReadEnumName));

    private static NameRule ReadName(ref StrictReader reader) =>
        new(reader.ReadBoolean(), ReadText(ref reader), ReadText(ref reader), ReadText(ref reader));

    private static (string, Int128) ReadEnumName(ref StrictReader reader) =>
        (ReadText(ref reader), Int128.Parse(ReadText(ref reader), CultureInfo.InvariantCulture));

    private static string ReadText(ref StrictReader reader) => Strict.GetString(reader.ReadBytesSpan());

    private static T[] ReadAll<T>(ref StrictReader reader, ReadOne<T> read)
    {
        var items = new T[reader.ReadInRange(0, reader.Remaining)];
        for (int i = 0; i < items.Length; i++)
        {
            items[i] = read(ref reader);
        }

        return items;
    }

    private delegate T ReadOne<T>(ref StrictReader reader);
}
