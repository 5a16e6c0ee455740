using Harness.Drivers;

namespace Replication.ProcessTests.Harness;

public sealed class DockerEngineTests
{
    [Theory]
    [InlineData("1.12", "1.41", "1.41")]
    [InlineData("1.24", "1.50", "1.44")]
    [InlineData("1.47", "1.55", "1.47")]
    public void The_API_version_is_one_that_the_engine_supports(string oldest, string newest, string expected) =>
        Assert.Equal(new Version(expected), DockerEngine.ChooseVersion(new(oldest), new(newest)));
}
