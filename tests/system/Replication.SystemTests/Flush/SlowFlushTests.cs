using KvProcesses.Processes;

namespace Replication.SystemTests.Flush;

/// <summary>The slow disk of the benchmarks: figures measured with it count only if it flushes and waits.</summary>
public sealed class SlowFlushTests
{
    // A pipe can't be flushed: who says so has tried it.
    private const string Flushes = """
        import errno, os, sys, time
        def flush(call, file):
            began, result = time.monotonic(), "ok"
            try:
                call(file)
            except OSError as error:
                result = errno.errorcode[error.errno]
            print(result, "held" if time.monotonic() - began >= 0.1 else "early", flush=True)
        if sys.argv[2] == "child" and os.fork():
            sys.exit(os.wait()[1])
        for call in os.fsync, os.fdatasync:
            for file in os.open(sys.argv[1], os.O_CREAT | os.O_RDWR), os.pipe()[1], 999:
                flush(call, file)
        """;

    [Theory]
    [InlineData("itself")]
    [InlineData("child")]
    public async Task Each_flush_is_made_and_is_not_answered_before_its_time(string caller)
    {
        using TemporaryDirectory directory = new("replication-slow-flush");
        string source = Path.Combine(Tool.RepositoryRoot, "benchmarks", "Replication.Load", "slow-flush.c");
        string program = Path.Combine(directory.Path, "slow-flush");
        (await Tool.RunAsync("cc", ["-O2", "-pthread", "-o", program, source])).AssertSuccess();

        // The output ends only when the supervisor has gone too.
        ToolResult result = await Tool.RunAsync(
            program, ["100000", Tool.Python, "-c", Flushes, Path.Combine(directory.Path, "file"), caller]);

        result.AssertSuccess();
        Assert.Equal(["ok held", "EINVAL held", "EBADF held", "ok held", "EINVAL held", "EBADF held"], result.Lines);
    }
}
