using System.Text.RegularExpressions;

namespace Replication.Architecture.Tests.Layers;

/// <summary>Who may use whom between the folders of the package Replication, and that folders are namespaces.</summary>
public sealed partial class FolderLayerTests
{
    private static readonly string[] Leaves =
    [
        "Replication.Primitives", "Replication.Errors", "Replication.Codecs", "Replication.Diagnostics",
        "Replication.Encryption",
    ];

    private static readonly string[] Seams =
        [.. Leaves, "Replication.Sessions", "Replication.StateMachines", "Replication.Storage",
            "Replication.Transport"];

    private static readonly string[] Groups = [.. Seams, "Replication.Groups"];

    // The folder below Kv, Log and Geo. Its types are in the namespaces of Kv.
    private static readonly string[] Revisions =
        [.. SourceFolders.Of("Replication").Where(type => type.Value == "Revisions").Select(type => type.Key)];

    /// <summary>For each folder the namespaces or types it may use besides itself and Replication.Raft.</summary>
    private static readonly Dictionary<string, string[]> Allowed = new(StringComparer.Ordinal)
    {
        // Serialization holds adapters for users only. LogEntry.Header is documented to throw their exception.
        ["Replication.Primitives"] =
            ["Replication.Codecs", "Replication.Serialization.MessagePackSerializationException"],
        ["Replication.Errors"] = ["Replication.Primitives"],
        ["Replication.Codecs"] = [],
        ["Replication.Values"] = [],
        ["Replication.Encryption"] = ["Replication.Errors", "Replication.Storage.Files"],
        ["Replication.Parsing"] = ["Replication.Storage.Identity"],
        ["Replication.Serialization"] = ["Replication.Codecs"],
        ["Replication.Diagnostics"] = ["Replication.Primitives"],
        ["Replication.Sessions"] = Leaves,
        ["Replication.StateMachines"] = [.. Leaves, "Replication.Sessions"],

        // QuorumRecovery, whose namespace is released, lists the placed groups that it would lose.
        ["Replication.Storage"] =
            [.. Leaves, "Replication.Sessions", "Replication.StateMachines", "Replication.Catalog.StoredCatalog"],
        ["Replication.Transport"] = [.. Leaves, "Replication.Sessions", "Replication.Storage.Identity"],
        ["Replication.Groups"] = Seams,
        ["Replication.Placement"] = Groups,
        ["Replication.Catalog"] = [.. Groups, "Replication.Placement"],
        ["Replication.Recovery"] = [.. Groups, "Replication.Placement", "Replication.Catalog"],
        ["Replication.Backup"] =
        [
            .. Groups, "Replication.Kv", "Replication.Log", "Replication.Geo", "Replication.Catalog",
            "Replication.Parsing", "Replication.Access.AccessDeniedException", "Replication.Placement.Planning",
        ],
        ["Replication.Salvage"] =
        [
            .. Groups, "Replication.Kv", "Replication.Log", "Replication.Geo", "Replication.Catalog",
            "Replication.Backup", "Replication.Placement",
        ],
        ["Replication.Kv"] =
        [
            .. Groups, "Replication.IKeyValueReader", "Replication.IKeyValueHistory", "Replication.IKeyValueStore",
            "Replication.WriteFailedException", "Replication.Geo",
        ],
        ["Replication.Geo"] = [.. Groups, .. Revisions],
        ["Replication.Invoking"] =
        [
            .. Seams, "Replication.Kv", "Replication.Log", "Replication.IKeyValueStore", "Replication.IReplicatedLog",
            "Replication.DelegatingKeyValueStore",
        ],
        ["Replication.Partitioning"] = ["Replication"],
        ["Replication.JsonCollections"] = ["Replication"],
        ["Replication.Transfer"] = ["Replication"],
        ["Replication.Access"] = Leaves,
        ["Replication.Coordination"] = ["Replication"],
        ["Replication.Log"] =
        [
            .. Groups, "Replication.IReplicatedLog", "Replication.Kv.ReadConsistency", "Replication.Kv.ReadLevel",
            "Replication.Backoff", "Replication.RetrySchedule",
            "Replication.Geo", "Replication.Kv.WriteDurability", "Replication.Kv.StorePosition",
            "Replication.Kv.StoreError", "Replication.Kv.KeyValueStoreException", "Replication.Kv.History.HistoryIds",
            "Replication.Kv.Shell.RequestMeter", "Replication.Kv.Shell.RequestTags", "Replication.WriteFailedException",
        ],
        ["Replication.Hosting"] =
        [
            .. Groups, "Replication.Kv", "Replication.Log", "Replication.IKeyValueReader", "Replication.IKeyValueStore",
            "Replication.IReplicatedLog", "Replication.Geo", "Replication.Backup",
            "Replication.Placement", "Replication.Invoking",
            "Replication.Partitioning", "Replication.IKeyValueHistory", "Replication.RetrySchedule",
            "Replication.WriteFailedException",
            "Replication.Catalog", "Replication.Access.AccessDeniedException", "Replication.Recovery",
        ],

        // The root namespace holds the entry points for applications, and may use every folder.
        ["Replication"] = [],
    };

    [Fact]
    public void Folders_use_folders_below_them_only()
    {
        using CompiledUses uses = new(typeof(Replication.Errors.ReplicationException).Assembly.Location);
        UsedMember[] all = [.. uses.All().Where(u => InPackage(u.UserNamespace))];

        Assert.True(all.Length > 100, $"Only {all.Length} uses were found in the package: the rule looks at nothing.");
        Repository.AssertNone(
            all.Select(Violation).OfType<string>().Distinct(StringComparer.Ordinal),
            "Arrows go down only: Hosting → Kv, Log → Groups → Storage, Transport, StateMachines → Sessions → leaves. "
            + "Move the type down, or hand the lower folder an interface. A new folder gets its line in the table "
                + "here.");
    }

    [Theory]
    [InlineData("Replication.Storage.Wal", "Replication.Groups.GroupStatus", false)]
    [InlineData("Replication.Groups", "Replication.Kv.KeyValueStore", false)]
    [InlineData("Replication.Geo", "Replication.Kv.KeyValueStore", false)]
    [InlineData("Replication.Geo", "Replication.Kv.StorePosition", true)]
    [InlineData("Replication.Log", "Replication.Kv.KeyValueStore", false)]
    [InlineData("Replication.Log", "Replication.Kv.ReadConsistency", true)]
    [InlineData("Replication.Transport", "Replication.Storage.Wal.WalBatch", false)]
    [InlineData("Replication.Kv", "Replication.Hosting.ReplicaHost", false)]
    [InlineData("Replication.Hosting", "Replication.Kv.KeyValueStore", true)]
    [InlineData("Replication.NewFolder", "Replication.Errors.ReplicationException", false)]
    public void The_rule_knows_up_from_down(string from, string to, bool isAllowed)
    {
        UsedMember use = new(from, from + ".Some", "Call", to[..to.LastIndexOf('.')], to, "");

        Assert.Equal(isAllowed, Violation(use) is null);
    }

    [Fact]
    public void Only_Hosting_knows_dependency_injection()
    {
        using CompiledUses uses = new(typeof(Replication.Errors.ReplicationException).Assembly.Location);

        Repository.AssertNone(
            uses.All()
                .Where(u => u.UserNamespace != "Replication.Hosting"
                    && (u.TargetNamespace.StartsWith(
                        "Microsoft.Extensions.DependencyInjection", StringComparison.Ordinal)
                        || u.TargetNamespace.StartsWith("Microsoft.Extensions.Hosting", StringComparison.Ordinal)
                        || u.TargetNamespace.StartsWith("Microsoft.Extensions.Options", StringComparison.Ordinal)))
                .Select(u => u.ToString()).Distinct(StringComparer.Ordinal),
            "Take what is needed as a constructor argument; registration belongs into src/Replication/Hosting.");
    }

    [Fact]
    public void Namespaces_are_folders()
    {
        IEnumerable<string> violations =
            from file in Repository.CSharpFiles
            where file.StartsWith("src/", StringComparison.Ordinal)
            let match = NamespaceLine().Match(Repository.Read(file))
            where match.Success
            let expected = Path.GetDirectoryName(file)!.Replace('\\', '/')["src/".Length..].Replace('/', '.')
                .Replace("Replication.AspNetCore", "Replication", StringComparison.Ordinal) // Its RootNamespace.
                .Replace("Replication.Client", "Replication.Grpc", StringComparison.Ordinal)
            where expected is not ("Replication.Revisions" or "Replication.Grpc.Registration") // Moved types.
            where match.Groups[1].Value != expected
            select $"{file} is in namespace {match.Groups[1].Value}, its folder says {expected}.";

        Repository.AssertNone(violations, "Move the file or rename its namespace.");
    }

    private static bool InPackage(string space) =>
        space == "Replication" || space.StartsWith("Replication.", StringComparison.Ordinal);

    private static string? Violation(UsedMember use)
    {
        if (!InPackage(use.TargetNamespace) || Within(use.TargetNamespace, "Replication.Raft"))
        {
            return null;
        }

        string folder = TopFolder(use.UserNamespace);
        if (!Allowed.TryGetValue(folder, out string[]? allowed))
        {
            return $"{use.User}: the folder {folder} has no line in the table of this test.";
        }

        bool isFine = Within(use.Target, folder) || allowed.Any(a => Within(use.Target, a));
        return isFine ? null : use.ToString();
    }

    private static string TopFolder(string space)
    {
        string[] parts = space.Split('.');
        return parts.Length < 2 ? space : parts[0] + "." + parts[1];
    }

    private static bool Within(string name, string prefix) =>
        name == prefix || name.StartsWith(prefix + ".", StringComparison.Ordinal);

    [GeneratedRegex(@"^namespace ([\w.]+);", RegexOptions.Multiline)]
    private static partial Regex NamespaceLine();
}
