using System.Reflection;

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
    public void Revisions_and_Geo_use_no_folder_above_them()
    {
        Edge[] edges = EdgesOf("Replication");

        Assert.Contains(edges, edge => edge is ("Geo", "Revisions", _));
        Repository.AssertNone(
            edges.Where(edge => edge is ("Revisions" or "Geo", "Geo" or "Kv" or "Log", _)).Select(edge => edge.Use),
            "Move what stores and links share to src/Replication/Revisions.");
    }

    [Fact]
    public void A_cycle_through_a_root_file_is_found()
    {
        Edge[] chain = [new("A", "B", "1"), new("B", "Root.cs", "2")];

        Assert.Empty(Cycles(chain));
        Assert.Equal(["A: 1; 2; 3", "B: 2; 3; 1"], Cycles([.. chain, new("Root.cs", "A", "3")]));
    }

    private static Edge[] EdgesOf(string project)
    {
        Dictionary<string, string> folders = SourceFolders.Of(project);
        using CompiledUses uses = new(Assembly.Load(project).Location);
        IEnumerable<Edge> all =
            from use in uses.All()
            let user = folders.GetValueOrDefault(use.User.Split('`')[0])
            let target = folders.GetValueOrDefault(use.Target.Split('`')[0])
            where user is not null && target is not null && user != target
            select new Edge(user, target, use.ToString());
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
