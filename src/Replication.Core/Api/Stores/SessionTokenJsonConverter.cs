using System.Text.Json;
using System.Text.Json.Serialization;

namespace Replication;

/// <summary>Reads and writes a <see cref="SessionToken"/> as a JSON string.</summary>
public sealed class SessionTokenJsonConverter : JsonConverter<SessionToken>
{
    /// <inheritdoc/>
    public override SessionToken Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        SessionToken.TryParse(reader.GetString(), out SessionToken? token) ? token
        : throw new JsonException("The session token is malformed. Pass the token of an earlier result unchanged.");

    /// <inheritdoc/>
    public override void Write(Utf8JsonWriter writer, SessionToken value, JsonSerializerOptions options)
    {
        ArgumentNullException.ThrowIfNull(writer);
        writer.WriteStringValue(value?.ToString());
    }
}
