using System.Numerics;
using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Replication.Patterns.Collections;

/// <summary>Makes up JSON for a contract, to see what the application's code does with it.</summary>
internal static class SampleJson
{
    private const int MaxDepth = 2;

    private static readonly DateTimeOffset Past = new(2001, 2, 13, 4, 5, 6, TimeSpan.Zero), Future = Past.AddYears(200);

    private static readonly object[] Numbers =
    [
        (byte)1, (sbyte)1, (short)1, (ushort)1, 1, 1U, 1L, 1UL, Int128.One, UInt128.One, (nint)1, (nuint)1,
        BigInteger.One, Half.One, BFloat16.One, 1F, 1D, new NFloat(1), 1M, Decimal32.One, Decimal64.One, Decimal128.One,
    ];

    private static readonly object[] Times =
    [
        Past, Future, Past.UtcDateTime, Future.UtcDateTime, new DateOnly(2001, 2, 13), new DateOnly(2201, 2, 13),
    ];

    // The first two of a type should pass a validation, or for strings the next two. The rest show a normalization.
    private static readonly object[] Others =
    [
        true, false, "a@example.com", "bc@example.org", "a", "bc", " Ab ", "", 'a', 'B',
        new Guid(1, 0, 0, new byte[8]), Guid.AllBitsSet, TimeSpan.FromDays(1), TimeSpan.FromDays(2),
        new TimeOnly(4, 5, 6), new TimeOnly(7, 8), new Version(1, 0), new Version(2, 0),
    ];

    private static readonly string[] MoreNumbers = ["2", "-1", "1.255", "1000000"];

    // A type of the application, such as a typed id, has no sample. Its converter may read one of these.
    private static readonly string[] Guesses =
    [
        "1", "\"1\"", "\"00000000-0000-0000-0000-000000000001\"", "\"a@example.com\"", "\"2001-02-13\"", "true", "2",
        "\"AQID\"",
    ];

    public static bool IsNumber(Type type) => Array.Exists(Numbers, each => each.GetType() == type);

    public static bool IsTime(Type type) => Array.Exists(Times, each => each.GetType() == type);

    public static IEnumerable<object> ValuesOfEnum(Type type) =>
        Enum.GetValuesAsUnderlyingType(type).Cast<object>().Append(0).Select(each => Enum.ToObject(type, each));

    /// <summary>Lists what a contract without members writes for different values, none of them null.</summary>
    public static IEnumerable<string> Of(JsonTypeInfo info)
    {
        Type type = Nullable.GetUnderlyingType(info.Type) ?? info.Type;
        object[] known = type.IsEnum
            ? [.. ValuesOfEnum(type)]
            : [.. Numbers.Concat(Times).Concat(Others).Where(each => each.GetType() == type)];
        return known.Select(value => Try(() => JsonSerializer.Serialize(value, info)))
            .Concat((known is [] ? Guesses : IsNumber(type) ? MoreNumbers : [])
                .Select(json => Try(() => JsonSerializer.Serialize(JsonSerializer.Deserialize(json, info), info))))
            .OfType<string>().Where(json => json != "null").Distinct();
    }

    /// <summary>Lists the types that an object may have, each with the member that names it; empty for none.</summary>
    public static (JsonTypeInfo Info, string Discriminator)[] KindsOf(JsonTypeInfo owner)
    {
        List<(JsonTypeInfo, string)> kinds = owner.Type.IsAbstract ? [] : [(owner, "")];
        foreach (JsonDerivedType derived in owner.PolymorphismOptions?.DerivedTypes ?? [])
        {
            if (derived.TypeDiscriminator is { } tag)
            {
                string value = tag is string text ? Quote(text) : FormattableString.Invariant($"{tag}");
                kinds.Add((
                    owner.Options.GetTypeInfo(derived.DerivedType),
                    Member(owner.PolymorphismOptions!.TypeDiscriminatorPropertyName, value)));
            }
        }

        return kinds is [] ? [(owner, "")] : [.. kinds];
    }

    /// <summary>Gets a property with one of four samples; empty if it has none. Odd and even ones differ.</summary>
    public static string MemberOf(JsonPropertyInfo property, int sample, int depth = 0) =>
        property is not ({ IsExtensionData: true } or { Get: null, Set: null })
        && Try(() => ValueOf(MemberPath.Unwrap(PropertyConverter.InfoOf(property)), sample, depth)) is { } json
            ? Member(property.Name, json)
            : "";

    public static bool IsNeeded(JsonPropertyInfo property) =>
        property.IsRequired || property.AssociatedParameter is { IsMemberInitializer: false };

    public static string Member(string name, string json) => $"{Quote(name)}:{json}";

    public static string Object(IEnumerable<string> members) =>
        $"{{{string.Join(',', members.Where(member => member != ""))}}}";

    public static string Quote(string text) => $"\"{JsonEncodedText.Encode(text)}\"";

    /// <summary>Runs code of the application, which may throw anything at a value that it does not expect.</summary>
    public static T? Try<T>(Func<T?> call)
        where T : class
    {
        try
        {
            return call();
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            return null;
        }
    }

    private static string? ValueOf(JsonTypeInfo info, int sample, int depth) => info.Kind switch
    {
        JsonTypeInfoKind.Enumerable => sample % 2 == 0 || depth == MaxDepth ? "[]"
            : $"[{ValueOf(MemberPath.Unwrap(info.Options.GetTypeInfo(info.ElementType!)), sample, depth + 1)}]",
        JsonTypeInfoKind.Dictionary => "{}",
        JsonTypeInfoKind.Object => depth < MaxDepth && KindsOf(info)[0] is var (kind, discriminator)
            ? Object(kind.Properties.Where(IsNeeded).Select(each => MemberOf(each, sample, depth + 1))
                .Prepend(discriminator))
            : null,
        _ => Of(info).Take((info.Type == typeof(string) ? sample : sample % 2) + 1).LastOrDefault(),
    };
}
