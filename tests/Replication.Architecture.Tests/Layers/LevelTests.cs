using System.Text.RegularExpressions;

namespace Replication.Architecture.Tests.Layers;

/// <summary>An old format is something that a group replays, never something that it serves in.</summary>
public sealed partial class LevelTests
{
    private const string Package = "src/Replication/";
    private const string Table = Package + "Cluster/Levels/FormatLevels.cs";

    /// <summary>The code that applies, decodes, restores or salvages old entries and states.</summary>
    private static readonly string[] Replaying =
    [
        "Cluster/Levels/FormatLevels.cs", "Backup/Restoring/", "Salvage/", "Storage/Migration/", "Geo/State/",
        "Kv/Machine/", "Kv/Transactions/Transaction", "Kv/EtcdMode/EtcdWriteRunner.cs", "Kv/History/HistoryWriter.cs",
        "Kv/Importing/ImportMachine.cs", "Kv/Leases/LeaseTable.cs", "Kv/Links/StoreLinkMachine.cs", "Log/Machine/",
        "Log/Links/LogLinkMachine.cs", "Log/Links/LogUpkeep.cs", "Runtime/Groups/GroupKindEvidence.cs",
        "Cluster/Placement/PlacementCodec.cs", "Cluster/Placement/PlacementFields.cs",
    ];

    [Fact]
    public void Only_replaying_code_names_a_feature_format_or_level_below_those_of_the_previous_release()
    {
        string rows = TextOf(Table).Split("Replayed")[0];
        HashSet<string> live =
            ["ClusterLevel.None", "GroupFormat.First", .. Names().Matches(rows).Select(name => name.Value)];
        Assert.DoesNotContain("Feature.Deadlines", live);

        Repository.AssertNone(
            from use in Uses()
            where !live.Contains(use.Name)
                && !Replaying.Any(path => use.File.StartsWith(Package + path, StringComparison.Ordinal))
            select $"{use.File}: {use.Name}",
            "Every group that serves has it, so delete the check.");
    }

    [Fact]
    public void Something_asks_for_every_feature() => Repository.AssertNone(
        Uses().Where(use => use.File == Table && use.Name.StartsWith("Feature.", StringComparison.Ordinal))
            .ExceptBy(Uses().Where(use => use.File != Table).Select(use => use.Name), use => use.Name)
            .Select(use => use.Name),
        "Delete the name.");

    private static IEnumerable<(string File, string Name)> Uses() =>
        from file in Repository.CSharpFiles
        where file.StartsWith("src/", StringComparison.Ordinal)
        from Match name in Names().Matches(TextOf(file))
        select (file, name.Value);

    private static string TextOf(string file) => File.ReadAllText(Path.Combine(Repository.Root, file));

    [GeneratedRegex(@"\b(Feature|GroupFormat|ClusterLevel)\.[A-Z]\w+")]
    private static partial Regex Names();
}
