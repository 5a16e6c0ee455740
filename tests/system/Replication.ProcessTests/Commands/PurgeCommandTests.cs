namespace Replication.ProcessTests.Commands;

public sealed class PurgeCommandTests : ToolTestBase
{
    [Fact]
    public Task The_exit_code_says_whether_all_is_gone() => WithDevAsync(["--nodes=1"], async () =>
    {
        Connection = [.. Connection, "--timeout=50s"];
        await SucceedAsync("put", "a", "secret");
        await SucceedAsync("delete", "a");
        Assert.Equal("purged", (string?)(await JsonAsync("purge", "kv", "--stall-timeout=50s"))["outcome"]);
        Assert.EndsWith("'vk'. See 'replication store list'.", (await RunAsync("purge", "vk")).Error.TrimEnd());

        await SucceedAsync("backup", "create", "--to", PathOf("backups"));
        await FailAsync(2, "chain of backups", "purge", "kv");
        Assert.Contains("Nothing was changed", await SucceedAsync("purge", "kv", "--dry-run"));
        var purged = await RunAsync("purge", "kv", "--yes", "--stall-timeout=50s");
        Assert.Equal(16, purged.ExitCode);
        Assert.Contains("Earlier backups", purged.Output);
    });
}
