using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Replication.Access;
using Replication.Etcd.Calls;
using Replication.Etcd.Protocol;
using Replication.Grpc.Authorization;

namespace Replication.Etcd.Authentication;

/// <summary>Finds the caller from a login's token, a JWT or the connection's certificate. Thread-safe.</summary>
/// <remarks>A login's token is checked for expiry only when a call begins, so open streams continue.</remarks>
internal sealed class EtcdAuthenticator(EtcdStore store, AccessGate? gate, PasswordFile? passwords, TokenExpiry expiry)
{
    private const string Bearer = "Bearer ";
    private const string KeepAlive = "etcdserverpb.Lease/LeaseKeepAlive";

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
            ? new(RequireUnexpired(last, operation))
            : VerifyAsync(http, token, operation, cache);
    }

    public async ValueTask<AuthenticateResponse> AuthenticateAsync(AuthenticateRequest request, EtcdCall call)
    {
        PasswordFile users = passwords ?? throw EtcdErrors.AuthenticationOff();
        if (await users.LoginAsync(request.Name, request.Password, call.Token).ConfigureAwait(false) is { } login)
        {
            string token = LoginToken.Issue(login.Entry, login.Key, expiry.OfNewToken(login.Entry));
            return new() { Header = store.Header(), Token = token };
        }

        string reason = $"The password is wrong, or user '{DisplayText.Of(request.Name)}' is unknown.";
        _ = gate!.Access.Deny(Principal.Anonymous, call.Store, call.Operation, reason);
        throw EtcdErrors.AuthenticationFailed();
    }

    /// <summary>Gets the error that ends a stream whose caller is no longer current.</summary>
    public RpcException ExplainEnd(HttpContext http) => FindExpiredCertificate(http) ?? EtcdErrors.InvalidToken();

    private RpcException? FindExpiredCertificate(HttpContext http) =>
        http.Connection.ClientCertificate?.NotAfter.ToUniversalTime() < store.Time.GetUtcNow().UtcDateTime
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

        LoginToken? login = isLogin ? VerifyLogin(bare, caller, operation) : null;
        Verified verified = new(token, login is null ? caller! : UserOf(login.Entry, caller), login);
        cache.Last = verified;
        return RequireUnexpired(verified, operation);
    }

    private LoginToken VerifyLogin(string token, Caller? holder, string operation)
    {
        if (passwords?.Verify(token) is { } login)
        {
            return login;
        }

        Principal certificate = holder?.Principal ?? Principal.Anonymous;
        _ = gate!.Access.Deny(certificate, store.Store.Name, operation, "The token matches no current password.");
        throw EtcdErrors.InvalidToken();
    }

    // Patroni does not log in again when a keep-alive is refused, and would lose its leader lock.
    private Caller RequireUnexpired(Verified verified, string operation)
    {
        if (verified.Login is { } login && !expiry.TryUse(login) && operation != KeepAlive)
        {
            _ = gate!.Access.Deny(verified.Caller.Principal, store.Store.Name, operation, "The token has expired.");
            throw EtcdErrors.InvalidToken();
        }

        return verified.Caller;
    }

    private Caller UserOf(PasswordEntry entry, Caller? holder)
    {
        Principal certificate = holder?.Principal ?? Principal.Anonymous;
        Principal user = new()
        {
            Subject = entry.User,
            Issuer = "etcd",
            CertificateNames = certificate.CertificateNames,
            Region = certificate.Region,
        };
        return new(gate!.Access, user, () => passwords!.Contains(entry) && holder?.IsCurrent != false);
    }

    /// <summary>A connection's last verified credentials.</summary>
    internal sealed class ConnectionCache
    {
        public Verified? Last { get; set; }
    }

    internal sealed record Verified(string Token, Caller Caller, LoginToken? Login);
}
