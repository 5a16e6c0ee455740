using System.Text.RegularExpressions;

namespace Replication.Access.Yaml;

/// <summary>Reads text that must match something exactly. Many typing mistakes are valid YAML for a value that matches
/// nothing. A clear mistake is an error, and a doubtful one a warning. Quotes lower either by one step.</summary>
internal static partial class YamlText
{
    private const string Fused = "looks like several items in one. Write [a, b], or one '- item' per line";

    /// <summary>Reads a key prefix.</summary>
    /// <param name="value">The node.</param>
    /// <param name="expanded">Its text after variables were replaced, if the file has variables.</param>
    public static string Prefix(YamlValue value, string? expanded = null)
    {
        string text = expanded ?? value.Text;
        if (text.EndsWith('*'))
        {
            throw value.Error($"The prefix '{text}' ends with '*'. Prefixes are literal: remove the '*'.");
        }

        CheckItem(value, text, FusedPrefixes().IsMatch(text));

        // YAML needs quotes around braces in [a, b], so here they do not show that the text is intended.
        bool isTemplate = Template().IsMatch(text) && !Placeholder().IsMatch(text);
        if (isTemplate)
        {
            value.Warn($"'{DisplayText.Of(text)}' looks like a template, but prefixes are literal. List each prefix.");
        }

        Report(
            value, text, "looks like a pattern, but prefixes are literal. List each prefix",
            isClear: WildcardSegment().IsMatch(text), isDoubtful: !isTemplate && PatternSyntax().IsMatch(text));
        return text;
    }

    /// <summary>Refuses the prefix of a grant if it ends within a name, unless it is in quotes.</summary>
    public static string GrantedPrefix(YamlValue value) =>
        value is { IsPlain: true, Text: [.., char last] } && char.IsLetterOrDigit(last)
            ? throw value.Error($"The prefix '{DisplayText.Of(value.Text)}' also grants longer names, such as "
                + $"'{DisplayText.Of(value.Text)}0'. End it with '/'. If the text is right, put it in quotes.")
            : value.Text;

    /// <summary>Reads the path of a JSON field.</summary>
    public static string Field(YamlValue value)
    {
        string text = value.Text;
        CheckItem(value, text, FusedFields().IsMatch(text));
        Report(
            value, text, "is read as one field name. Join nested names with dots",
            isClear: false, isDoubtful: text.AsSpan().ContainsAny("/\\>#"));
        return text;
    }

    /// <summary>Reads the name of a store or region.</summary>
    /// <inheritdoc cref="Prefix"/>
    public static string Word(YamlValue value, string? expanded = null)
    {
        string text = expanded ?? value.Text;
        CheckItem(value, text, Separator().IsMatch(text));
        Report(value, text, "ends with a period. Remove it", isClear: false, isDoubtful: text.EndsWith('.'));
        return text;
    }

    /// <summary>Reads a name from a certificate or token. It may have spaces, and commas if it is an LDAP name.
    /// </summary>
    public static string Identity(YamlValue value)
    {
        string text = value.Text;
        CheckCharacters(value, text);
        Report(
            value, text, "is read as one name. List each name as an alternative of its own", isClear: false,
            isDoubtful: text.AsSpan().ContainsAny(",;") && !text.Contains('=', StringComparison.Ordinal));
        return text;
    }

    private static void CheckItem(YamlValue value, string text, bool isFused)
    {
        CheckCharacters(value, text);
        Report(value, text, Fused, isClear: isFused, isDoubtful: Separator().IsMatch(text));
        Report(
            value, text, "starts with a dash. A list item needs '-' and a space",
            isClear: text is ['\u2013' or '\u2014' or '\u2022', ' ', ..], isDoubtful: text.StartsWith('-'));
    }

    private static void CheckCharacters(YamlValue value, string text)
    {
        if (value.SpansLines && text.Any(char.IsWhiteSpace))
        {
            throw value.Error($"'{DisplayText.Of(text.ReplaceLineEndings(" "))}' is one value that spans several "
                + "lines. Write each value on one line, and check the dashes, commas and indentation.");
        }

        if (text is ['\u201C' or '\u2018' or '\u201E', ..])
        {
            throw value.Error($"{text} has typographic quotes. Use \" instead.");
        }

        if (Invisible().Match(text) is { Success: true, Value: var found })
        {
            Report(value, text, $"has the invisible character U+{(int)found[0]:X4}. Remove it", isClear: true);
        }

        if (Placeholder().IsMatch(text))
        {
            value.Warn($"'{text}' has a placeholder, which is not replaced. Write the value itself.");
        }

        Report(
            value, text, "ends with a quote. Remove it", isClear: false, isDoubtful: text is [.., '"' or '\'' or '`']);
        Report(
            value, text, "has a combining accent, which does not match the accented letter. Type it again",
            isClear: false, isDoubtful: text.AsSpan().ContainsAnyInRange('\u0300', '\u036F'));
        Report(
            value, text, "has full-width characters, which do not match ASCII. Type them again",
            isClear: false, isDoubtful: text.AsSpan().ContainsAnyInRange('\uFF01', '\uFF5E'));
    }

    private static void Report(YamlValue value, string text, string problem, bool isClear, bool isDoubtful = false)
    {
        if (isClear || (isDoubtful && value.IsPlain))
        {
            string message = $"'{DisplayText.Of(text)}' {problem}."
                + (value.IsPlain ? " If the text is right, put it in quotes." : "");
            if (isClear && value.IsPlain)
            {
                throw value.Error(message);
            }

            value.Warn(message);
        }
    }

    [GeneratedRegex(@"[\s,;\uFF0C\u3001]")]
    private static partial Regex Separator();

    // "a/ b/", "a/,b/", "a, b" or "a,".
    [GeneratedRegex(@"[/:][\s,;\uFF0C\u3001]|,(\s|$)")]
    private static partial Regex FusedPrefixes();

    // "a,b", "a - b" or "a.b c.d".
    [GeneratedRegex(@"[,;\uFF0C\u3001]|\s-\s|\.\w+\s+\w+\.")]
    private static partial Regex FusedFields();

    [GeneratedRegex(@"(^|[/:])\.?\*+[/:.]")]
    private static partial Regex WildcardSegment();

    [GeneratedRegex(@"[*?\[\]{}<>\\]|^\^|[%$]$|/[#+|]")]
    private static partial Regex PatternSyntax();

    [GeneratedRegex(@"\$\{|\{\{")]
    private static partial Regex Placeholder();

    // "{subject}", "{claims.tenant}" or "<user>", but not an id such as "{user7}".
    [GeneratedRegex(@"\{[A-Za-z_.: -]+\}|<[A-Za-z_.: -]+>")]
    private static partial Regex Template();

    // The zero-width joiners are left out, because Persian words and emoji need them.
    [GeneratedRegex(@"^\s|\s$|[\u00A0\u00AD\u200B\u200E\u200F\u202A-\u202F\u2060\uFEFF]")]
    private static partial Regex Invisible();
}
