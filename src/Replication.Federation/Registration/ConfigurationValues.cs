using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Configuration;
using Replication.Parsing;

namespace Replication.Federation.Registration;

/// <summary>Reads values from configuration. An unknown key or an invalid value is an error that names it.</summary>
internal static class ConfigurationValues
{
    public const DynamicallyAccessedMemberTypes Bound = DynamicallyAccessedMemberTypes.All;

    public static void Only(this IConfiguration section, params string[] keys)
    {
        if (section.GetChildren().ExceptBy(keys, child => child.Key, StringComparer.OrdinalIgnoreCase)
            .FirstOrDefault() is { } unknown)
        {
            throw new InvalidOperationException(
                $"Configuration key '{unknown.Path}' is unknown{Spelling.Hint(unknown.Key, keys)}. "
                + $"The keys here are {string.Join(", ", keys)}.");
        }
    }

    public static string Required(this IConfigurationSection section, string key) =>
        section[key] ?? throw new InvalidOperationException($"Configuration key '{section.Path}:{key}' is missing.");

    /// <summary>Passes the text of a key to a setter, if the key is present.</summary>
    public static void Set<T>(this IConfiguration parent, string key, Func<string, T> assign)
    {
        if (parent.GetSection(key) is var section && section.Exists())
        {
            section.At(() => assign(section.Value ?? throw new FormatException("a single value is expected")));
        }
    }

    // Text, as from an environment variable, replaces the list in a file.
    public static string[] List(this IConfiguration parent, string key) => parent[key] is { Length: > 0 } text
        ? text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)
        : [.. parent.GetSection(key).GetChildren().Select(item => item.Value ?? "")];

    /// <summary>Runs an action, and reports its validation error at a key.</summary>
    public static T At<T>(this IConfigurationSection section, Func<T> action)
    {
        try
        {
            return action();
        }
        catch (Exception error) when (error is ArgumentException or FormatException)
        {
            throw new InvalidOperationException(
                $"Configuration key '{section.Path}' is invalid: {error.Message.TrimEnd('.')}.", error);
        }
    }

    [UnconditionalSuppressMessage("Trimming", "IL2026", Justification = "The type's members are kept.")]
    [UnconditionalSuppressMessage("AOT", "IL3050", Justification = "The options of sources have only scalars.")]
    public static TOptions Bind<[DynamicallyAccessedMembers(Bound)] TOptions>(
        this IConfigurationSection section, string[] otherKeys)
    {
        RecordedKeys values = new(section.AsEnumerable(makePathsRelative: true)
            .ExceptBy(otherKeys, pair => pair.Key, StringComparer.OrdinalIgnoreCase));
        using ConfigurationRoot own = new([values]);

        // The binder's own error lists no valid keys, so it is left only the nested ones.
        _ = Get(isStrict: false);
        section.Only([.. otherKeys.Union(values.Requested, StringComparer.OrdinalIgnoreCase)]);
        return Get(isStrict: true);

        TOptions Get(bool isStrict)
        {
            try
            {
                return own.Get<TOptions>(binder => binder.ErrorOnUnknownConfiguration = isStrict)
                    ?? throw new FormatException("the source has no settings");
            }
            catch (InvalidOperationException error)
            {
                throw new FormatException(error.Message, error);
            }
        }
    }

    /// <summary>Learns the valid keys from the binder, which asks for each property.</summary>
    private sealed class RecordedKeys : ConfigurationProvider
    {
        public RecordedKeys(IEnumerable<KeyValuePair<string, string?>> values) =>
            Data = values.ToDictionary(StringComparer.OrdinalIgnoreCase);

        public List<string> Requested { get; } = [];

        public override bool TryGet(string key, out string? value)
        {
            Requested.Add(key.Split(':')[0]);
            return base.TryGet(key, out value);
        }
    }
}
