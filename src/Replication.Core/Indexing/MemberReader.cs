using System.Buffers;
using System.Globalization;
using System.Numerics;
using System.Text;
using System.Text.Json;

namespace Replication.Indexing;

/// <summary>Applies a <see cref="MemberRule"/>. Part of version 2 of the format. Immutable.</summary>
internal sealed class MemberReader
{
    private static readonly SearchValues<byte> NameBytes =
        SearchValues.Create("-._0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"u8);

    private readonly IndexMember _member;
    private readonly MemberRule _rule;
    private readonly (byte[] Name, Int128 Number)[] _names;
    private readonly Step[] _path;

    public MemberReader(IndexMember member, MemberRule rule)
    {
        (_member, _rule) = (member, rule);
        _names = Array.ConvertAll(rule.Names, each => (Utf8(each.Name), each.Number));
        _path =
        [
            .. member.Path.Split('.').Zip(rule.Path, (name, step) => new Step(
                Utf8(name), Utf8(step.Alias), step.IgnoresCase, Encode(Utf8(step.IfMissing), allowsNull: true),
                Encode(Utf8(step.IfNull), allowsNull: true))),
        ];
        MaxDefaultBytes = _path.Max(step => Math.Max(step.IfMissing?.Length ?? 0, step.IfNull?.Length ?? 0));
    }

    /// <summary>Gets the most bytes that the member takes in an item that has no value for it.</summary>
    public int MaxDefaultBytes { get; }

    /// <summary>Gets the most bytes that a stored value takes. Folding can make three bytes of two, and a short name
    /// can stand for a long number.</summary>
    public static long MaxBytesOf(int jsonBytes) => (jsonBytes * 3L / 2) + 64;

    public bool IsExactly(int depth, ReadOnlySpan<byte> name) => name.SequenceEqual(_path[depth].Name);

    public bool Matches(int depth, ReadOnlySpan<byte> name)
    {
        Step step = _path[depth];
        return Is(name, step.Name) || (step.Alias is not [] && Is(name, step.Alias));

        bool Is(ReadOnlySpan<byte> found, byte[] wanted) =>
            found.SequenceEqual(wanted) || (step.IgnoresCase && CaseFolding.NamesEqual(found, wanted));
    }

    /// <summary>Writes the value that an item has for the reader. Returns false if that is unknown.</summary>
    public bool TryWrite(ref EntryWriter writer, JsonToken token, scoped ReadOnlySpan<byte> json)
    {
        if (token.Type is not (JsonTokenType.None or JsonTokenType.Null))
        {
            return token.Depth == _path.Length - 1 && TryWriteValue(ref writer, token, json, isStored: true);
        }

        byte[]? value = token.Type == JsonTokenType.Null ? _path[token.Depth].IfNull : _path[token.Depth].IfMissing;
        writer.WriteEncoded(value);
        return value is not null;
    }

    /// <summary>Encodes a value that the application gives; null if it has another type.</summary>
    public byte[]? Encode(ReadOnlySpan<byte> json, bool allowsNull)
    {
        byte[] buffer = new byte[MaxBytesOf(json.Length)];
        EntryWriter writer = new(buffer);
        return (json.IsEmpty ? null : JsonMembers.ReadScalar(json)) switch
        {
            { Type: JsonTokenType.Null } when allowsNull => [EntryWriter.Null],
            { } token when TryWriteValue(ref writer, token, json, isStored: false) => buffer[..writer.Length],
            _ => null,
        };
    }

    private static byte[] Utf8(string text) => Encoding.UTF8.GetBytes(text);

    // IEEE 754 defines the result, so every runtime gives the same.
    private static double Round<T>(ReadOnlySpan<byte> text)
        where T : IBinaryFloatingPointIeee754<T> =>
        double.CreateTruncating(T.Parse(text, NumberStyles.Float, CultureInfo.InvariantCulture));

    private static bool HasOffset(ReadOnlySpan<byte> time) => time.Length > 10 && time[10..].ContainsAny("Z+-"u8);

    private static bool IsTimeOfDay(ReadOnlySpan<byte> text) =>
        text is [_, _, (byte)':', _, _, (byte)':', _, _, .. var fraction]
        && (fraction.IsEmpty || (fraction.Length == 8 && !fraction.EndsWith("0000000"u8)));

    private bool TryWriteValue(ref EntryWriter writer, JsonToken token, scoped ReadOnlySpan<byte> json, bool isStored)
    {
        ReadOnlySpan<byte> text = JsonText.Unescape(json.Slice(token.Start, token.Length));
        switch (_member.Type, token.Type, _rule.Form)
        {
            case (IndexMemberType.String, JsonTokenType.String, var form)
                when form != ValueForm.TimeOfDay || IsTimeOfDay(text):
                writer.WriteText(text, _member.IgnoreCase ? TextCase.Unicode : TextCase.Exact);
                return true;
            case (IndexMemberType.Boolean, JsonTokenType.False or JsonTokenType.True, _):
                writer.WriteBoolean(token.Type == JsonTokenType.True);
                return true;
            case (IndexMemberType.Time, JsonTokenType.String, var form) when JsonTime.TicksOf(text) is { } ticks
                && (form != ValueForm.Instant || !isStored || HasOffset(text)):
                writer.WriteTime(ticks);
                return true;
            case (IndexMemberType.Number, JsonTokenType.String, ValueForm.EnumNames or ValueForm.ListedNames):
                return TryWriteName(ref writer, text);
            case (IndexMemberType.Number, JsonTokenType.String, _) when _rule.ReadsQuoted || !isStored:
            case (IndexMemberType.Number, JsonTokenType.Number, not ValueForm.ListedNames):
                return TryWriteNumber(ref writer, text, isStored);
            case (IndexMemberType.Number, JsonTokenType.String, _):
                return TryWriteNonFinite(ref writer, text);
            default:
                return false;
        }
    }

    private bool TryWriteNumber(ref EntryWriter writer, scoped ReadOnlySpan<byte> text, bool isStored)
    {
        if (!JsonNumber.TryParse(text, out JsonNumber number))
        {
            return TryWriteNonFinite(ref writer, text);
        }

        double? rounded = _rule.Form switch
        {
            ValueForm.Double => Round<double>(text),
            ValueForm.Single => Round<float>(text),
            ValueForm.Half => Round<Half>(text),
            ValueForm.BFloat16 => Round<BFloat16>(text),
            _ => null,
        };
        if (rounded is { } binary)
        {
            writer.WriteBinary(binary);
            return true;
        }

        writer.WriteNumber(number);
        return !isStored || _rule.Form switch
        {
            ValueForm.Decimal => number.Fits("79228162514264337593543950335"u8, maxScale: 28, maxExponent: 29),
            ValueForm.Decimal32 => number.Fits("9999999"u8, maxScale: 101, maxExponent: 97),
            ValueForm.Decimal64 => number.Fits("9999999999999999"u8, maxScale: 398, maxExponent: 385),
            ValueForm.Decimal128 =>
                number.Fits("9999999999999999999999999999999999"u8, maxScale: 6176, maxExponent: 6145),
            _ => true,
        };
    }

    private bool TryWriteNonFinite(ref EntryWriter writer, scoped ReadOnlySpan<byte> text)
    {
        double? value = _rule.Form is ValueForm.Exact or ValueForm.Decimal or > ValueForm.Decimal128 ? null
            : text.SequenceEqual("NaN"u8) ? double.NaN
            : text.SequenceEqual("Infinity"u8) ? double.PositiveInfinity
            : text.SequenceEqual("-Infinity"u8) ? double.NegativeInfinity
            : null;
        if (value is { } known)
        {
            writer.WriteBinary(known);
        }

        return value is not null;
    }

    private bool TryWriteName(ref EntryWriter writer, scoped ReadOnlySpan<byte> text)
    {
        Int128? number = FindExactly(text);
        if (number is null && _rule.Form == ValueForm.ListedNames)
        {
            return false;
        }

        if (number is null && !TryCombine(text, out number))
        {
            return TryWriteNumber(ref writer, text, isStored: true);
        }

        if (number is not { } known)
        {
            // A later version has added the name. This one cannot read the item, so none of its lookups misses it.
            writer.WriteText(text, TextCase.Exact);
            return true;
        }

        Span<byte> digits = stackalloc byte[40];
        _ = known.TryFormat(digits, out int length, provider: CultureInfo.InvariantCulture);
        return TryWriteNumber(ref writer, digits[..length], isStored: true);
    }

    // Returns false unless the text is a list of names. The number is null if one of them is unknown.
    private bool TryCombine(ReadOnlySpan<byte> text, out Int128? number)
    {
        number = 0;
        foreach (Range part in text.Split((byte)','))
        {
            ReadOnlySpan<byte> name = text[part].Trim((byte)' ');
            Int128? found = FindExactly(name);
            if (found is null && !(TryFindInAnyCase(name, out found) && (found is not null || IsPlainName(name))))
            {
                return false;
            }

            number |= found;
        }

        return true;

        static bool IsPlainName(ReadOnlySpan<byte> name) =>
            name is [var first, ..] && char.IsAsciiLetter((char)first) && !name.ContainsAnyExcept(NameBytes);
    }

    private Int128? FindExactly(ReadOnlySpan<byte> name)
    {
        foreach ((byte[] known, Int128 number) in _names)
        {
            if (name.SequenceEqual(known))
            {
                return number;
            }
        }

        return null;
    }

    // Returns false if names of different numbers match.
    private bool TryFindInAnyCase(ReadOnlySpan<byte> name, out Int128? found)
    {
        found = null;
        foreach ((byte[] known, Int128 number) in _names)
        {
            if (CaseFolding.NamesEqual(name, known))
            {
                if (found is not null && found != number)
                {
                    return false;
                }

                found = number;
            }
        }

        return true;
    }

    private sealed record Step(byte[] Name, byte[] Alias, bool IgnoresCase, byte[]? IfMissing, byte[]? IfNull);
}
