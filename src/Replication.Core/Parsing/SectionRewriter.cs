using Microsoft.Extensions.Configuration;
using Replication.Primitives;

namespace Replication.Parsing;

/// <summary>Copies a section into the form that the configuration binder reads: nested names, and no units.</summary>
internal sealed class SectionRewriter(IConfiguration section)
{
    private readonly string _prefix = section is IConfigurationSection { Path: var path } ? $"{path}:" : "";

    /// <summary>Gets the rewritten values by their full paths.</summary>
    public Dictionary<string, string?> Values { get; } = new(section.AsEnumerable(), StringComparer.OrdinalIgnoreCase);

    /// <summary>Parses a key's value, and reports a failure with the key's path.</summary>
    public static T Parse<T>(IConfigurationSection key, Func<string, T> parse)
    {
        try
        {
            return parse(key.Value ?? "");
        }
        catch (FormatException e)
        {
            throw new InvalidOperationException(
                $"Configuration value '{Excerpt.Of(key.Value)}' at '{key.Path}' is invalid: "
                + $"{e.Message.TrimEnd('.')}.",
                e);
        }
    }

    /// <summary>Reads a comma-separated list or an array as one text. Text, as from an environment variable, replaces
    /// the array in a file.</summary>
    /// <exception cref="FormatException">The key holds an object.</exception>
    public static string ListOf(IConfigurationSection key) => key.Value
        ?? (key["0"] is null && key.Exists()
            ? throw new FormatException("one string or an array of strings is expected")
            : string.Join(',', key.GetChildren().Select(item => item.Value)));

    public void Rewrite(IEnumerable<SettingKey> keys)
    {
        foreach (SettingKey key in keys)
        {
            if (section.GetSection(key.Nested) is { Value.Length: > 0 } nested)
            {
                Values[nested.Path] = Normalize(key, nested, isNested: true);
            }

            if (key.Flat != key.Nested && section.GetSection(key.Flat) is { Value: not null } flat)
            {
                Values.Remove(flat.Path);

                // An unset variable in a template leaves an empty value, which must not turn on a feature such as TLS.
                if (flat.Value.Length > 0 || key.Protects)
                {
                    Set(key.Nested, Normalize(key, flat, isNested: false), flat);
                }
            }
        }
    }

    /// <summary>Leaves a key and its children out of the copy, and returns the original.</summary>
    public IConfigurationSection Take(string name)
    {
        IConfigurationSection key = section.GetSection(name);
        foreach ((string path, _) in key.AsEnumerable())
        {
            Values.Remove(path);
        }

        return key;
    }

    /// <summary>Sets a nested key. A section does not tell which source is the later one, so using both names fails.
    /// </summary>
    public void Set(string nested, string value, IConfigurationSection origin)
    {
        if (Get(nested) is not null)
        {
            throw new InvalidOperationException(
                $"Configuration keys '{origin.Path}' and '{_prefix}{nested}' are the same setting. Use one of the "
                + "names in all sources.");
        }

        Values[_prefix + nested] = value;
    }

    public string? Get(string nested) => Values.GetValueOrDefault(_prefix + nested);

    private static string Normalize(SettingKey key, IConfigurationSection entry, bool isNested) =>
        Parse(entry, text => key.Normalize(text, isNested));
}
