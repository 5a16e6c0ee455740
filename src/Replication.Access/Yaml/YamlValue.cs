using System.Globalization;

namespace Replication.Access.Yaml;

/// <summary>A node of a YAML file. Each accessor throws <see cref="YamlFileException"/> for another shape.</summary>
/// <param name="source">The file's name.</param>
/// <param name="line">The node's first line.</param>
/// <param name="content">A string, a list of nodes, a list of pairs, or null.</param>
/// <param name="isPlain">Whether it is a scalar without quotes.</param>
internal sealed class YamlValue(string source, int line, object? content, bool isPlain = false)
{
    public int Line => line;

    public bool IsMap => content is List<(YamlValue, YamlValue)>;

    public bool IsList => content is List<YamlValue>;

    public string Text => content as string ?? throw Expected("a single value");

    public bool Boolean => bool.TryParse(content as string, out bool value) ? value : throw Expected("true or false");

    /// <summary>Gets the items of a list. Any other value counts as a list of one.</summary>
    public IReadOnlyList<YamlValue> Items => content switch
    {
        List<YamlValue> items => items,
        null => throw Expected("a list"),
        string text when isPlain && text.Contains(',', StringComparison.Ordinal) =>
            throw Error($"'{text}' is ambiguous. Write [{text}] for a list, or quote a single value."),
        _ => [this],
    };

    public IReadOnlyList<KeyValuePair<string, YamlValue>> Entries =>
        [.. Pairs.Select(pair => KeyValuePair.Create(pair.Key.Text, pair.Value))];

    private List<(YamlValue Key, YamlValue Value)> Pairs =>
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

    private YamlFileException Expected(string shape) => Error($"Expected {shape}, but found " + content switch
    {
        null => "no value.",
        string text => $"'{DisplayText.Of(text)}'.",
        _ => IsList ? "a list." : "'key: value' pairs.",
    });
}
