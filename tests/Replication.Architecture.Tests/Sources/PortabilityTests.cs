namespace Replication.Architecture.Tests.Sources;

/// <summary>Finds on Linux what would break a checkout on Windows or macOS.</summary>
public sealed class PortabilityTests
{
    [Fact]
    public void Every_checkout_has_unix_line_endings() =>
        Assert.Contains("* text=auto eol=lf", File.ReadLines(Repository.FullPath(".gitattributes")));

    [Fact]
    public void No_paths_differ_only_in_case() => Repository.AssertNone(
        Repository.TextFiles.GroupBy(path => path, StringComparer.OrdinalIgnoreCase).SelectMany(same => same.Skip(1)),
        "Rename these files. Windows and macOS ignore case.");

    [Fact]
    public void The_workflow_runs_the_first_two_commands_of_the_readme()
    {
        string workflow = Repository.Read(".github/workflows/ci.yml");
        string[] commands =
        [
            .. Repository.Read("README.md").Split('\n')
                .Where(line => line.StartsWith("dotnet ", StringComparison.Ordinal))
                .Select(line => line.Split('#')[0].Trim()),
        ];

        Assert.All(commands[..2], command => Assert.Contains($"run: {command}\n", workflow, StringComparison.Ordinal));
    }
}
