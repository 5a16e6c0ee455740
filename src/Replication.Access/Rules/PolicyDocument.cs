namespace Replication.Access.Rules;

/// <summary>The validated contents of a policy file.</summary>
internal sealed record PolicyDocument(
    IReadOnlyDictionary<string, IdentityPattern[]> Principals, string[] Gateways, AccessRule[] Rules,
    ResidencyRule[] Residency, PolicyTest[] Tests);

/// <summary>Credentials that identify a named principal. Every part that is given must match.</summary>
internal sealed record IdentityPattern(string? Certificate, string? Subject, string? Issuer, ClaimPattern[] Claims)
{
    public IdentityMatch Match(Principal principal) =>
        (Certificate is null || principal.HasName(Certificate)) && (Subject is null || Subject == principal.Subject)
            ? Claims.Select(claim => claim.Match(principal)).Append(MatchIssuer(principal.Issuer)).Min()
            : IdentityMatch.None;

    private IdentityMatch MatchIssuer(string? actual) =>
        Issuer is null || Issuer == actual ? IdentityMatch.Certain
        : Issuer.TrimEnd('/').Equals(actual?.TrimEnd('/'), StringComparison.OrdinalIgnoreCase) ? IdentityMatch.Possible
        : IdentityMatch.None;
}

/// <summary>The data to which a rule applies.</summary>
internal sealed record RuleScope(int Line, string[] Stores, KeyRange[] Prefixes)
{
    public bool Includes(string store) => Stores.Contains(AccessPolicy.AllStores) || Stores.Contains(store);

    /// <summary>A restriction on any store also restricts an operation on all stores.</summary>
    public bool Restricts(string store) => store is AccessPolicy.AllStores or "" || Includes(store);

    public bool Overlaps(KeyRange range) =>
        Prefixes.Any(prefix => prefix.Contains(range.From.Span) || range.Contains(prefix.From.Span));
}

/// <summary>An entry of <c>rules</c>.</summary>
internal sealed record AccessRule(
    RuleScope Scope, string[] Principals, AccessRights Allow, AccessRights Deny, string[] Mask, bool Audit)
{
    /// <summary>Gets the rights that the rule denies or masks.</summary>
    public AccessRights Restricted => Deny | (Mask is [] ? 0 : AccessRights.Read);
}

/// <summary>An entry of <c>residency</c>. A null list does not restrict.</summary>
internal sealed record ResidencyRule(RuleScope Scope, string[]? Placement, string[]? Egress, bool Audit)
{
    public static bool Permits(string[]? regions, string? region) =>
        regions is null || (region is not null && regions.Contains(region, StringComparer.OrdinalIgnoreCase));

    /// <summary>Data passes through every gateway and forwarding node on its way to the caller.</summary>
    public bool MaySendTo(Principal principal) =>
        Permits(Egress, principal.Region) && (principal.Gateway is not { } gateway || MaySendTo(gateway))
        && (principal.Relay is not { } node || MaySendTo(node));
}
