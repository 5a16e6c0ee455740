using Replication.Primitives;
using YamlDotNet.Core;
using YamlDotNet.Core.Events;

namespace Replication.Access.Yaml;

/// <summary>Builds nodes from the parser's events, with bounds on depth and on what aliases expand to.</summary>
internal sealed class YamlReader(string text, string source)
{
    private const int MaxDepth = 32;
    private const int MaxNodes = 1_000_000;

    private readonly Parser _parser = new(new StringReader(text.TrimStart('\uFEFF')));
    private readonly Dictionary<AnchorName, (YamlValue Value, int Nodes)> _anchors = [];
    private readonly List<(int, string)> _warnings = [];
    private int _nodes;
    private int _line = 1;

    /// <summary>Reads UTF-8, or the encoding that a byte order mark names.</summary>
    public static string ReadFile(string path)
    {
        try
        {
            return BoundedInput.ReadText(path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
        {
            throw new YamlFileException(path, 0, $"Cannot read the file. {e.Message}");
        }
    }

    public YamlValue ReadDocument()
    {
        if (text.AsSpan().IndexOfAny('\uFFFD', '\0') is >= 0 and int invalid)
        {
            _line += text.AsSpan(0, invalid).Count('\n');
            throw Error("The file is not valid UTF-8 text. Save it as UTF-8.");
        }

        try
        {
            _parser.Consume<StreamStart>();
            YamlValue root = _parser.TryConsume<DocumentStart>(out _) ? Read(0) : throw Error("The file is empty.");
            _parser.Consume<DocumentEnd>();
            return Next() is StreamEnd ? root : throw Error("A second document starts here. Remove the '---'.");
        }
        catch (Exception e) when (e is YamlException or InvalidOperationException or FormatException
            or EndOfStreamException or (ArgumentException and not YamlFileException))
        {
            // The parser does not report every syntax error as a YamlException.
            _line = Math.Max(_line, (int)((e as YamlException)?.Start.Line ?? 0));
            throw Error($"Invalid YAML. {(e as YamlException)?.Message ?? "The structure is incomplete."} "
                + "Check brackets and indentation (no tabs), and put \"*\" in quotes." + DescribeNoBreakSpace());
        }
    }

    private string DescribeNoBreakSpace() => text.AsSpan().IndexOf('\u00A0') is >= 0 and int at
        ? $" Line {text.AsSpan(0, at).Count('\n') + 1} has a no-break space (U+00A0). Replace it with a space."
        : "";

    private ParsingEvent Next()
    {
        ParsingEvent next = _parser.Consume<ParsingEvent>();
        _line = (int)next.Start.Line;
        return next;
    }

    private YamlValue Read(int depth)
    {
        ParsingEvent next = Next();
        (int line, int before) = (_line, _nodes++);
        if (depth > MaxDepth || _nodes > MaxNodes)
        {
            throw Error($"The file has more than {MaxDepth} levels or {MaxNodes} values.");
        }

        YamlValue value = next switch
        {
            AnchorAlias alias => Resolve(alias.Value),
            NodeEvent { Tag.IsEmpty: false } => throw Error("Tags are not supported. Quote text that starts with '!'."),
            Scalar { Style: ScalarStyle.Plain, Value: "" or "~" or "null" or "Null" or "NULL" } =>
                new(source, _warnings, line, null),
            Scalar scalar => new(source, _warnings, line, scalar.Value)
            {
                IsPlain = scalar.Style == ScalarStyle.Plain,
                SpansLines = scalar.End.Line > line,
            },
            SequenceStart => new(source, _warnings, line, ReadItems(depth + 1)),
            MappingStart => new(source, _warnings, line, ReadPairs(depth + 1)),
            _ => throw Error("Invalid YAML. A value is missing."),
        };
        if (next is NodeEvent { Anchor.IsEmpty: false } anchored)
        {
            _anchors[anchored.Anchor] = (value, _nodes - before);
        }

        return value;
    }

    private YamlValue Resolve(AnchorName name)
    {
        (YamlValue? value, int nodes) = _anchors.GetValueOrDefault(name);
        _nodes += nodes;
        return value ?? throw Error($"The alias '*{name}' has no anchor. Quote text that starts with '*'.");
    }

    private List<YamlValue> ReadItems(int depth)
    {
        List<YamlValue> items = [];
        while (!_parser.TryConsume<SequenceEnd>(out _))
        {
            items.Add(Read(depth));
        }

        return items;
    }

    private List<(YamlValue, YamlValue)> ReadPairs(int depth)
    {
        List<(YamlValue, YamlValue)> pairs = [];
        HashSet<string> keys = [];
        while (!_parser.TryConsume<MappingEnd>(out _))
        {
            YamlValue key = Read(depth);
            pairs.Add((key, keys.Add(key.Text) ? Read(depth) : throw Error($"The key '{key.Text}' appears twice.")));
        }

        return Merge(pairs, keys);
    }

    // A mapping's own keys win over merged ones, and an earlier merged mapping wins over a later one.
    private static List<(YamlValue, YamlValue)> Merge(
        List<(YamlValue Key, YamlValue Value)> pairs, HashSet<string> keys)
    {
        int at = pairs.FindIndex(pair => pair.Key is { IsPlain: true, Text: "<<" });
        if (at >= 0)
        {
            (YamlValue key, YamlValue merged) = pairs[at];
            IReadOnlyList<YamlValue> maps = merged.IsList ? merged.Items : [merged];
            if (!maps.All(map => map.IsMap))
            {
                throw key.Error("'<<' merges only mappings. Write '<<: *name' or '<<: [*first, *second]'.");
            }

            pairs.RemoveAt(at);
            keys.Remove(key.Text);
            pairs.InsertRange(at, [.. maps.SelectMany(map => map.Pairs).Where(pair => keys.Add(pair.Key.Text))]);
        }

        return pairs;
    }

    private YamlFileException Error(string message) => new(source, _line, message);
}
