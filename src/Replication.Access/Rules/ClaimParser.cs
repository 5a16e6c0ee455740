using Replication.Access.Yaml;

namespace Replication.Access.Rules;

/// <summary>Reads one entry of a principal's <c>claims</c>.</summary>
internal static class ClaimParser
{
    public static ClaimPattern Parse(YamlValue key, YamlValue value)
    {
        string name = YamlText.Identity(key);
        if (name is "" or ['$', '.', ..] or ['.' or '/', ..] or [.., '.'] || name.AsSpan().ContainsAny("*[]\\\""))
        {
            throw key.Error($"'{name}' is not a claim name. Join nested names with dots, without escapes, as in "
                + "realm_access.roles. A name applies to every element of an array.");
        }

        (YamlValue operand, ClaimComparison comparison) = (value.IsMap ? value.Entries : null) switch
        {
            null => (value, ClaimComparison.Default),
            [("like", var pattern)] => (pattern, ClaimComparison.Like),
            [("equals", var literal)] => (literal, ClaimComparison.Exact),
            _ => throw value.Error($"The claim '{name}' needs a value, {{like: PATTERN}} or {{equals: VALUE}}. "
                + "Join nested names with dots, as in realm_access.roles."),
        };
        string text = YamlText.Identity(operand);
        if (text.Length == 0)
        {
            throw operand.Error($"The claim '{name}' is empty. Give a value.");
        }

        if (name is "scope" or "scp" && text.Contains(' ', StringComparison.Ordinal))
        {
            throw operand.Error($"'{text}' never matches, because a token's scopes are split at spaces. Give one.");
        }

        if (comparison != ClaimComparison.Exact && text is ['^', ..] or ['.', '*' or '+', ..])
        {
            operand.Warn($"'{text}' looks like a regular expression. Only '*' is supported, as in \"*@example.com\".");
        }
        else if (comparison == ClaimComparison.Default && text.Contains('*', StringComparison.Ordinal))
        {
            operand.Warn($"The '*' in '{text}' is a wildcard for denials and masks, but literal for grants. "
                + $"Write {{like: '{text}'}} or {{equals: '{text}'}}.");
        }

        return new(name, text, comparison);
    }
}
