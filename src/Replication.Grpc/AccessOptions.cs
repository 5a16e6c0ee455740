namespace Replication.Grpc;

/// <summary>The access policy of a node or gateway, and the bearer tokens that it accepts.</summary>
/// <remarks>With a policy, every remote call except a health check needs credentials and a rule that allows it. Calls
/// within the node's own process are not checked.</remarks>
public sealed class AccessOptions
{
    /// <summary>Gets or sets the YAML policy file. Changes apply without a restart; invalid ones are ignored.</summary>
    public string? PolicyFile { get; set; }

    /// <summary>Gets or sets the policy as YAML text, instead of <see cref="PolicyFile"/>.</summary>
    public string? PolicyText { get; set; }

    /// <summary>Gets or sets a replicated log of this node that also receives the audit events.</summary>
    public string? AuditLog { get; set; }

    /// <summary>Gets or sets a file with the keys that verify tokens: a JSON Web Key Set, or PEM public keys and
    /// certificates. It is read again every 10 s.</summary>
    public string? TokenKeysFile { get; set; }

    /// <summary>Gets or sets the OpenID Connect provider that publishes the keys, instead of
    /// <see cref="TokenKeysFile"/>. It must use HTTPS unless it is on loopback.</summary>
    public Uri? TokenAuthority { get; set; }

    /// <summary>Gets or sets the required <c>iss</c> claim. The default is the issuer that
    /// <see cref="TokenAuthority"/> publishes.</summary>
    public string? TokenIssuer { get; set; }

    /// <summary>Gets or sets the required <c>aud</c> claim. Tokens cannot be accepted without it.</summary>
    public string? TokenAudience { get; set; }

    internal bool AcceptsPasswords { get; set; }

    internal bool HasPolicy => PolicyFile is not null || PolicyText is not null;

    internal bool AcceptsTokens => TokenKeysFile is not null || TokenAuthority is not null;

    internal void Validate(bool usesTls)
    {
        // An unset variable in a deployment template must not turn authorization off.
        (string Name, string? Value)[] texts =
        [
            (nameof(PolicyFile), PolicyFile), (nameof(PolicyText), PolicyText), (nameof(AuditLog), AuditLog),
            (nameof(TokenKeysFile), TokenKeysFile), (nameof(TokenAuthority), TokenAuthority?.OriginalString),
            (nameof(TokenIssuer), TokenIssuer), (nameof(TokenAudience), TokenAudience),
        ];
        foreach ((string name, string? value) in texts.Where(text => text.Value is not null))
        {
            if (string.IsNullOrWhiteSpace(value) || !HasPolicy)
            {
                throw new ArgumentException(HasPolicy
                    ? $"Access.{name} is empty. Give it a value or remove it."
                    : $"Access.{name} has no effect without a policy. Set PolicyFile (--policy).");
            }
        }

        if (FindConflict(usesTls) is { } conflict)
        {
            throw new ArgumentException(conflict);
        }
    }

    private static bool IsSecure(Uri address) => address.IsAbsoluteUri
        && (address.Scheme == "https" || (address.Scheme == "http" && address.IsLoopback));

    private string? FindConflict(bool usesTls) => this switch
    {
        { PolicyFile: { }, PolicyText: { } } => "Access.PolicyFile and PolicyText are both set. Set only one.",
        { TokenKeysFile: { }, TokenAuthority: { } } =>
            "Access.TokenKeysFile and TokenAuthority are both set. Set only one.",
        { AcceptsTokens: true, TokenAudience: null } => "Tokens need Access.TokenAudience (--token-audience).",
        { TokenKeysFile: { }, TokenIssuer: null } => "Token keys from a file need Access.TokenIssuer (--token-issuer).",
        { AcceptsTokens: false } when (TokenIssuer ?? TokenAudience) is not null =>
            "Tokens need Access.TokenKeysFile (--token-keys) or TokenAuthority (--token-authority).",
        { TokenAuthority: { } address } when !IsSecure(address) =>
            $"Access.TokenAuthority is {address}. It must be an https address, or an http address on loopback.",
        { HasPolicy: true, AcceptsTokens: false, AcceptsPasswords: false } when !usesTls =>
            "A policy is set, but no caller could authenticate. Enable TLS for client certificates, or set "
                + "Access.TokenKeysFile (--token-keys) or TokenAuthority (--token-authority).",
        _ => null,
    };
}
