using System.Security.Cryptography.X509Certificates;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Replication.Grpc.Calls;

namespace Replication.Grpc.Authorization;

/// <summary>Who sent a call or opened a stream. Unlike the request, concurrent calls may read it.</summary>
internal sealed class CallOrigin(HttpContext http, Caller? caller)
{
    private readonly string _token = http.Request.Headers.Authorization.ToString();
    private readonly X509Certificate2? _certificate = http.Connection.ClientCertificate;

    /// <summary>Gets the caller; null without a policy.</summary>
    public Caller? Caller => caller;

    /// <summary>Gets whether another node sent the call. It is never forwarded again.</summary>
    public bool IsForwarded { get; } = ForwardedCall.Of(http) is not null;

    /// <summary>Adds the caller's credentials to an outgoing call. No other header of the caller is copied.</summary>
    public CallOptions AddTo(CallOptions options)
    {
        Metadata headers = options.Headers ?? [];
        headers.Add(RoutingHeaders.Forwarded, RoutingHeaders.ForCaller);
        if (_token.Length > 0 && System.Text.Ascii.IsValid(_token))
        {
            headers.Add("authorization", _token);
        }

        if (_certificate is not null)
        {
            headers.Add(RoutingHeaders.Certificate, Convert.ToBase64String(_certificate.RawDataMemory.Span));
        }

        return options.WithHeaders(headers);
    }
}
