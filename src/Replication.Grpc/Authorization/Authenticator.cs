using System.Collections.Concurrent;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Grpc.Core;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;
using Microsoft.IdentityModel.JsonWebTokens;
using Replication.Access;
using Replication.Grpc.Authentication;

namespace Replication.Grpc.Authorization;

/// <summary>Finds the caller from the connection's certificate and the call's token. Thread-safe.</summary>
internal sealed class Authenticator(AccessController access, SigningKeys? keys, string? audience, TimeProvider time)
{
    private const int MaxCachedCallers = 4096;

    private readonly TokenValidator? _tokens = keys is null ? null : new(keys, audience!, time);

    // Only verified credentials are cached, so an unauthenticated client cannot evict them.
    private readonly ConcurrentDictionary<CallerKey, Caller> _callers = new();

    // The connections whose end will remove their callers.
    private readonly ConcurrentDictionary<string, bool> _watched = new(StringComparer.Ordinal);

    /// <exception cref="RpcException">The credentials are missing or invalid.</exception>
    public ValueTask<Caller> AuthenticateAsync(
        ServerCallContext context, Func<ServerCallContext, CancellationToken> tokenOf)
    {
        HttpContext http = context.GetHttpContext();
        CallerKey key =
            new(http.Connection.Id, http.Request.Headers.Authorization.ToString(), ForwardedCall.Of(http)?.Key);
        return _callers.TryGetValue(key, out Caller? known) && known.IsCurrent
            ? new(known)
            : VerifyAsync(context, key, tokenOf(context));
    }

    /// <summary>Verifies the token of a request, without the cache. The caller has verified the certificate.</summary>
    /// <exception cref="RpcException">The credentials are missing or invalid.</exception>
    public async ValueTask<Caller> VerifyAsync(
        HttpContext http, X509Certificate2? certificate, string operation, CancellationToken cancellationToken)
    {
        // Signature checks must not occupy a socket thread, which also receives heartbeats.
        await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        string header = http.Request.Headers.Authorization.ToString();
        Principal holder = certificate is null ? Principal.Anonymous : Principal.FromCertificate(certificate);
        DateTime expiry = certificate?.NotAfter.ToUniversalTime() ?? DateTime.MaxValue;
        Caller caller = new(access, holder, () => time.GetUtcNow().UtcDateTime <= expiry);
        if (!caller.IsCurrent)
        {
            // Only a new connection can present the renewed certificate.
            http.Features.Get<IConnectionLifetimeNotificationFeature>()?.RequestClose();
            caller.RequireCurrent(operation);
        }

        try
        {
            if (header.Length > 0)
            {
                TokenValidator tokens = _tokens
                    ?? throw new AuthenticationException("This server accepts no tokens. Send only a certificate.");
                JsonWebToken token = await tokens.ValidateAsync(header, cancellationToken).ConfigureAwait(false);
                caller = CallerOf(holder, token, token.ValidTo < expiry ? token.ValidTo : expiry);
            }
            else if (!holder.IsAuthenticated)
            {
                throw new AuthenticationException("Credentials are required. Send a client certificate or a token.");
            }
        }
        catch (AuthenticationException e)
        {
            _ = access.Deny(holder, AccessPolicy.AllStores, operation, e.Message);
            throw Denials.ToStatus(new AccessDeniedException(e.Message) { IsUnauthenticated = true });
        }

        return caller;
    }

    private async ValueTask<Caller> VerifyAsync(
        ServerCallContext context, CallerKey key, CancellationToken cancellationToken)
    {
        HttpContext http = context.GetHttpContext();
        Caller caller = await VerifyAsync(http, http.Connection.ClientCertificate, context.Method, cancellationToken)
            .ConfigureAwait(false);
        if (ForwardedCall.Of(http) is { Node: { } node } forwarded)
        {
            Caller original = caller;
            Principal relayed = caller.Principal.RelayedBy(Principal.FromCertificate(node), forwarded.IsHost);
            caller = new(access, relayed, () => original.IsCurrent && forwarded.IsMember());
        }

        if (_callers.Count >= MaxCachedCallers)
        {
            _callers.Clear();
        }

        _callers[key] = caller;
        if (http.Features.Get<IConnectionLifetimeFeature>() is { } lifetime && _watched.TryAdd(key.Connection, true))
        {
            lifetime.ConnectionClosed.UnsafeRegister(connection => Forget((string)connection!), key.Connection);
        }

        return caller;
    }

    // A cached caller keeps its last store in memory, even a deleted one. The connection is unmarked first, so a call
    // that adds a caller during this cleanup triggers another.
    private void Forget(string connection)
    {
        _watched.TryRemove(connection, out _);
        foreach ((CallerKey key, _) in _callers.Where(each => each.Key.Connection == connection))
        {
            _callers.TryRemove(key, out _);
        }
    }

    private Caller CallerOf(Principal holder, JsonWebToken token, DateTime expiry)
    {
        Principal principal = new()
        {
            CertificateNames = holder.CertificateNames,
            Region = holder.Region,
            Subject = token.Subject,
            Issuer = token.Issuer,
            Claims = [.. token.Claims.SelectMany(claim => ValuesOf(claim.Type, claim.Value))],
        };
        var signer = token.SigningKey;
        return new(access, principal, () => time.GetUtcNow().UtcDateTime < expiry && keys!.Current.Contains(signer));
    }

    // OAuth lists scopes in one string.
    private static IEnumerable<KeyValuePair<string, string>> ValuesOf(string name, string value) =>
        (name is "scope" or "scp" ? value.Split(' ') : [value]).Select(part => KeyValuePair.Create(name, part));

    private readonly record struct CallerKey(string Connection, string Header, string? Forwarded);
}
