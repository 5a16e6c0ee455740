using Microsoft.Extensions.Configuration;

namespace Replication.Settings;

/// <summary>A configuration key or a flag, with its value and the keys below it. Every error names the key.</summary>
internal sealed record SettingKey(string Path, string? Value, IReadOnlyList<SettingKey> Children, SettingSource Source)
{
    public string Name => ConfigurationPath.GetSectionKey(Path);

    public bool Exists => Value is not null || Children.Count > 0;

    public bool IsArray => Children.Count > 0 && Children.All(child => child.Name.All(char.IsAsciiDigit));

    /// <summary>Gets the value of a key that cannot be an array or an object. It is empty if the key is absent.
    /// </summary>
    public string Text =>
        Children.Count == 0 ? Value ?? "" : throw Invalid($"{Name} takes a single value, not an array or an object");

    /// <summary>Gets the elements of an array or an object. Text, as from an environment variable, replaces those in a
    /// file.</summary>
    public IReadOnlyList<SettingKey> Elements =>
        string.IsNullOrEmpty(Value) ? [.. Children.Where(child => child.Exists)] : [this with { Children = [] }];

    /// <summary>Gets a comma-separated list or an array as one comma-separated text.</summary>
    public string List => Value ?? (IsArray || !Exists
        ? string.Join(',', Children.Select(child => child.Text))
        : throw Invalid($"{Name} takes either one string or an array of strings"));

    /// <summary>Gets the key below this one, ignoring case. It need not exist.</summary>
    public SettingKey this[string name] =>
        Children.FirstOrDefault(child => child.Name.Equals(name, StringComparison.OrdinalIgnoreCase))
        ?? new(Path.Length == 0 ? name : $"{Path}:{name}", null, [], Source);

    /// <summary>Copies a section, or the whole configuration.</summary>
    public static SettingKey Of(IConfiguration configuration, SettingSource? source = null) => new(
        (configuration as IConfigurationSection)?.Path ?? "", (configuration as IConfigurationSection)?.Value,
        [.. configuration.GetChildren().Select(child => Of(child, source))], source ?? SettingSource.Configuration);

    /// <summary>Throws if a key below this one has none of the names.</summary>
    public void Only(params IReadOnlyCollection<string> names)
    {
        if (Children.FirstOrDefault(key => key.Exists && !names.Contains(key.Name, StringComparer.OrdinalIgnoreCase))
            is { } unknown)
        {
            throw Source.Unknown(unknown, names);
        }
    }

    public string Required(string name) => this[name].Exists ? this[name].Text : throw Invalid($"{name} is missing");

    /// <summary>Parses the value, or returns the default if the key is absent.</summary>
    public T Parse<T>(Func<string, T> parse, T absent) => Exists ? At(() => parse(Text)) : absent;

    /// <summary>Passes the text of a key below this one to a setter, if the key is present.</summary>
    public void Set<T>(string name, Func<string, T> assign) => this[name].Parse(assign, default!);

    /// <summary>Runs an action, and reports its validation error at this key.</summary>
    public T At<T>(Func<T> action)
    {
        try
        {
            return action();
        }
        catch (Exception error) when (error is FormatException or ArgumentException)
        {
            // A parser's error adds nothing, and as the innermost exception it would hide the key.
            throw Source.Invalid(this, error.Message.TrimEnd('.'), error as ArgumentException);
        }
    }

    /// <inheritdoc cref="At{T}"/>
    public void At(Action action) => At(() =>
    {
        action();
        return true;
    });

    public Exception Invalid(string problem) => Source.Invalid(this, problem, cause: null);
}
