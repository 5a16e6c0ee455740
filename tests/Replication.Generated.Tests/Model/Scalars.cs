using System.Collections;
using System.Globalization;
using System.Numerics;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;

namespace Replication.Generated;

/// <summary>What the manual promises for a scalar. Each level includes the earlier ones.</summary>
public enum Promise
{
    /// <summary>A write may be refused.</summary>
    None,

    /// <summary>It comes back if the options store fields.</summary>
    Fields,
    Stored,
    Indexed,
    Ordered,
}

/// <summary>A type without generated parts. It has few values, so that items often have equal ones.</summary>
public sealed record Scalar(
    string Code, Type Type, Type OptionalType, Promise Promise, string[] Samples, Func<string, object> Parse)
{
    /// <summary>Gets its group. A member that is retyped usually stays in it.</summary>
    public string Group { get; init; } = "other";

    /// <summary>Gets the converter that a member of this type names in an attribute.</summary>
    public Type? Converter { get; init; }

    public string? ConverterCode { get; init; }

    /// <summary>Gets further samples, which JSON may be unable to hold.</summary>
    public string[] Awkward { get; init; } = [];

    public object? Zero { get; init; }

    public bool IsNumber => Group == "number" && Converter is null;
}

public static class Scalars
{
    /// <summary>The sample of a <see cref="Guid"/> or a time that is another each time.</summary>
    public const string Fresh = "fresh";

    private static readonly string[] Numbers =
    [
        "0", "1", "-1", "2", "7", "100", "16777216", "16777217", "9007199254740992", "9007199254740993", "0.1", "1.0",
        "1.50", "-2.125", "0.30000000000000004", "1e-7", "1e21",
    ];

    private static readonly string[] Texts =
    [
        "", "ada", "Ada", "ADA", "josé", "JOSÉ", "jose\u0301", "иван", "ИВАН", "σος", "ΣΟΣ", "k", "\u212A", "s", "ſ",
        "ß", "ẞ", "ss", "i", "İ", "ı", "I", "\U00010400", "\U00010428", "\uFF21", "a\0b", "\"<\\>\n", "7", "07", "1.0",
        "true", "null", "Blue", "2024-02-29T12:00:00Z", "0f8fad5b-d9cb-469f-a165-70867728950e",
    ];

    private static readonly string[] Times =
    [
        "0001-01-01T00:00:00Z", "2024-02-29T12:00:00Z", "2024-02-29T14:00:00+02:00", "2024-02-29T12:00:00",
        "2024-02-29T12:00:00.0000001Z", "2024-02-29T00:00:00Z", "1969-12-31T23:59:59.5-08:00",
        "9999-12-31T23:59:59.9999999Z",
    ];

    public static Scalar Text { get; } =
        Reference("string", Promise.Ordered, Texts, text => text) with { Group = "text", Awkward = ["a\uD800"] };

    public static Scalar Count { get; } = Number<int>("int");

    public static Scalar Ticks { get; } = Number<long>("long");

    public static Scalar Amount { get; } = Number<decimal>("decimal");

    public static Scalar Flag { get; } = Value("bool", Promise.Ordered, ["false", "true"], bool.Parse);

    public static Scalar Colors { get; } = Enumeration<Color>("Red", "DarkGreen", "Blue", "3");

    public static Scalar Id { get; } = Value(
        "Guid", Promise.Ordered,
        [Guid.Empty.ToString(), "0f8fad5b-d9cb-469f-a165-70867728950e", "f0000000-0000-0000-0000-00000000000a"],
        text => text == Fresh ? Guid.NewGuid() : Guid.Parse(text), "text");

    public static Scalar Time { get; } = Value(
        "DateTime", Promise.Ordered, Times,
        text => text == Fresh ? DateTime.UtcNow : DateTime.Parse(text, null, DateTimeStyles.RoundtripKind), "time");

    public static Scalar[] All { get; } =
    [
        Text, Count, Ticks, Amount, Flag, Colors, Id, Time,
        Number<byte>("byte"), Number<sbyte>("sbyte"), Number<short>("short"), Number<ushort>("ushort"),
        Number<uint>("uint"), Number<ulong>("ulong"), Number<Int128>("Int128"), Number<UInt128>("UInt128"),
        Float<float>("float"), Float<double>("double"), Float<Half>("Half"), Float<BFloat16>("BFloat16"),
        Float<Decimal32>("Decimal32"), Float<Decimal64>("Decimal64"), Float<Decimal128>("Decimal128"),
        Ticks with { Promise = Promise.Stored, Converter = typeof(HexConverter), ConverterCode = "HexConverter" },
        Amount with { Promise = Promise.Stored, Converter = typeof(CentsConverter), ConverterCode = "CentsConverter" },
        Text with { Promise = Promise.None, Converter = typeof(LowerConverter), ConverterCode = "LowerConverter" },
        Colors with
        {
            Converter = typeof(JsonStringEnumConverter<Color>),
            ConverterCode = "JsonStringEnumConverter<Color>",
        },
        Enumeration<Rights>("None", "Read", "Write", "Read, Write"),
        Enumeration<Stage>("Open", "InWork", "Done"),
        Value(
            "DateTimeOffset", Promise.Ordered, Times,
            text => DateTimeOffset.Parse(text, null, DateTimeStyles.AssumeUniversal), "time"),
        Value(
            "DateOnly", Promise.Ordered, ["0001-01-01", "2024-02-29", "2024-03-01"],
            text => DateOnly.Parse(text, null), "time"),
        Value("TimeOnly", Promise.Stored, ["00:00", "12:00:00.0000001"], text => TimeOnly.Parse(text, null), "time"),
        Value("TimeSpan", Promise.Stored, ["0", "-1.02:03:04.5", "10"], text => TimeSpan.Parse(text, null), "time"),
        Value("char", Promise.Stored, ["a", "A", "é", "\0"], text => text[0], "text") with { Awkward = ["\uD800"] },
        Reference(
            "Uri", Promise.Stored, ["urn:a:b", "a%20b/é?x#1", "a%20b/é?x#2"],
            text => new Uri(text, UriKind.RelativeOrAbsolute)),
        Reference("Version", Promise.Stored, ["1.0", "1.0.0.0"], Version.Parse),
        Reference("byte[]", Promise.Stored, ["", "00", "FFFE10"], Convert.FromHexString),
        Value(
            "ReadOnlyMemory<byte>", Promise.Stored, ["", "00FF"],
            text => new ReadOnlyMemory<byte>(Convert.FromHexString(text))),
        Reference<object>(
            "object", Promise.Stored, ["1", "true", "ada"],
            text => text switch { "1" => 1, "true" => true, _ => text }),
        Reference("JsonNode", Promise.Stored, ["1", "[1,null]", """{"a":{"B":"é"}}"""], text => JsonNode.Parse(text)!),
        Value("Sku", Promise.Indexed, ["0", "1", "7"], text => new Sku(Integer(text))),
        Value("Money", Promise.Stored, ["0", "7"], text => new Money(Integer(text) / 4m, "CHF")),
        Reference<Figure>(
            "Figure", Promise.Stored, ["0", "1", "2"], text => text == "1" ? new Square(2) : new Circle(Integer(text))),
        Value("KeyValuePair<string, int>", Promise.Stored, ["0", "7"], text => KeyValuePair.Create(text, text.Length)),
        Value("ValueTuple<int, string>", Promise.Fields, ["0", "7"], text => (Integer(text), text)),
        Value("Vector2", Promise.Fields, ["0", "7"], text => new Vector2(Integer(text), 1)),
        Value("BigInteger", Promise.None, ["0", "7", "9007199254740993"], text => BigInteger.Parse(text, null)),
        Value("Complex", Promise.None, ["0", "7"], text => new Complex(Integer(text), 1)),
        Reference("BitArray", Promise.None, ["0", "7"], text => new BitArray(Integer(text), true)),
    ];

    /// <summary>Creates a value. The constructors of generated types call this.</summary>
    public static object Create(string code, string sample) =>
        Array.Find(All, scalar => scalar.Code == code)!.Parse(sample);

    /// <summary>Gets what equals the result for another value exactly if both hold the same data.</summary>
    public static object? Data(Scalar scalar, object? value) => value switch
    {
        null => null,
        JsonElement json => json.ToString().ToUpperInvariant(),
        _ when scalar.Code == "object" => value.ToString()!.ToUpperInvariant(),
        decimal amount when scalar.Converter == typeof(CentsConverter) => decimal.Round(amount, 2),
        DateTime time => Instant(time),
        DateTimeOffset time => time.ToString("O"),
        byte[] bytes => Convert.ToHexString(bytes),
        ReadOnlyMemory<byte> bytes => Convert.ToHexString(bytes.Span),
        Uri uri => uri.OriginalString,
        JsonNode node => node.ToJsonString(),
        BitArray bits => string.Join(' ', bits.Cast<bool>()),
        _ => value,
    };

    public static DateTime Instant(DateTime time) => time.Kind == DateTimeKind.Local ? time.ToUniversalTime() : time;

    private static int Integer(string text) => int.Parse(text, CultureInfo.InvariantCulture);

    private static Scalar Reference<T>(string code, Promise promise, string[] samples, Func<string, T> parse)
        where T : class => new(code, typeof(T), typeof(T), promise, samples, parse);

    private static Scalar Value<T>(
        string code, Promise promise, string[] samples, Func<string, T> parse, string group = "other")
        where T : struct =>
        new(code, typeof(T), typeof(T?), promise, samples, text => parse(text)) { Zero = default(T), Group = group };

    private static Scalar Enumeration<T>(params string[] samples)
        where T : struct, Enum => Value(typeof(T).Name, Promise.Indexed, samples, Enum.Parse<T>, "enum");

    private static Scalar Number<T>(string code)
        where T : struct, INumberBase<T>, IMinMaxValue<T>
    {
        List<string> samples = [T.MinValue.ToString(null, null), T.MaxValue.ToString(null, null)];
        foreach (string text in Numbers)
        {
            if (T.TryParse(text, NumberStyles.Float, null, out T number) && T.IsFinite(number))
            {
                samples.Add(number.ToString(null, null));
            }
        }

        return Value(
            code, Promise.Ordered, [.. samples.Distinct()], text => T.Parse(text, NumberStyles.Float, null), "number");
    }

    private static Scalar Float<T>(string code)
        where T : struct, INumberBase<T>, IMinMaxValue<T>
    {
        Scalar number = Number<T>(code);
        return number with { Samples = [.. number.Samples, "-0"], Awkward = ["NaN", "-Infinity"] };
    }
}
