namespace Replication.ProcessTests.Commands;

public sealed class MergeCommandTests : ToolTestBase
{
    [Fact]
    public Task An_active_active_link_lists_its_conflicts() => WithDevAsync(["--nodes", "1"], async () =>
    {
        string source = Connection[1];
        using ReplicationClient east = Connect();
        await WithDevAsync(["--nodes", "1"], async () =>
        {
            using ReplicationClient west = Connect();
            await SucceedAsync("link", "create", "m", "--source", source, "--merge", "=register", "--merge", "n=set");
            await west.Links("kv").PauseAsync("m");
            await west.KeyValueStore("kv").PutAsync("k", "older");
            await east.KeyValueStore("kv").PutAsync("k", "newer");
            await west.Links("kv").ResumeAsync("m");
            await Wait.UntilAsync(async () => await west.Links("kv").ReadConflictsAsync().AnyAsync());

            Assert.Matches("^1\tk\twon\t.*newer\n1\tk\tlost\t.*older", await SucceedAsync("link", "conflicts"));
        });
    });
}
