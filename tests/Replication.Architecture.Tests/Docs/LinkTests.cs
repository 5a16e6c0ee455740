using System.Text.RegularExpressions;

namespace Replication.Architecture.Tests.Docs;

/// <summary>Checks the links in documents, and the references to the manual in all other files.</summary>
public sealed partial class LinkTests
{
    private const string Index = "docs/README.md";

    private static IEnumerable<string> Documents => Repository.TextFiles.Where(IsDocument);

    [Fact]
    public void Every_link_leads_to_a_file_and_its_heading() => Repository.AssertNone(
        from document in Documents
        from target in Targets(document)
        where !Resolves(document, target)
        select $"{document}: {target}",
        "Correct the link.");

    [Fact]
    public void Every_page_that_a_file_names_exists() => Repository.AssertNone(
        from file in Repository.TextFiles
        from Match page in PagePath().Matches(Repository.Read(file))
        where !Resolves("README.md", page.Value)
        select $"{file}: {page.Value}",
        "Correct the path.");

    [Fact]
    public void The_index_lists_every_page() => Repository.AssertNone(
        Documents
            .Where(page => page.Split('/') is ["docs", not ("adr" or "README.md"), ..])
            .Except(Targets(Index).Select(target => "docs/" + target)),
        $"Add the page to {Index}.");

    [Theory]
    [InlineData("#develop", true)]
    [InlineData("../README.md#limits", true)]
    [InlineData("#missing", false)]
    [InlineData("../README.md#develop", false)]
    [InlineData("missing.md", false)]
    public void Broken_links_are_detected(string target, bool valid) => Assert.Equal(valid, Resolves(Index, target));

    [Fact]
    public void Anchors_drop_punctuation_number_repeats_and_skip_code() => Assert.Equal(
        ["from-02-on", "self-healing", "self-healing-1"],
        Anchors("# From `0.2`, on\r\n```sh\n# comment\n```\n## Self-healing\n### Self-healing\n"));

    private static bool IsDocument(string path) => path.EndsWith(".md", StringComparison.Ordinal);

    private static IEnumerable<string> Targets(string document) =>
        Link().Matches(Repository.Read(document)).Select(link => link.Groups[1].Value);

    private static bool Resolves(string document, string target)
    {
        string[] parts = target.Split('#', 2);
        string path = parts[0].Length == 0 ? document : Path.Combine(Path.GetDirectoryName(document)!, parts[0]);
        return Path.Exists(Repository.FullPath(path))
            && (parts.Length == 1 || !IsDocument(path) || Anchors(Repository.Read(path)).Contains(parts[1]));
    }

    private static IEnumerable<string> Anchors(string text) => Heading().Matches(CodeBlock().Replace(text, ""))
        .Select(heading => Punctuation().Replace(heading.Groups[1].Value, "").Replace(' ', '-').ToLowerInvariant())
        .GroupBy(anchor => anchor)
        .SelectMany(equal => equal.Select((anchor, i) => i == 0 ? anchor : $"{anchor}-{i}"));

    // A target with a colon is an external URL.
    [GeneratedRegex(@"\]\(([^):\s]+)\)")]
    private static partial Regex Link();

    [GeneratedRegex(@"(?<!\w/)\bdocs/[\w/-]+\.md(#[\w-]+)?")]
    private static partial Regex PagePath();

    [GeneratedRegex("^#+ (.+)", RegexOptions.Multiline)]
    private static partial Regex Heading();

    [GeneratedRegex("^```.*?^```", RegexOptions.Multiline | RegexOptions.Singleline)]
    private static partial Regex CodeBlock();

    [GeneratedRegex(@"[^\w -]")]
    private static partial Regex Punctuation();
}
