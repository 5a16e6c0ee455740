using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Replication;

/// <summary>Serializes the public fields of types without properties, such as tuples, which would be stored as
/// <c>{}</c>. <see cref="JsonSerializerOptions.IncludeFields"/> would also change the format of other types.</summary>
[RequiresUnreferencedCode(ValueFormats.UsesReflection), RequiresDynamicCode(ValueFormats.UsesReflection)]
internal static class JsonFields
{
    private static readonly JsonSerializerOptions WithFields = new(JsonSerializerOptions.Web) { IncludeFields = true };

    public static JsonSerializerOptions Options { get; } = CreateOptions();

    private static JsonSerializerOptions CreateOptions()
    {
        JsonSerializerOptions options = new(JsonSerializerOptions.Web);
        options.TypeInfoResolver = options.TypeInfoResolver!.WithAddedModifier(AddFields);
        options.MakeReadOnly();
        return options;
    }

    private static void AddFields(JsonTypeInfo type)
    {
        if (type is not { Kind: JsonTypeInfoKind.Object, Properties.Count: 0 })
        {
            return;
        }

        foreach (JsonPropertyInfo found in WithFields.TypeInfoResolver!.GetTypeInfo(type.Type, WithFields)!.Properties)
        {
            if (found is { Get: not null, AttributeProvider: FieldInfo field })
            {
                JsonPropertyInfo property = type.CreateJsonPropertyInfo(found.PropertyType, found.Name);
                property.CustomConverter = found.CustomConverter;
                property.Get = field.GetValue;
                property.Set = field.SetValue;
                type.Properties.Add(property);
            }
        }
    }
}
