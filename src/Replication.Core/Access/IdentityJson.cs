using System.Text.Json.Serialization;

namespace Replication.Access;

/// <summary>The JSON format of forwarded identities.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull, RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(ForwardedIdentity))]
internal sealed partial class IdentityJson : JsonSerializerContext;
