using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Replication.Access;
using Replication.Etcd.Calls;
using Replication.Etcd.Protocol;
using Replication.Grpc.Authorization;

namespace Replication.Etcd.Authentication;

/// <summary>Finds the caller from a login's token, a JWT or the connection's certificate. Thread-safe.</summary>
internal sealed class EtcdAuthenticator(
    EtcdStore store, AccessGate? gate, PasswordFile? passwords, TimeSpan? tokenLifetime)
{
    private const string Bearer = "Bearer ";

    public bool AcceptsPasswords => passwords is not null;

    /// <returns>Null if the node has no policy.</returns>
    public ValueTask<Caller?> IdentifyAsync(HttpContext http, string operation)
    {
        if (gate is null)
        {
            return default;
        }

        string token = (string?)http.Request.Headers["token"] ?? http.Request.Headers.Authorization.ToString();
        ConnectionCache cache = http.Features.GetRequiredFeature<ConnectionCache>();
        return cache.Last is { Caller.IsCurrent: true } last && last.Token == token
            ? new(last.Caller)
            : VerifyAsync(http, token, operation, cache);
    }

    public async ValueTask<AuthenticateResponse> AuthenticateAsync(AuthenticateRequest request, EtcdCall call)
    {
        PasswordFile users = passwords ?? throw EtcdErrors.AuthenticationOff();
        if (await users.LoginAsync(request.Name, request.Password, call.Token).ConfigureAwait(false) is { } login)
        {
            string token = LoginToken.Issue(login.Entry, login.Key, store.Time.GetUtcNow() + tokenLifetime);
            return new() { Header = store.Header(), Token = token };
        }

        string reason = $"The password is wrong, or user '{DisplayText.Of(request.Name)}' is unknown.";
        _ = gate!.Access.Deny(Principal.Anonymous, call.Store, call.Operation, reason);
        throw EtcdErrors.AuthenticationFailed();
    }

    /// <summary>Gets the error that ends a stream whose caller is no longer current.</summary>
    public RpcException ExplainEnd(HttpContext http, Caller caller) => FindExpiredCertificate(http)
        ?? (HasPassed(caller.LoginExpiry) ? EtcdErrors.Expired("the auth token") : EtcdErrors.InvalidToken());

    private bool HasPassed(DateTimeOffset? expiry) => expiry is not null && expiry < store.Time.GetUtcNow();

    private RpcException? FindExpiredCertificate(HttpContext http) =>
        HasPassed(http.Connection.ClientCertificate?.NotAfter.ToUniversalTime())
            ? EtcdErrors.Expired("the client certificate")
            : null;

    private async ValueTask<Caller?> VerifyAsync(
        HttpContext http, string token, string operation, ConnectionCache cache)
    {
        string bare = token.StartsWith(Bearer, StringComparison.OrdinalIgnoreCase) ? token[Bearer.Length..] : token;
        bool isLogin = LoginToken.IsToken(bare);
        Caller? caller = null;
        if (!isLogin || http.Connection.ClientCertificate is not null)
        {
            http.Request.Headers.Authorization = isLogin || bare.Length == 0 ? "" : Bearer + bare;
            try
            {
                caller = await gate!.Authenticator
                    .VerifyAsync(http, http.Connection.ClientCertificate, operation, http.RequestAborted)
                    .ConfigureAwait(false);
            }
            catch (RpcException)
            {
                // The audit trail has the reason. These texts make clients log in.
                throw FindExpiredCertificate(http)
                    ?? (token.Length == 0 ? EtcdErrors.UserEmpty() : EtcdErrors.InvalidToken());
            }
        }

        caller = isLogin ? UserOf(bare, caller, operation) : caller!;
        cache.Last = new(token, caller);
        return caller;
    }

    private Caller UserOf(string token, Caller? holder, string operation)
    {
        Principal certificate = holder?.Principal ?? Principal.Anonymous;
        if (passwords?.Verify(token) is not var (entry, expiry))
        {
            _ = gate!.Access.Deny(certificate, store.Store.Name, operation, "The token matches no current password.");
            throw EtcdErrors.InvalidToken();
        }

        if (HasPassed(expiry) || (expiry is null && tokenLifetime is not null))
        {
            string reason = $"The token of user '{DisplayText.Of(entry.User)}' has expired, or has no expiry.";
            _ = gate!.Access.Deny(certificate, store.Store.Name, operation, reason);
            throw EtcdErrors.InvalidToken();
        }

        Principal user = new()
        {
            Subject = entry.User,
            Issuer = "etcd",
            CertificateNames = certificate.CertificateNames,
            Region = certificate.Region,
        };
        return new(gate!.Access, user, IsCurrent) { LoginExpiry = expiry };

        bool IsCurrent() => passwords!.Contains(entry) && !HasPassed(expiry) && holder?.IsCurrent != false;
    }

    /// <summary>A connection's last verified credentials.</summary>
    internal sealed class ConnectionCache
    {
        public Verified? Last { get; set; }
    }

    internal sealed record Verified(string Token, Caller Caller);
}
