using System.Globalization;

namespace Replication.Access.Yaml;

/// <summary>A node of a YAML file. Each accessor throws <see cref="YamlFileException"/> for another shape.</summary>
/// <param name="source">The file's name.</param>
/// <param name="warnings">The warnings of the whole file.</param>
/// <param name="line">The node's first line.</param>
/// <param name="content">A string, a list of nodes, a list of pairs, or null.</param>
internal sealed class YamlValue(string source, List<(int Line, string Text)> warnings, int line, object? content)
{
    private const int MaxWarnings = 100;

    public int Line => line;

    /// <summary>Gets whether this is a scalar without quotes.</summary>
    public bool IsPlain { get; init; }

    /// <summary>Gets whether this is a scalar that is written on several lines.</summary>
    public bool SpansLines { get; init; }

    /// <summary>Gets the warnings of the whole file so far, as <c>FILE:LINE: problem</c>.</summary>
    public IReadOnlyList<string> Warnings =>
        [.. warnings.OrderBy(warning => warning.Line).Select(warning => $"{source}:{warning.Line}: {warning.Text}")];

    public bool IsMap => content is List<(YamlValue, YamlValue)>;

    public bool IsList => content is List<YamlValue>;

    public string Text => content as string ?? throw Expected("a single value");

    public bool Boolean => bool.TryParse(content as string, out bool value) ? value : throw Expected("true or false");

    /// <summary>Gets the items of a list. Any other value counts as a list of one.</summary>
    public IReadOnlyList<YamlValue> Items => content switch
    {
        List<YamlValue> items => items,
        null => throw Expected("a list"),
        string text when IsPlain && text.Contains(',', StringComparison.Ordinal) =>
            throw Error($"'{text}' is ambiguous. Write [{text}] for a list, or quote a single value."),
        _ => [this],
    };

    public IReadOnlyList<KeyValuePair<string, YamlValue>> Entries =>
        [.. Pairs.Select(pair => KeyValuePair.Create(pair.Key.Text, pair.Value))];

    public List<(YamlValue Key, YamlValue Value)> Pairs =>
        content as List<(YamlValue, YamlValue)> ?? throw Expected("'key: value' pairs");

    public YamlValue? this[string key] => Pairs.Find(pair => pair.Key.Text == key).Value;

    public static YamlValue Load(string path) => Parse(YamlReader.ReadFile(path), path);

    public static YamlValue Parse(string text, string source) => new YamlReader(text, source).ReadDocument();

    /// <summary>Refuses other keys, so that a misspelled one is not ignored.</summary>
    public YamlValue Only(params string[] keys) => Pairs.Find(pair => !keys.Contains(pair.Key.Text)).Key is { } unknown
        ? throw unknown.Error($"Unknown key '{unknown.Text}'. The keys here are: {string.Join(", ", keys)}.")
        : this;

    public YamlValue Required(string key) => this[key] ?? throw Error($"The key '{key}' is missing.");

    public long Integer(long min, long max) =>
        long.TryParse(content as string, CultureInfo.InvariantCulture, out long value) && value >= min && value <= max
            ? value
            : throw Expected($"a whole number from {min} to {max}");

    public YamlFileException Error(string message) => new(source, line, message);

    public void Warn(string message)
    {
        (int, string) warning = (line, DisplayText.Of(message, 600));
        if (warnings.Count < MaxWarnings && !warnings.Contains(warning))
        {
            warnings.Add(warning);
        }
    }

    private YamlFileException Expected(string shape) => Error($"Expected {shape}, but found " + content switch
    {
        null => "no value.",
        string text => $"'{DisplayText.Of(text)}'.",
        _ => IsList ? "a list." : "'key: value' pairs.",
    });
}
