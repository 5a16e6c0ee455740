using System.Text.Json;
using System.Text.Json.Serialization;

namespace Replication;

/// <summary>Reads and writes a <see cref="WriteDurability"/> as a JSON string.</summary>
public sealed class WriteDurabilityJsonConverter : JsonConverter<WriteDurability>
{
    /// <inheritdoc/>
    public override WriteDurability Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options)
    {
        try
        {
            return WriteDurability.Parse(reader.GetString() ?? "null");
        }
        catch (FormatException error)
        {
            throw new JsonException(error.Message, error);
        }
    }

    /// <inheritdoc/>
    public override void Write(Utf8JsonWriter writer, WriteDurability value, JsonSerializerOptions options)
    {
        ArgumentNullException.ThrowIfNull(writer);
        writer.WriteStringValue(value.ToString());
    }
}
