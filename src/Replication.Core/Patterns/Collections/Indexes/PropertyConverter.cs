using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace Replication.Patterns.Collections;

/// <summary>Applies the converter of a property to a value outside its object.</summary>
/// <remarks>Without generated code, only options can apply a converter of an unknown type. They offer it just once,
/// because it may pass its value back to the serializer, which must not call it again.</remarks>
internal sealed class PropertyConverter(Type type, JsonConverter converter) : JsonConverterFactory
{
    private bool _isUsed;

    /// <summary>Gets metadata that writes a value as the property does.</summary>
    public static JsonTypeInfo InfoOf(JsonPropertyInfo property)
    {
        if (property.CustomConverter is not { } own)
        {
            return property.Options.GetTypeInfo(property.PropertyType);
        }

        JsonSerializerOptions options = new(property.Options);
        options.Converters.Insert(0, new PropertyConverter(property.PropertyType, own));
        options.MakeReadOnly();
        return options.TypeInfoResolver!.GetTypeInfo(property.PropertyType, options) ?? throw new NotSupportedException(
            $"There is no JSON metadata for {property.PropertyType.Name}. List it in the JsonSerializerContext.");
    }

    public override bool CanConvert(Type typeToConvert) => !_isUsed && typeToConvert == type;

    public override JsonConverter? CreateConverter(Type typeToConvert, JsonSerializerOptions options)
    {
        _isUsed = true;
        return converter is JsonConverterFactory factory ? factory.CreateConverter(typeToConvert, options) : converter;
    }
}
