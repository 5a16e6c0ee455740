using System.Globalization;
using System.Numerics;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Replication.Indexing;
using static Replication.Patterns.Collections.SampleJson;

namespace Replication.Patterns.Collections;

/// <summary>How an index reads one property, and how a lookup writes a value for it. Immutable.</summary>
/// <remarks>It serializes a sample to learn the type, so that it also knows what a converter writes.</remarks>
internal sealed class IndexedValue
{
    private static readonly Dictionary<Type, ValueForm> Forms = new()
    {
        [typeof(double)] = ValueForm.Double,
        [typeof(float)] = ValueForm.Single,
        [typeof(Half)] = ValueForm.Half,
        [typeof(BFloat16)] = ValueForm.BFloat16,
        [typeof(decimal)] = ValueForm.Decimal,
        [typeof(Decimal32)] = ValueForm.Decimal32,
        [typeof(Decimal64)] = ValueForm.Decimal64,
        [typeof(Decimal128)] = ValueForm.Decimal128,
        [typeof(DateTimeOffset)] = ValueForm.Instant,
        [typeof(TimeOnly)] = ValueForm.TimeOfDay,
    };

    private readonly JsonTypeInfo _info;
    private readonly Type _type;
    private readonly bool _isBuiltIn;

    /// <exception cref="NotSupportedException">The type cannot be indexed. The message says why.</exception>
    public IndexedValue(JsonPropertyInfo property)
    {
        _type = Nullable.GetUnderlyingType(property.PropertyType) ?? property.PropertyType;
        _info = PropertyConverter.InfoOf(property);
        _isBuiltIn = property.CustomConverter is null && IsBuiltIn(_info.Converter.GetType())
            && (!_info.Options.TryGetTypeInfo(_type, out JsonTypeInfo? inner) || IsBuiltIn(inner.Converter.GetType()));
        if (_info.Kind != JsonTypeInfoKind.None || (_isBuiltIn && HoldsAnything(_type)))
        {
            throw new NotSupportedException(
                $"{_type.Name} is not a string, number, boolean or time. Index a single value of such a type.");
        }

        WrittenType = TypeOf(Samples.FirstOrDefault() is { } sample ? JsonElement.Parse(sample) : default);

        // The combinations of flags that another converter writes cannot be listed.
        Form = !IsNamedEnum ? (_isBuiltIn ? Forms.GetValueOrDefault(_type) : ValueForm.Exact)
            : _isBuiltIn || HasEnumConverter(property) ? ValueForm.EnumNames
            : _type.IsDefined(typeof(FlagsAttribute), inherit: false) ? ValueForm.Exact
            : ValueForm.ListedNames;
        Names = Form is ValueForm.EnumNames or ValueForm.ListedNames ? ReadNames() : [];
    }

    /// <summary>Gets the type of the JSON, which an index of version 1 has.</summary>
    public IndexMemberType WrittenType { get; }

    public IndexMemberType Type => Names is [] ? WrittenType : IndexMemberType.Number;

    public ValueForm Form { get; }

    /// <summary>Gets the names that the serializer reads as values of an enum.</summary>
    public (string Name, Int128 Number)[] Names { get; }

    // A member's own number handling may refuse the quotes that the options write.
    public IEnumerable<string> Samples =>
        Of(_info).Select(json => _isBuiltIn && IsNumber(_type) ? json.Trim('"') : json);

    /// <summary>Gets whether the serializer reads a text in any case as the same value.</summary>
    public bool HasNoCase => _type == typeof(Guid) && _isBuiltIn;

    /// <summary>Gets whether an index of version 1 ignores the case by itself.</summary>
    public bool HadNoCase => HasNoCase || (IsNamedEnum && Enum.GetNames(_type) is var names
        && names.Distinct(StringComparer.OrdinalIgnoreCase).Count() == names.Length);

    public bool IsNamedEnum => _type.IsEnum && WrittenType == IndexMemberType.String;

    public string TypeName => _type.Name;

    /// <summary>Tells whether a converter trims a text or changes its case.</summary>
    public bool NormalizesText(bool ignoresCase) => !_isBuiltIn && !_type.IsEnum && Type == IndexMemberType.String
        && ((string[])["Ab", " Ab ", "Ab@example.com", " Ab@example.com "]).Any(text => Rewrite(text) is { } written
            && written.Trim().Equals(text.Trim(), StringComparison.OrdinalIgnoreCase)
            && !written.Equals(text, ignoresCase ? StringComparison.OrdinalIgnoreCase : StringComparison.Ordinal));

    public object? FromJson(string json) => JsonSerializer.Deserialize(json, _info);

    /// <summary>Gets the JSON that an item with this value would have; null if the value has another type.</summary>
    public string? ToJson(object? value) => value switch
    {
        null when _isBuiltIn || (_info.Type == _type && _type.IsValueType) => "null",
        null => Try(() => JsonSerializer.Serialize(value, _info)) ?? "null",
        IFormattable number when _isBuiltIn && IsNumber(_type) && IsNumber(value.GetType()) =>
            number.ToString(null, CultureInfo.InvariantCulture) is var text && char.IsAsciiDigit(text[^1])
                ? text
                : Quote(text),

        // A converter may round what it writes, and still read all the digits of another version's item.
        IFormattable number when value is decimal or double or float && _type.IsInstanceOfType(value)
            && number.ToString(null, CultureInfo.InvariantCulture) is var exact
            && value.Equals(Try(() => FromJson(exact)))
            && !value.Equals(Try(() => FromJson(JsonSerializer.Serialize(value, _info)))) => exact,
        _ when _type.IsInstanceOfType(value) => JsonSerializer.Serialize(value, _info),

        // As in an assignment, a DateTime without a kind is local time. A date is the same in every time zone.
        DateTime time when _type == typeof(DateTimeOffset) => ToJson(
            time == DateTime.MinValue || time == DateTime.MaxValue ? new(time.Ticks, default) : (DateTimeOffset)time),
        DateTime { Kind: DateTimeKind.Local } time when _type == typeof(DateOnly) =>
            ToJson(DateTime.SpecifyKind(time, DateTimeKind.Unspecified)),
        IFormattable time when _isBuiltIn && IsTime(_type) && IsTime(value.GetType()) =>
            $"\"{time.ToString("O", CultureInfo.InvariantCulture)}\"",
        _ => null,
    };

    private static bool IsBuiltIn(Type converter) => converter.Assembly == typeof(JsonConverter).Assembly;

    private static bool HoldsAnything(Type type) =>
        type == typeof(object) || type == typeof(JsonElement) || type == typeof(JsonDocument)
        || type.IsAssignableTo(typeof(JsonNode)) || type == typeof(byte[]) || type == typeof(Memory<byte>)
        || type == typeof(ReadOnlyMemory<byte>);

    // For a nullable enum, the serializer's own converter hides the one that the attribute names.
    private bool HasEnumConverter(JsonPropertyInfo property) => property.PropertyType == _type
        ? IsBuiltIn(_info.Converter.GetType())
        : (property.AttributeProvider as MemberInfo)?.GetCustomAttribute<JsonConverterAttribute>()?.ConverterType
            is { } named && (IsBuiltIn(named) || (named.BaseType is { IsAbstract: false } parent && IsBuiltIn(parent)));

    private (string, Int128)[] ReadNames() =>
    [
        .. from name in ValuesOfEnum(_type).Select(NameOf).OfType<string>().Concat(Enum.GetNames(_type)).Distinct()
               .Order(StringComparer.Ordinal)
           let value = Try(() => FromJson(Quote(name)) as Enum)
           where value is not null
           select (name, Int128.Parse(value.ToString("D"), CultureInfo.CurrentCulture)),
    ];

    private string? NameOf(object value) => Try(() => JsonSerializer.SerializeToElement(value, _info).GetString());

    // Gets what the converter writes for the value that it reads from a text; null if it refuses the text.
    private string? Rewrite(string text) => Try(() => FromJson(Quote(text)) is { } value ? NameOf(value) : null);

    private IndexMemberType TypeOf(JsonElement sample)
    {
        bool isText = sample.ValueKind == JsonValueKind.String;
        return sample.ValueKind switch
        {
            JsonValueKind.Number => IndexMemberType.Number,
            JsonValueKind.True or JsonValueKind.False => IndexMemberType.Boolean,
            _ when isText && IsTime(_type) && sample.TryGetDateTimeOffset(out _) => IndexMemberType.Time,
            _ when isText && (IsNumber(_type) || _type.IsEnum)
                && decimal.TryParse(sample.GetString(), NumberStyles.Float, CultureInfo.InvariantCulture, out _)
                && Rewrite("ab") is not ("ab" or "AB") =>
                IndexMemberType.Number,
            _ when isText && (IsTime(_type) || IsNumber(_type) || _type == typeof(TimeSpan)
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
}
