using System.Text.Json.Serialization;
using Microsoft.AspNetCore.Mvc;

namespace Replication.Middleware;

/// <summary>Serializes the middleware's error responses in an application without reflection-based JSON.</summary>
[JsonSerializable(typeof(ProblemDetails))]
internal sealed partial class ProblemJson : JsonSerializerContext;
