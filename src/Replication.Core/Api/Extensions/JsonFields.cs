using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Replication.Values;

namespace Replication;

/// <summary>The default options, which also store public fields.</summary>
/// <remarks><see cref="JsonSerializerOptions.IncludeFields"/> would make stored values unreadable: those that lack a
/// required field, and those of a type with a field <c>count</c> beside a property <c>Count</c>.</remarks>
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
        if (type.Kind != JsonTypeInfoKind.Object || !PrivateState.MembersOf(type.Type).OfType<FieldInfo>().Any())
        {
            return;
        }

        bool hasOnlyFields = type.Properties.Count == 0;
        foreach (JsonPropertyInfo found in MembersWithFields(type.Type))
        {
            if (found is { Get: not null, AttributeProvider: FieldInfo field }
                && !type.Properties.Any(property => property.Name == found.Name || Shows(property, field)))
            {
                JsonPropertyInfo property = type.CreateJsonPropertyInfo(found.PropertyType, found.Name);
                (property.Get, property.Set) = (found.Get, found.Set ?? (hasOnlyFields ? field.SetValue : null));
                (property.AttributeProvider, property.CustomConverter) = (field, found.CustomConverter);
                (property.ShouldSerialize, property.NumberHandling) = (found.ShouldSerialize, found.NumberHandling);
                (property.IsExtensionData, property.Order) = (found.IsExtensionData, found.Order);
                type.Properties.Add(property);
            }
        }
    }

    // Such a field is already stored through the property. An older instance would not update a second copy.
    private static bool Shows(JsonPropertyInfo member, FieldInfo field) =>
        RuntimeFeature.IsDynamicCodeSupported && member is { Get: not null, AttributeProvider: PropertyInfo property }
        && GetterCode.FieldsOf(property)?.ToArray() is [var read] && read.HasSameMetadataDefinitionAs(field)
        && (property.CanWrite || GetterCode.IsPlain(property)
            || field.Name.EndsWith(property.Name, StringComparison.OrdinalIgnoreCase)
            || (Sequences.IsSequence(field.FieldType) && Sequences.IsSequence(property.PropertyType)));

    private static IList<JsonPropertyInfo> MembersWithFields(Type type)
    {
        try
        {
            return WithFields.TypeInfoResolver!.GetTypeInfo(type, WithFields)!.Properties;
        }
        catch (InvalidOperationException)
        {
            // Two names collide. A write is refused if a field then does not come back.
            return [];
        }
    }
}
