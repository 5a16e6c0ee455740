using System.Text.Json;

namespace Replication.Access.Rules;

/// <summary>How well a caller matches. Grants need a certain match; restrictions need only a possible one.</summary>
internal enum IdentityMatch
{
    None,
    Possible,
    Certain,
}

/// <summary>How the value of a <see cref="ClaimPattern"/> was written.</summary>
internal enum ClaimComparison
{
    /// <summary>A bare value. Its <c>*</c> never grants as a wildcard, since <c>orders:*</c> can be a literal scope.
    /// </summary>
    Default,

    /// <summary><c>{like: VALUE}</c>: <c>*</c> matches any text.</summary>
    Like,

    /// <summary><c>{equals: VALUE}</c>: no other spelling matches, not even for restrictions.</summary>
    Exact,
}

/// <summary>A condition on a claim. A dot in its name is either part of a name or leads into an object.</summary>
/// <remarks>An object arrives as JSON text, from the token library and from gateways of every release.</remarks>
internal sealed record ClaimPattern(string Name, string Value, ClaimComparison Comparison)
{
    private const StringComparison AnyCase = StringComparison.OrdinalIgnoreCase;

    // OpenID Connect lists the claims that must be fetched separately. Entra's implicit flow sends a flag instead.
    private const string OmittedClaims = "_claim_names", OmittedGroups = "hasgroups";

    /// <summary>Tells whether a token says that it leaves out claims.</summary>
    public static bool IsIncomplete(Principal principal) =>
        principal.Claims.Any(claim => claim.Key == OmittedClaims || IsGroupsFlag(claim));

    public IdentityMatch Match(Principal principal) => Best(principal.Claims.Select(MatchClaim));

    private static IdentityMatch Best(IEnumerable<IdentityMatch> matches) => matches.DefaultIfEmpty().Max();

    private static IdentityMatch PossibleIf(bool condition) => condition ? IdentityMatch.Possible : IdentityMatch.None;

    private static bool IsGroupsFlag(KeyValuePair<string, string> claim) =>
        claim.Key == OmittedGroups && bool.TryParse(claim.Value, out bool isSet) && isSet;

    private static bool IsLike(string pattern, ReadOnlySpan<char> text, StringComparison by = StringComparison.Ordinal)
    {
        if (pattern.Split('*') is not [var start, .. var middle, var end])
        {
            return text.Equals(pattern, by);
        }

        if (!text.StartsWith(start, by))
        {
            return false;
        }

        text = text[start.Length..];
        foreach (string part in middle)
        {
            int at = text.IndexOf(part, by);
            if (at < 0)
            {
                return false;
            }

            text = text[(at + part.Length)..];
        }

        return text.EndsWith(end, by);
    }

    private static bool IsWithin(string path, string parent) =>
        path.Replace('/', '.').StartsWith(parent.Replace('/', '.'), AnyCase)
        && path.AsSpan(parent.Length) is [] or ['.' or '/', ..];

    private IdentityMatch MatchClaim(KeyValuePair<string, string> claim)
    {
        (string name, string text) = (claim.Key ?? "", claim.Value ?? "");
        if (name != OmittedClaims && !IsWithin(Name, name))
        {
            return PossibleIf(IsGroupsFlag(claim) && IsWithin(Name, "groups"));
        }

        IdentityMatch flat = MatchText(name, text);
        if (flat == IdentityMatch.Certain || !text.StartsWith('{'))
        {
            return flat;
        }

        try
        {
            using JsonDocument json = JsonDocument.Parse(text);
            bool isOmitted = name == OmittedClaims
                && json.RootElement.EnumerateObject().Any(omitted => IsWithin(Name, omitted.Name));
            return Best([flat, PossibleIf(isOmitted), MatchJson(name, json.RootElement)]);
        }
        catch (Exception e) when (e is JsonException or InvalidOperationException)
        {
            // An unreadable object may hold the nested claim.
            return IsWithin(name, Name) ? flat : IdentityMatch.Possible;
        }
    }

    private IdentityMatch MatchJson(string path, JsonElement json) => json.ValueKind switch
    {
        // Some providers list roles as the keys of an object.
        JsonValueKind.Object => Best(json.EnumerateObject().Select(member => Best(
        [
            MatchJson($"{path}.{member.Name}", member.Value),
            PossibleIf(MatchText(path, member.Name) != IdentityMatch.None),
        ]))),
        JsonValueKind.Array => Best(json.EnumerateArray().Select(item => MatchJson(path, item))),
        JsonValueKind.String => MatchText(path, json.GetString()!),
        JsonValueKind.Null => IdentityMatch.None,
        _ => MatchText(path, json.GetRawText()),
    };

    private IdentityMatch MatchText(string path, string text)
    {
        if (path == Name && (Comparison == ClaimComparison.Like ? IsLike(Value, text) : text == Value))
        {
            return IdentityMatch.Certain;
        }

        // Emails and GUIDs vary in case, and Keycloak can write a group as a path.
        return PossibleIf(IsWithin(path, Name) && (Comparison == ClaimComparison.Exact
            ? text == Value
            : IsLike(Value, text, AnyCase) || IsLike(Value.TrimStart('/'), text.TrimStart('/'), AnyCase)));
    }
}
