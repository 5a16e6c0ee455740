namespace Replication.Architecture.Tests.Layers;

/// <summary>No folder depends on itself through other folders or through files in the project's root.</summary>
/// <remarks>The root holds both entry points and options, so each of its files counts separately.</remarks>
public sealed class FolderCycleTests
{
    [Theory]
    [InlineData("Replication.Client")]
    [InlineData("Replication.Grpc")]
    public void Folders_form_no_cycle(string project) => Repository.AssertNone(
        Cycles(EdgesOf(project)), "Move the type down, or pass the lower folder an interface or a delegate.");

    [Fact]
    public void A_cycle_through_a_root_file_is_found()
    {
        Edge[] chain = [new("A", "B", "1"), new("B", "Root.cs", "2")];

        Assert.Empty(Cycles(chain));
        Assert.Equal(["A: 1; 2; 3", "B: 2; 3; 1"], Cycles([.. chain, new("Root.cs", "A", "3")]));
    }

    private static Edge[] EdgesOf(string project)
    {
        IEnumerable<Edge> all = SourceFolders.UsesIn(project)
            .Select(each => new Edge(each.From.Split('/')[0], each.To.Split('/')[0], each.Use.ToString()))
            .Where(edge => edge.From != edge.To);
        Edge[] edges = [.. all.DistinctBy(edge => (edge.From, edge.To))];
        Assert.True(edges.Length > 20, $"Only {edges.Length} dependencies were found in {project}.");
        return edges;
    }

    // Describes the shortest cycle through each folder.
    private static IEnumerable<string> Cycles(Edge[] edges)
    {
        ILookup<string, Edge> outgoing = edges.ToLookup(edge => edge.From);
        foreach (string folder in outgoing.Select(group => group.Key).Where(name => !Path.HasExtension(name)))
        {
            HashSet<string> seen = [];
            Queue<Edge> paths = new(outgoing[folder]);
            while (paths.TryDequeue(out Edge? path))
            {
                if (path.To == folder)
                {
                    yield return $"{folder}: {path.Use}";
                    break;
                }

                foreach (Edge next in outgoing[path.To].Where(edge => seen.Add(edge.To)))
                {
                    paths.Enqueue(new(folder, next.To, $"{path.Use}; {next.Use}"));
                }
            }
        }
    }

    private sealed record Edge(string From, string To, string Use);
}
