using System.Text.RegularExpressions;

namespace Replication.Architecture.Tests.Layers;

/// <summary>Folders stay small, and a namespace tells where its types are.</summary>
public sealed partial class LayoutTests
{
    private const int MaxFiles = 32;

    private static IEnumerable<IGrouping<string, string>> Folders => Repository.CSharpFiles
        .Where(file => file.StartsWith("src/", StringComparison.Ordinal))
        .GroupBy(file => file["src/".Length..file.LastIndexOf('/')]);

    [Fact]
    public void No_folder_has_many_files() => Repository.AssertNone(
        Folders.Where(folder => folder.Count() > MaxFiles).Select(folder => $"{folder.Key}: {folder.Count()}"),
        "Group them by topic.");

    // The exceptions hold types from several released namespaces.
    [Fact]
    public void A_namespace_is_a_folder_or_that_of_a_public_type_beside_it() => Repository.AssertNone(
        Folders.Where(folder => folder.Key is not ("Replication/Revisions" or "Replication.Core/Revisions"
            or "Replication.Core/Registration" or "Replication.Client/Registration")).SelectMany(Misplaced),
        "Move the file or rename its namespace. A public type keeps its namespace.");

    private static IEnumerable<string> Misplaced(IGrouping<string, string> folder)
    {
        string path = folder.Key.Replace('/', '.')
            .Replace("Replication.AspNetCore", "Replication", StringComparison.Ordinal) // Its RootNamespace.
            .Replace("Replication.Core", "Replication", StringComparison.Ordinal)
            .Replace("Replication.Client", "Replication.Grpc", StringComparison.Ordinal);
        HashSet<string> released =
            [.. folder.Where(file => PublicType().IsMatch(Repository.Read(file))).Select(SpaceOf)];

        // A subfolder may only group files, and then has no namespace of its own.
        return from file in folder
               let space = SpaceOf(file)
               where space != "" && space != path && !released.Contains(space)
               where space == "Replication" || !path.StartsWith(space + ".", StringComparison.Ordinal)
               select $"{file} is in namespace {space}, its folder says {path}.";
    }

    private static string SpaceOf(string file) => NamespaceLine().Match(Repository.Read(file)).Groups[1].Value;

    [GeneratedRegex(@"^namespace ([\w.]+);", RegexOptions.Multiline)]
    private static partial Regex NamespaceLine();

    [GeneratedRegex("^public ", RegexOptions.Multiline)]
    private static partial Regex PublicType();
}
