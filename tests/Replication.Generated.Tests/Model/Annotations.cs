using System.Text.Json.Serialization;

namespace Replication.Generated;

/// <summary>An attribute of a generated type or member.</summary>
/// <param name="Type">The attribute's class.</param>
/// <param name="Argument">Its only argument, if any.</param>
/// <param name="Code">That argument in C#, if it cannot be derived from its value.</param>
public sealed record Annotation(Type Type, object? Argument = null, string? Code = null)
{
    public static IEnumerable<Annotation> Of(Composite type) => Common(type.Naming, type.Numbers, type.Ignore);

    public static IEnumerable<Annotation> Of(Member member) =>
    [
        .. Common(member.Naming, member.Numbers, member.Ignore),
        .. With<JsonPropertyNameAttribute>(member.JsonName),
        .. With<JsonPropertyOrderAttribute>(member.Order),
        .. member.IsIncluded ? [new(typeof(JsonIncludeAttribute))] : Array.Empty<Annotation>(),
        .. member.IsRequired ? [new(typeof(JsonRequiredAttribute))] : Array.Empty<Annotation>(),
        .. member.Shape is Leaf { Scalar: { Converter: not null } scalar }
            ? With<JsonConverterAttribute>(scalar.Converter, $"typeof({scalar.ConverterCode})")
            : [],
    ];

    private static Annotation[] Common(
        JsonKnownNamingPolicy? naming, JsonNumberHandling? numbers, JsonIgnoreCondition? ignore) =>
    [
        .. With<JsonNamingPolicyAttribute>(naming),
        .. With<JsonNumberHandlingAttribute>(numbers),
        .. With<JsonIgnoreAttribute>(ignore, $"Condition = JsonIgnoreCondition.{ignore}"),
    ];

    private static Annotation[] With<T>(object? argument, string? code = null) =>
        argument is null ? [] : [new(typeof(T), argument, code)];
}
