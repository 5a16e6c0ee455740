using System.Text.Json;
using System.Text.Json.Serialization;

namespace Replication;

/// <summary>Converts a <see cref="PartitionedPosition"/> to and from a JSON string.</summary>
public sealed class PartitionedPositionJsonConverter : JsonConverter<PartitionedPosition>
{
    /// <inheritdoc/>
    public override PartitionedPosition Read(
        ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        PartitionedPosition.TryParse(reader.GetString(), out PartitionedPosition? position)
            ? position
            : throw new JsonException("The position is malformed. Pass one that the store or log returned, unchanged.");

    /// <inheritdoc/>
    public override void Write(Utf8JsonWriter writer, PartitionedPosition value, JsonSerializerOptions options)
    {
        ArgumentNullException.ThrowIfNull(writer);
        writer.WriteStringValue(value?.ToString());
    }
}
