using System.Text.Json.Serialization;

namespace Replication.Access;

/// <summary>The JSON formats of audit events and forwarded identities.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, UseStringEnumConverter = true,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull, RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(AuditEvent))]
[JsonSerializable(typeof(ForwardedIdentity))]
internal sealed partial class AccessJson : JsonSerializerContext;
