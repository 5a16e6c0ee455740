using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text.RegularExpressions;
using Replication.Raft.Primitives;

namespace Replication.Architecture.Tests.Surface;

/// <summary>The public API is what the manual needs, in few namespaces.</summary>
public sealed partial class ManualSurfaceTests
{
    // The tool and the template have no API, and the Aspire package follows Aspire's conventions.
    private static readonly Assembly[] Packages =
    [
        .. Repository.Projects.Where(project => project.StartsWith("src/", StringComparison.Ordinal))
            .Select(project => Path.GetFileNameWithoutExtension(project))
            .Except(["Replication.Cli", "Replication.Templates", "Replication.Aspire.Hosting"]).Select(Assembly.Load),
    ];

    private static readonly HashSet<Type> PublicTypes =
        [.. Packages.SelectMany(package => package.GetExportedTypes()).Select(Outermost)];

    private static readonly ILookup<Type, Type> Needs = Packages.SelectMany(PublicSignatures.TypesInSignatures)
        .ToLookup(use => Outermost(use.Owner), use => Outermost(use.Type));

    [Fact]
    public void A_public_type_is_shown_in_the_manual_or_needed_by_one_that_is()
    {
        HashSet<string> words = [.. Repository.TextFiles.SelectMany(CodeOfManual)
            .SelectMany(code => Word().Matches(code).Select(word => word.Value))];

        Repository.AssertNone(
            PublicTypes.Except(WithNeeded(PublicTypes.Where(type => NamesOf(type).Any(words.Contains))))
                .Select(type => type.FullName!),
            "Make the type internal, or show users what it is for in docs/ or in the README of its package.");
    }

    [Fact]
    public void There_is_one_namespace_for_each_topic() => Assert.Equal(
        [
            "Replication", "Replication.Access", "Replication.Backup", "Replication.Backup.S3",
            "Replication.Etcd", "Replication.Faster", "Replication.Federation", "Replication.Federation.PostgreSql",
            "Replication.Federation.Redis", "Replication.Federation.Sqlite", "Replication.Geo", "Replication.Grpc",
            "Replication.Hosting", "Replication.Raft", "Replication.Raft.Primitives", "Replication.StateMachines",
            "Replication.Testing.Checkers", "Replication.Testing.Conformance", "Replication.Testing.Simulation",
        ],
        PublicTypes.Select(type => type.Namespace).Distinct().Order(StringComparer.Ordinal));

    // A node id belongs to the Raft package. Applications read it from results without naming its type.
    [Fact]
    public void Application_types_are_in_the_root_namespace()
    {
        Type[] entries =
        [
            typeof(IKeyValueStore), typeof(IReplicatedLog), typeof(JsonCollection<>), typeof(JsonIndex<>),
            typeof(Inbox), typeof(CoordinationExtensions), typeof(TransferExtensions), typeof(StoreSession),
            typeof(KeyValueExtensions), typeof(KeyValueStoreException), typeof(WriteFailedException),
            typeof(QuorumUnavailableException), typeof(ReplicationClientOptions),
        ];

        Assert.Equal([typeof(NodeId)], WithNeeded(entries).Where(type => type.Namespace != "Replication"));
        Assert.Equal("Replication", typeof(ReplicationClient).Namespace);
    }

    [Theory]
    [InlineData("docs/develop/logs.md", true)]
    [InlineData("src/Replication.Client/README.md", true)]
    [InlineData("samples/WebService/Program.cs", true)]
    [InlineData("docs/contribute/architecture.md", false)]
    [InlineData("CHANGELOG.md", false)]
    public void The_manual_is_what_users_read(string file, bool isManual) =>
        Assert.Equal(isManual, CodeOfManual(file).Any());

    private static IEnumerable<string> CodeOfManual(string file) =>
        ManualPage().IsMatch(file) ? MarkdownCode().Matches(Repository.Read(file)).Select(code => code.Value)
        : SampleFile().IsMatch(file) ? [Repository.Read(file)]
        : [];

    // Callers name an extension method, and not its class.
    private static IEnumerable<string> NamesOf(Type type) => type.GetMethods()
        .Where(method => method.IsDefined(typeof(ExtensionAttribute))).Select(method => method.Name)
        .Append(type.Name.Split('`')[0]);

    private static HashSet<Type> WithNeeded(IEnumerable<Type> types)
    {
        HashSet<Type> found = [];
        Queue<Type> next = new(types);
        while (next.TryDequeue(out Type? type))
        {
            if (PublicTypes.Contains(type) && found.Add(type))
            {
                Needs[type].ToList().ForEach(next.Enqueue);
            }
        }

        return found;
    }

    private static Type Outermost(Type type) => type switch
    {
        { DeclaringType: { } outer } => Outermost(outer),
        { IsGenericType: true } => type.GetGenericTypeDefinition(),
        _ => type,
    };

    [GeneratedRegex(@"^(docs/(?!contribute/|adr/).*\.md|((src|samples)/.*/)?README\.md)$")]
    private static partial Regex ManualPage();

    [GeneratedRegex(@"^(samples|src/Replication\.Templates)/.*\.cs(\.txt)?$")]
    private static partial Regex SampleFile();

    [GeneratedRegex(@"```.*?```|`[^`\n]+`", RegexOptions.Singleline)]
    private static partial Regex MarkdownCode();

    [GeneratedRegex(@"\w+")]
    private static partial Regex Word();
}
