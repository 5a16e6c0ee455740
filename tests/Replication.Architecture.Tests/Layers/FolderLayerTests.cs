namespace Replication.Architecture.Tests.Layers;

/// <summary>Dependencies between the folders of Replication.Core and Replication point down.</summary>
/// <remarks>A folder has the same layer in both packages, so the order also holds from one to the other.</remarks>
public sealed class FolderLayerTests
{
    /// <summary>The layers, lowest first. Folders of one layer do not use each other, unless a plus joins them. A file
    /// belongs to the longest folder that holds it.</summary>
    private static readonly string[] Layers =
    [
        "Codecs Values",
        "Primitives",
        "Errors Diagnostics Cluster/Levels",
        "Access Sessions",
        "StateMachines",
        "Encryption+Storage",
        "Parsing Transport",
        "Settings",
        "Groups",
        "Revisions Indexing Cluster/Levels/Gates",
        "Api Geo Cluster/Placement+Cluster/Nodes Cluster/Purging",
        "Kv Log Cluster/Record Cluster/Standby",
        "Invoking Backup Cluster/Recovery",
        "Patterns Salvage",
        "Runtime",
        "Cluster/Record/Shell+Cluster/Placement/Shell+Cluster/Nodes/Shell",
        "Invoking/Routing",
        "Backup/Shell",
        "Cluster/Recovery/Shell Cluster/Standby/Shell",
        "Cluster/Purging/Shell",
        "Hosting Registration",
    ];

    /// <summary>The files that lower folders may use.</summary>
    private static readonly (string File, string[] Users)[] Exceptions =
    [
        // A paged scan marks its hold, so that the store can tell it from others.
        ("Kv/History/ScanHolds.cs", ["Api/HistoryHold.cs"]),

        // QuorumRecovery, which is released, lists the placed groups that it would lose.
        ("Cluster/Record/StoredCatalog.cs", ["Storage/Inspection/"]),
    ];

    private static readonly (string From, string To, UsedMember Use)[] Uses =
        [.. SourceFolders.UsesIn(SourceFolders.CoreAndEngine)];

    [Fact]
    public void Folders_use_folders_below_them_only()
    {
        Assert.True(Uses.Length > 100, $"Only {Uses.Length} uses were found in the package.");
        Repository.AssertNone(
            Uses.DistinctBy(each => (each.From, each.To)).Where(each => !MayUse(each.From, each.To))
                .Select(each => $"{each.From}: {each.Use}"),
            "Move the type down, or pass the lower folder an interface. A new folder needs a layer in this test.");
    }

    [Theory]
    [InlineData("Storage/Wal/A.cs", "Groups/B.cs", false)]
    [InlineData("Groups/A.cs", "Kv/B.cs", false)]
    [InlineData("Geo/A.cs", "Kv/B.cs", false)]
    [InlineData("Geo/A.cs", "Revisions/B.cs", true)]
    [InlineData("Revisions/A.cs", "Geo/B.cs", false)]
    [InlineData("Log/A.cs", "Kv/B.cs", false)]
    [InlineData("Log/A.cs", "Api/Stores/B.cs", true)]
    [InlineData("Cluster/Nodes/A.cs", "Cluster/Placement/B.cs", true)]
    [InlineData("Cluster/Nodes/A.cs", "Cluster/Nodes/Shell/B.cs", false)]
    [InlineData("Cluster/Nodes/Shell/A.cs", "Hosting/B.cs", false)]
    [InlineData("Hosting/A.cs", "Kv/B.cs", true)]
    [InlineData("NewFolder/A.cs", "Errors/B.cs", false)]
    public void The_rule_knows_up_from_down(string from, string to, bool isAllowed) =>
        Assert.Equal(isAllowed, MayUse(from, to));

    [Theory]
    [InlineData("Transport/", "Storage/ Encryption/", "Storage/Identity/")]
    [InlineData("Encryption/", "Storage/", "Storage/Files/")]
    [InlineData("Kv/ Log/", "Cluster/", "Cluster/Levels/")]
    [InlineData("Invoking/", "Groups/ Geo/ Cluster/", "Invoking/Routing/")]
    public void Some_lower_folders_are_closed_too(string users, string closed, string except) => Repository.AssertNone(
        Uses.Where(each => IsIn(each.From, users.Split(' ')) && IsIn(each.To, closed.Split(' '))
            && !IsIn(each.To, except) && !IsIn(each.From, except)).Select(each => each.Use.ToString()).Distinct(),
        "Convert in a folder above both.");

    // Replicas apply an entry at different times, and so under different levels.
    [Fact]
    public void Only_the_control_plane_knows_the_level_of_the_cluster() => Repository.AssertNone(
        Uses.Where(each => each.To is "Cluster/Levels/ClusterLevel.cs" or "Cluster/Levels/Gates/NodeLevel.cs"
            && IsIn(each.From, "Kv/", "Log/", "Geo/", "Groups/", "Revisions/", "Sessions/", "StateMachines/")
            && each.From is not ("Kv/Duties/RevisionGate.cs" or "Log/Links/LogDuties.cs"))
            .Select(each => each.Use.ToString()).Distinct(),
        "Ask the group's own head for the feature.");

    // A recovery has replaced the members outside Raft, and gives the votes back within the replica's turn.
    [Fact]
    public void Only_the_driver_and_a_recovery_propose_members() => Assert.Equal(
        ["Cluster/Nodes/MembershipDriver.cs", "Groups/Recovering/ReplicaRecovery.cs"],
        Uses.Where(each => each is { To: "Groups/Proposals/MembershipRequest.cs", Use.TargetMember: "ToPayload" })
            .Select(each => each.From).Distinct().Order(StringComparer.Ordinal));

    [Fact]
    public void Only_Hosting_and_Registration_know_dependency_injection()
    {
        string[] spaces =
        [
            "Microsoft.Extensions.DependencyInjection", "Microsoft.Extensions.Hosting", "Microsoft.Extensions.Options",
        ];
        Dictionary<string, string> files = SourceFolders.Of(SourceFolders.CoreAndEngine);

        Repository.AssertNone(
            CompiledUses.In(SourceFolders.CoreAndEngine)
                .Where(use => IsIn(use.TargetNamespace, spaces)
                    && !IsIn(files.GetValueOrDefault(use.User.Split('`')[0], ""), "Hosting/", "Registration/"))
                .Select(use => use.ToString()).Distinct(StringComparer.Ordinal),
            "Take what is needed as a constructor argument, and register it in one of those two folders.");
    }

    private static bool IsIn(string file, params string[] paths) =>
        paths.Any(path => file.StartsWith(path, StringComparison.Ordinal));

    private static bool MayUse(string from, string to) =>
        (UnitOf(from), UnitOf(to)) is ({ Name: not null } user, { Name: not null } target)
        && (user == target || target.Layer < user.Layer
            || Exceptions.Any(each => each.File == to && IsIn(from, each.Users)));

    private static (string? Name, int Layer) UnitOf(string file) =>
        (from layer in Layers.Index()
         from unit in layer.Item.Split(' ')
         from folder in unit.Split('+')
         where IsIn(file, folder + "/")
         orderby folder.Length descending
         select ((string?)unit, layer.Index)).FirstOrDefault();
}
