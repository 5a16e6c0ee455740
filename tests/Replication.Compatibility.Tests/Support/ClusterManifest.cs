namespace Replication.Compatibility.Tests.Support;

/// <summary>What the release that wrote a fixture read back from its cluster.</summary>
/// <param name="Rounds">The content after each round of writes, which is also that of each backup.</param>
/// <param name="Etcd">The final content as etcd's clients saw it.</param>
/// <param name="Placement">The final nodes and replicas.</param>
/// <param name="ShopPosition">The text of a position at the end of the partitioned store.</param>
/// <param name="EventsPosition">The same for the partitioned log.</param>
internal sealed record ClusterManifest(
    List<FixtureContent> Rounds, List<string> Etcd, List<string> Placement, string ShopPosition, string EventsPosition)
{
    public const string FileName = "manifest.json";

    /// <summary>The file with the fixture's master keys, which protect nothing else.</summary>
    public const string KeyFileName = "test-keys.txt";
}
