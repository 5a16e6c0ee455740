using System.Text.RegularExpressions;

namespace Replication.Architecture.Tests.Layers;

/// <summary>Folders stay small, and an internal namespace tells where its types are.</summary>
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

    // ManualSurfaceTests checks the public namespaces. The excepted folders hold types of several topics.
    [Fact]
    public void An_internal_namespace_follows_its_folder() => Repository.AssertNone(
        Folders.Where(folder => folder.Key is not ("Replication/Revisions" or "Replication.Core/Revisions"
            or "Replication.Core/Registration" or "Replication.Client/Registration")).SelectMany(Misplaced),
        "Move the file or rename its namespace.");

    private static IEnumerable<string> Misplaced(IGrouping<string, string> folder)
    {
        string path = folder.Key.Replace('/', '.')
            .Replace("Replication.AspNetCore", "Replication", StringComparison.Ordinal) // Its RootNamespace.
            .Replace("Replication.Core", "Replication", StringComparison.Ordinal)
            .Replace("Replication.Client", "Replication.Grpc", StringComparison.Ordinal);
        ILookup<bool, string> byPublic = folder.ToLookup(file => PublicType().IsMatch(Repository.Read(file)));
        bool hasApplicationTypes = byPublic[true].Any(file => SpaceOf(file) == "Replication");

        // A subfolder may only group files, and then has no namespace of its own. The root namespace is for
        // application types and the helpers beside them.
        return from file in byPublic[false]
               let space = SpaceOf(file)
               where space != "" && space != path
               where space == "Replication"
                   ? !hasApplicationTypes
                   : !path.StartsWith(space + ".", StringComparison.Ordinal)
               select $"{file} is in namespace {space}, its folder says {path}.";
    }

    private static string SpaceOf(string file) => NamespaceLine().Match(Repository.Read(file)).Groups[1].Value;

    [GeneratedRegex(@"^namespace ([\w.]+);", RegexOptions.Multiline)]
    private static partial Regex NamespaceLine();

    [GeneratedRegex("^public ", RegexOptions.Multiline)]
    private static partial Regex PublicType();
}
