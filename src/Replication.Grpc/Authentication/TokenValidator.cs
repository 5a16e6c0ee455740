using System.Security.Authentication;
using Microsoft.IdentityModel.JsonWebTokens;
using Microsoft.IdentityModel.Tokens;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Authentication;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;
using WriteOutcome = Replication.Grpc.Api.V1.WriteOutcome;

/// <summary>Verifies JWT bearer tokens. Thread-safe.</summary>
internal sealed class TokenValidator(SigningKeys keys, string audience, TimeProvider time)
{
    private const string Scheme = "Bearer ";

    // A new token must work although the issuer's clock is ahead. Expiry has no such tolerance.
    private static readonly TimeSpan MaxClockLead = TimeSpan.FromMinutes(1);

    private readonly JsonWebTokenHandler _handler = new();

    /// <summary>Verifies the value of an <c>authorization</c> header.</summary>
    /// <exception cref="AuthenticationException">It is not valid. The message never quotes it.</exception>
    public async Task<JsonWebToken> ValidateAsync(string header, CancellationToken cancellationToken)
    {
        if (!header.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase))
        {
            throw new AuthenticationException("The authorization header must be 'Bearer TOKEN'.");
        }

        string text = header[Scheme.Length..].Trim();
        SecurityKey[] known = keys.Current;
        TokenValidationResult result = await VerifyAsync(text).ConfigureAwait(false);
        if (known.Length == 0 || result.Exception is SecurityTokenInvalidSignatureException)
        {
            await keys.RefreshAsync().WaitAsync(cancellationToken).ConfigureAwait(false);
            result = keys.Current == known ? result : await VerifyAsync(text).ConfigureAwait(false);
        }

        if (keys.Current.Length == 0)
        {
            throw ErrorDetails.ToException(
                new ReplicationError { Reason = RejectReason.Starting, Outcome = WriteOutcome.Rejected },
                "The server has no token keys yet, because its identity provider has not supplied any. See its log.");
        }

        return FindProblem(result) is { } problem
            ? throw new AuthenticationException($"The token {problem}.")
            : (JsonWebToken)result.SecurityToken;
    }

    private Task<TokenValidationResult> VerifyAsync(string text) => _handler.ValidateTokenAsync(text, new()
    {
        IssuerSigningKeys = keys.Current,
        ValidIssuer = keys.Issuer,
        ValidAudience = audience,
        IgnoreTrailingSlashWhenValidatingAudience = false,

        // FindProblem checks the dates, by the clock that also ends open streams.
        ValidateLifetime = false,
    });

    private string? FindProblem(TokenValidationResult result) => result switch
    {
        { IsValid: true, SecurityToken: JsonWebToken token } =>
            token.ValidTo == DateTime.MinValue ? "has no expiry time (exp)"
            : token.ValidTo <= time.GetUtcNow().UtcDateTime ? $"expired at {token.ValidTo:u}. Renew it"
            : token.ValidFrom > time.GetUtcNow().UtcDateTime + MaxClockLead ? $"is not valid before {token.ValidFrom:u}"
            : string.IsNullOrEmpty(token.Subject) ? "has no subject (sub)"
            : null,
        { Exception: SecurityTokenInvalidAudienceException } => $"is not for the audience '{audience}'",
        { Exception: SecurityTokenInvalidIssuerException } => $"is not from the issuer '{keys.Issuer}'",
        { Exception: SecurityTokenValidationException } => "is not signed by a trusted key",
        _ => "is not a well-formed, signed JWT",
    };
}
