using System.Diagnostics;
using KvProcesses.Processes;
using Replication.Cli;

namespace Replication.ProcessTests.Commands;

public sealed class InputAdviceTests
{
    [Theory]
    [InlineData("WriteTimeout is 0.", "--write-timeout (WriteTimeout) is 0.")]
    [InlineData("Set Access.PolicyFile.", "Set --policy (Access.PolicyFile).")]
    [InlineData("Set PolicyFile (--policy).", null)]
    [InlineData("Add 'a WriteTimeout' to /data/NodeId or NodeId.txt.", null)]
    public void Errors_name_flags_and_leave_the_text_of_users(string message, string? expected) =>
        Assert.Equal(expected ?? message, Tool.Explain(new ArgumentException(message)).Message);

    [Theory]
    [InlineData("stauts", "did you mean status?")]
    [InlineData("get a --endpoint=b", "did you mean --endpoints?")]
    [InlineData("put a b --ttl 10:00", "write 10h0min or 10min0s")]
    [InlineData("put a -", "use --file -")]
    public async Task A_likely_mistake_gets_advice(string arguments, params string[] advice)
    {
        string error = await ErrorOfAsync(arguments);
        Assert.All(advice, text => Assert.Contains(text, error));
    }

    [Fact]
    public async Task An_argument_that_is_not_Unicode_is_refused()
    {
        Assert.Throws<NodeException>(() => ArgumentEncoding.Check(["\ud800"]));
        if (OperatingSystem.IsLinux())
        {
            Assert.Contains("is not valid UTF-8", await PutAsync(@"caf\351"));
            Assert.Contains("Cannot reach", await PutAsync(@"\357\277\275"));
        }

        static Task<string> PutAsync(string bytes) =>
            ErrorOfAsync("put a", "sh", "-c", $"exec \"$@\" \"$(printf '{bytes}')\"", "sh");
    }

    private static async Task<string> ErrorOfAsync(string arguments, params string[] wrapper)
    {
        string line = $"{arguments} --timeout 10ms --endpoints 127.0.0.1:{FreePorts.Take(1)[0]}";
        using Process tool =
            Process.Start(KvNodeProgram.Prepare(line.Split(' '), wrapper, ToolProgram.Location))!;
        return await tool.StandardError.ReadToEndAsync().WaitAsync(TimeSpan.FromMinutes(2));
    }
}
