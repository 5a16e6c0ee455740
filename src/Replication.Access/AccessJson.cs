using System.Text.Json.Serialization;

namespace Replication.Access;

/// <summary>The JSON format of audit events.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, UseStringEnumConverter = true,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull, RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(AuditEvent))]
internal sealed partial class AccessJson : JsonSerializerContext;
