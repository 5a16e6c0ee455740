using System.Reflection;
using System.Xml.Linq;

namespace Replication.Architecture.Tests.Layers;

/// <summary>Which project may refer to which: arrows go down only, siblings don't see each other.</summary>
public sealed class ProjectLayerTests
{
    private static readonly Dictionary<string, string[]> Allowed = new(StringComparer.Ordinal)
    {
        ["Replication.Raft"] = [],
        ["Replication.Core"] = ["Replication.Raft"],
        ["Replication"] = ["Replication.Core"],
        ["Replication.Access"] = ["Replication.Core"],
        ["Replication.Federation"] = ["Replication.Access"],
        ["Replication.Faster"] = ["Replication", "Replication.Raft"],
        ["Replication.Client"] = ["Replication.Core"],
        ["Replication.Grpc"] = ["Replication", "Replication.Access", "Replication.Client", "Replication.Raft"],
        ["Replication.Testing"] = ["Replication", "Replication.Federation", "Replication.Raft"],
        ["Replication.Federation.PostgreSql"] = ["Replication.Federation"],
        ["Replication.Federation.Redis"] = ["Replication.Federation"],
        ["Replication.Federation.Sqlite"] = ["Replication.Federation"],
        ["Replication.AspNetCore"] = ["Replication.Faster", "Replication.Grpc"],
        ["Replication.Backup.S3"] = ["Replication"],
        ["Replication.Etcd"] = ["Replication.Grpc"],
        ["Replication.Templates"] = [],
        ["Replication.Aspire.Hosting"] = ["Replication.Cli", "Replication.Client"],
        ["Replication.Cli"] =
        [
            "Replication.Backup.S3", "Replication.Etcd", "Replication.Faster", "Replication.Grpc",
            "Replication.Federation.PostgreSql", "Replication.Federation.Redis", "Replication.Federation.Sqlite",
        ],
    };

    private static readonly string[] Engine = ["Replication", "K4os.Compression.LZ4"];

    [Fact]
    public void Packages_refer_to_packages_below_them_only()
    {
        List<string> violations = [];
        foreach (string project in Repository.Projects.Where(IsPackage))
        {
            string name = Path.GetFileNameWithoutExtension(project);
            if (!Allowed.TryGetValue(name, out string[]? allowed))
            {
                violations.Add($"{project} is not in the table of packages of this test.");
                continue;
            }

            violations.AddRange(Violations(name, XDocument.Load(Repository.FullPath(project)), allowed));
        }

        Repository.AssertNone(
            violations, "Move the code to where the arrow may point from, or put an interface in the lower package.");
        Assert.Equal(Allowed.Count, Repository.Projects.Count(IsPackage));
    }

    [Fact]
    public void A_sibling_reference_would_be_found()
    {
        XDocument planted = XDocument.Parse(
            """<Project><ProjectReference Include="..\Replication.Grpc\Replication.Grpc.csproj" /></Project>""");

        Assert.Single(Violations("Replication.Faster", planted, Allowed["Replication.Faster"]));
    }

    [Theory]
    [InlineData("Replication.Core")]
    [InlineData("Replication.Client")]
    [InlineData("Replication.Access")]
    [InlineData("Replication.Federation")]
    public void A_package_without_a_node_does_not_load_the_engine(string package) =>
        Assert.Empty(LoadedBy(package).Intersect(Engine));

    [Fact]
    public void The_server_loads_the_engine() => Assert.Empty(Engine.Except(LoadedBy("Replication.Grpc")));

    [Fact]
    public void The_Raft_core_depends_on_nothing()
    {
        XDocument project = XDocument.Load(Repository.FullPath("src/Replication.Raft/Replication.Raft.csproj"));
        string[] dependencies =
        [
            .. project.Descendants("PackageReference").Where(e => e.Attribute("PrivateAssets")?.Value != "all")
                .Concat(project.Descendants("FrameworkReference"))
                .Concat(project.Descendants("ProjectReference"))
                .Select(e => e.Attribute("Include")!.Value),
        ];

        Repository.AssertNone(
            dependencies, "It has no dependency that ships. What needs one belongs into a package above it.");
    }

    [Fact]
    public void Samples_and_the_jepsen_harness_see_the_public_surface_only()
    {
        HashSet<string> outside =
        [
            .. Repository.Projects.Where(p => p.StartsWith("samples/", StringComparison.Ordinal)
                    || p.StartsWith("jepsen/", StringComparison.Ordinal))
                .Select(p => Path.GetFileNameWithoutExtension(p)!),
        ];
        IEnumerable<string> violations =
            from project in Repository.Projects.Where(IsPackage)
            where Path.GetFileNameWithoutExtension(project) != "Replication.Cli" // A program: it has no public API.
            from grant in XDocument.Load(Repository.FullPath(project)).Descendants("InternalsVisibleTo")
            where outside.Contains(grant.Attribute("Include")!.Value)
            select $"{project} opens its internals to {grant.Attribute("Include")!.Value}.";

        Repository.AssertNone(violations, "A sample shows what users can do. Make the member public or do without it.");
    }

    // The assemblies that the compiled package refers to, itself or through other packages of ours.
    private static IEnumerable<string> LoadedBy(string package) => Assembly.Load(package).GetReferencedAssemblies()
        .Select(reference => reference.Name!)
        .SelectMany(name => Allowed.ContainsKey(name) ? LoadedBy(name).Append(name) : [name]);

    private static bool IsPackage(string project) => project.StartsWith("src/", StringComparison.Ordinal);

    private static IEnumerable<string> Violations(string name, XDocument project, string[] allowed) =>
        from reference in project.Descendants("ProjectReference")
        let target = Path.GetFileNameWithoutExtension(reference.Attribute("Include")!.Value.Replace('\\', '/'))
        where !allowed.Contains(target)
        select $"{name} refers to {target}.";
}
