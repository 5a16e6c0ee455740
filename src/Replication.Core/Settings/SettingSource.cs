using Replication.Parsing;
using Replication.Primitives;

namespace Replication.Settings;

/// <summary>Where settings come from, which decides how errors name them. This class stands for an application's
/// configuration.</summary>
internal class SettingSource
{
    private const int MaxListedNames = 20;

    public static SettingSource Configuration { get; } = new();

    /// <summary>Gets whether an empty value under a flat name counts as absent. An unset variable in a template leaves
    /// one.</summary>
    public virtual bool SkipsEmptyValues => true;

    public virtual Exception Invalid(SettingKey key, string problem, Exception? cause) => new InvalidOperationException(
        (key.Value is null ? "Configuration key" : $"Configuration value '{Excerpt.Of(key.Value)}' at")
        + $" '{key.Path}' is invalid: {problem}.",
        cause);

    public virtual Exception Unknown(SettingKey key, IReadOnlyCollection<string> names) =>
        new InvalidOperationException(
            $"Configuration key '{key.Path}' is unknown{Spelling.Hint(key.Name, names)}.{Listed(names)}");

    public virtual Exception Repeated(SettingKey first, SettingKey second) => new InvalidOperationException(
        $"Configuration keys '{first.Path}' and '{second.Path}' are the same setting. Use one of the names in all "
        + "sources.");

    protected static string Listed(IReadOnlyCollection<string> names) =>
        names.Count <= MaxListedNames ? $" The keys here are {string.Join(", ", names)}." : "";
}
