using YamlDotNet.RepresentationModel;

namespace Replication.SystemTests.Kubernetes;

/// <summary>Reads the manifests of samples/Kubernetes.</summary>
internal static class Manifests
{
    public static string Folder { get; } = Path.Combine(Tool.RepositoryRoot, "samples", "Kubernetes");

    public static string[] Files => [.. Directory.GetFiles(Folder, "*.yaml").Order(StringComparer.Ordinal)];

    public static YamlNode Find(string kind, string name) =>
        Files.SelectMany(Load).Single(node => node.Text("kind") == kind && node.Text("metadata.name") == name);

    /// <summary>Returns the node at a dotted path; null if there is none.</summary>
    public static YamlNode? At(this YamlNode node, string path) => path.Split('.').Aggregate<string, YamlNode?>(
        node,
        (parent, key) => parent is YamlMappingNode map && map.Children.TryGetValue(key, out YamlNode? child)
            ? child
            : null);

    public static string? Text(this YamlNode node, string path) => (node.At(path) as YamlScalarNode)?.Value;

    public static IEnumerable<YamlNode> Items(this YamlNode node, string path) =>
        (node.At(path) as YamlSequenceNode)?.Children ?? [];

    private static IEnumerable<YamlNode> Load(string file)
    {
        using StreamReader reader = new(file);
        YamlStream stream = [];
        stream.Load(reader);
        return stream.Documents.Select(document => document.RootNode);
    }
}
