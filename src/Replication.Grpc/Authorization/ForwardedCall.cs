using System.Security.Cryptography.X509Certificates;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Replication.Grpc.Authorization;

/// <summary>A call that another member sent. For this request it replaces the connection's TLS feature, so every check
/// sees the original caller's certificate.</summary>
internal sealed class ForwardedCall : ITlsConnectionFeature
{
    public X509Certificate2? ClientCertificate { get; set; }

    /// <summary>Gets the certificate of the member; null without TLS.</summary>
    public X509Certificate2? Node { get; init; }

    /// <summary>Gets whether code in the member's own process made the call.</summary>
    public bool IsHost { get; init; }

    /// <summary>Gets what tells whether the sender is still a member. A stream may outlive that.</summary>
    public required Func<bool> IsMember { get; init; }

    /// <summary>Gets what distinguishes the callers that share the member's connection, besides their tokens.</summary>
    public required string Key { get; init; }

    public static ForwardedCall? Of(HttpContext http) => http.Features.Get<ITlsConnectionFeature>() as ForwardedCall;

    public static bool IsFromHost(ServerCallContext context) => Of(context.GetHttpContext()) is { IsHost: true };

    public Task<X509Certificate2?> GetClientCertificateAsync(CancellationToken cancellationToken) =>
        Task.FromResult(ClientCertificate);
}
