namespace Replication.SystemTests.Serialization;

/// <summary>Checks the golden MessagePack bytes against Debian's python3-msgpack.</summary>
public sealed class MessagePackCrossCheckTests
{
    [Fact]
    public async Task The_golden_file_is_what_the_installed_package_generates()
    {
        string script = Path.Combine(
            Tool.RepositoryRoot, "tests", "Replication.Tests", "Serialization", "generate-golden.py");

        ToolResult result = await Tool.RunAsync(Tool.Python, [script, "--check"]);

        result.AssertSuccess();
        Assert.StartsWith("same ", result.Output, StringComparison.Ordinal);
    }
}
