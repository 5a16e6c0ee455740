using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Replication.Kv;

namespace Replication.Patterns.Collections;

/// <summary>How an index reads one property, and how a lookup writes a value for it. Immutable.</summary>
/// <remarks>It serializes a sample to learn the type, so that it also knows what a converter writes.</remarks>
internal sealed class IndexedValue
{
    private static readonly DateTimeOffset SampleTime = new(2001, 2, 13, 4, 5, 6, TimeSpan.Zero);

    private static readonly object[] Numbers =
    [
        (byte)1, (sbyte)1, (short)1, (ushort)1, 1, 1U, 1L, 1UL, Int128.One, UInt128.One, Half.One, 1F, 1D, 1M,
    ];

    private static readonly object[] Times = [SampleTime, SampleTime.UtcDateTime, new DateOnly(2001, 2, 13)];

    // A type of the application, such as a typed id, has no sample. Its converter may read one of these.
    private static readonly string[] Probes =
        ["1", "\"1\"", "\"00000000-0000-0000-0000-000000000001\"", "\"a@example.com\"", "\"2001-02-13\"", "true"];

    private readonly JsonTypeInfo _info;
    private readonly Type _type;
    private readonly bool _isBuiltIn;

    /// <exception cref="NotSupportedException">The type cannot be indexed. The message says why.</exception>
    public IndexedValue(JsonPropertyInfo property)
    {
        _type = Nullable.GetUnderlyingType(property.PropertyType) ?? property.PropertyType;
        _info = PropertyConverter.InfoOf(property);
        _isBuiltIn = property.CustomConverter is null && IsBuiltIn(_info.Converter)
            && (!_info.Options.TryGetTypeInfo(_type, out JsonTypeInfo? inner) || IsBuiltIn(inner.Converter));
        if (_info.Kind != JsonTypeInfoKind.None || (_isBuiltIn && HoldsAnything(_type)))
        {
            throw new NotSupportedException(
                $"{_type.Name} is not a string, number, boolean or time. Index a single value of such a type.");
        }

        Type = TypeOf(WriteSample());
    }

    public IndexMemberType Type { get; }

    /// <summary>Gets whether the serializer reads a text in any case as the same value.</summary>
    public bool HasNoCase => Type == IndexMemberType.String && (_type == typeof(Guid) ? _isBuiltIn
        : _type.IsEnum && Enum.GetNames(_type) is var names
            && names.Distinct(StringComparer.OrdinalIgnoreCase).Count() == names.Length);

    /// <summary>Gets whether the index orders by names, where the application expects the order of numbers.</summary>
    public bool IsNamedEnum => _type.IsEnum && Type == IndexMemberType.String;

    public string TypeName => _type.Name;

    /// <summary>Gets the JSON that an item with this value would have; null if the value has another type.</summary>
    public string? ToJson(object? value) => value switch
    {
        null => "null",
        _ when _type.IsInstanceOfType(value) => JsonSerializer.Serialize(value, _info),
        IFormattable number when _isBuiltIn && IsIn(Numbers, _type) && IsIn(Numbers, value.GetType()) =>
            number.ToString(null, CultureInfo.InvariantCulture),
        IFormattable time when _isBuiltIn && IsIn(Times, _type) && IsIn(Times, value.GetType()) =>
            $"\"{time.ToString("O", CultureInfo.InvariantCulture)}\"",
        _ => null,
    };

    private static bool IsIn(object[] samples, Type type) => Array.Exists(samples, each => each.GetType() == type);

    private static bool IsBuiltIn(JsonConverter converter) =>
        converter.GetType().Assembly == typeof(JsonConverter).Assembly;

    private static bool HoldsAnything(Type type) =>
        type == typeof(object) || type == typeof(JsonElement) || type == typeof(JsonDocument)
        || type.IsAssignableTo(typeof(JsonNode)) || type == typeof(byte[]) || type == typeof(Memory<byte>)
        || type == typeof(ReadOnlyMemory<byte>);

    private IndexMemberType TypeOf(JsonElement sample)
    {
        bool isText = sample.ValueKind == JsonValueKind.String;
        return sample.ValueKind switch
        {
            JsonValueKind.Number => IndexMemberType.Number,
            JsonValueKind.True or JsonValueKind.False => IndexMemberType.Boolean,
            _ when isText && IsIn(Times, _type) && sample.TryGetDateTimeOffset(out _) => IndexMemberType.Time,
            _ when isText && (IsIn(Numbers, _type) || _type.IsEnum)
                && decimal.TryParse(sample.GetString(), NumberStyles.Float, CultureInfo.InvariantCulture, out _) =>
                IndexMemberType.Number,
            _ when isText && (IsIn(Times, _type) || IsIn(Numbers, _type) || _type == typeof(TimeSpan)
                || _type == typeof(Version)) => throw new NotSupportedException(
                $"{_type.Name} is stored as text such as {sample.GetRawText()}, whose order is not that of the values. "
                + "Store a number, or a time in ISO 8601."),
            JsonValueKind.String => IndexMemberType.String,
            JsonValueKind.Undefined => throw new NotSupportedException(
                $"What the converter of {_type.Name} writes is unknown, because it reads no sample value. Add a "
                + "property of a simple type."),
            _ => throw new NotSupportedException(
                $"The converter of {_type.Name} writes no string, number or boolean. Add a property of such a type."),
        };
    }

    private JsonElement WriteSample()
    {
        IEnumerable<object?> known = _type.IsEnum
            ? Enum.GetValuesAsUnderlyingType(_type).Cast<object>().Append(0).Select(each => Enum.ToObject(_type, each))
            : Numbers.Concat(Times).Concat([true, "a", 'a', Guid.Empty, TimeSpan.FromDays(1), TimeOnly.MinValue,
                new Version(1, 0)]).Where(_type.IsInstanceOfType);
        return known.Select(value => TryWrite(() => value))
            .Concat(Probes.Select(json => TryWrite(() => JsonSerializer.Deserialize(json, _info))))
            .FirstOrDefault(json => json.ValueKind is not (JsonValueKind.Undefined or JsonValueKind.Null));
    }

    // A converter may throw anything at a value that it does not expect.
    private JsonElement TryWrite(Func<object?> sample)
    {
        try
        {
            return JsonSerializer.SerializeToElement(sample(), _info);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            return default;
        }
    }
}
