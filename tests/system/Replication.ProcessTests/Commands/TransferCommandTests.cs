using System.Diagnostics;

namespace Replication.ProcessTests.Commands;

public sealed class TransferCommandTests : ToolTestBase
{
    [Fact]
    public Task A_spreadsheet_is_imported_exported_and_deleted_in_steps() => WithDevAsync(["--nodes=1"], async () =>
    {
        Connection = [.. Connection, "--timeout=50s"];
        (string table, string export) = (PathOf("users.csv"), PathOf("users.jsonl"));
        await File.WriteAllLinesAsync(
            table, ["Users;", "ID;Name", .. Enumerable.Range(0, 2100).Select(i => $"0{i};Zoë")],
            System.Text.Encoding.Latin1);
        await File.WriteAllTextAsync(PathOf("long"), $"id\na\n{new string('k', 5000)}");
        await Task.WhenAll(
            FailAsync(2, "Line 3: The cluster does not accept", "import", PathOf("long"), "--key=id"),
            FailAsync(9, "99999", "export", export, "--revision=99999"),
            SucceedAsync("import", table, "--key=id", "--key-prefix=u/", "--encoding=windows-1252"));
        Assert.Empty(Directory.GetFiles(PathOf(""), "users.jsonl*"));

        Assert.Equal(2100, (int)(await JsonAsync("export", export))["records"]!);
        await PipeAsync(await SucceedAsync("scan", "--json", "--limit=3"), "import", "-", "--key-prefix=copy/");
        Assert.Equal("2100\n", await SucceedAsync("delete", "--prefix=u/", "--in-steps"));
        Assert.Equal(2100, (int)(await JsonAsync("import", export, "--format", "json"))["imported"]!);

        using ReplicationClient client = Connect();
        Assert.Equal(2103, await client.KeyValueStore("kv").CountAsync());
        Assert.Equal("""{"id":"07","name":"Zoë"}""", await client.KeyValueStore("kv").GetStringAsync("u/07"));
    });

    [Fact]
    public Task A_log_is_copied_once() => WithDevAsync(["--nodes=1", "--logs=a,b"], async () =>
    {
        Connection = [.. Connection, "--timeout=50s"];
        await PipeAsync("""[{"valueBase64":"/w==","headers":{"type":"x"}},{"value":"y"}]""", "import", "-", "--log=a");
        await PipeAsync(await SucceedAsync("export", "--log=a"), "import", "-", "--log=b");
        await PipeAsync(await SucceedAsync("log", "read", "a", "--json"), "import", "-", "--log=b");

        using ReplicationClient client = Connect();
        var records = await client.ReplicatedLog("b").ReadAsync(1).ToListAsync();
        Assert.Equal((2, 255, "x"), (records.Count, records[0].Value.Span[0], records[0].Headers["type"]));
    });

    [Fact]
    public Task A_store_is_restored_beside_its_original() => WithDevAsync(["--nodes=1"], async () =>
    {
        Connection = [.. Connection, "--timeout=50s"];
        await PipeAsync("a,good", "import", "-", "--no-header", "--key=column1", "--value=column2");
        using ReplicationClient client = Connect();
        long damage = (await client.KeyValueStore("kv").PutAsync("a", "bad")).EnsureCommitted().Revision;
        await client.BackupAsync(new Backup.DirectoryBackupStorage(PathOf("backups")));

        string output = await SucceedAsync(
            "backup", "restore-store", PathOf("backups"), "kv", "--as=old", $"--revision={damage - 1}");

        Assert.Contains($"'kv' was restored to revision {damage - 1} of 20", output, StringComparison.Ordinal);
        Assert.Equal("good", await client.KeyValueStore("old").GetStringAsync("a"));
    });

    [Fact]
    public Task A_delete_is_undone_with_its_expiry() => WithDevAsync(["--nodes=1"], async () =>
    {
        Connection = [.. Connection, "--timeout=50s"];
        await SucceedAsync("put", "a", "good", "--ttl=1h");
        long mistake = (long)(await JsonAsync("delete", "a"))["revision"]!;
        await FailAsync(2, "17..20", "undo", "--revisions=3..2");

        string[] plan = Lines(await SucceedAsync("undo", $"--revisions={mistake}", "--dry-run"));
        Assert.StartsWith("Would undo 1 changes", plan[0], StringComparison.Ordinal);
        Assert.Equal($"put\t{mistake}\ta\tdeleted", plan[1]);
        Assert.Equal(1, (int)(await JsonAsync("undo", $"--revisions=1..{mistake}"))["undone"]!);

        using ReplicationClient client = Connect();
        Assert.InRange((await client.KeyValueStore("kv").GetExpiryAsync("a")).Lease!.Value.Ttl.TotalMinutes, 50, 60);
    });

    private async Task PipeAsync(string input, params string[] arguments)
    {
        Process process = Start(arguments);
        await process.StandardInput.WriteAsync(input);
        process.StandardInput.Close();
        Assert.True(await ExitCodeAsync(process) == 0, await process.StandardError.ReadToEndAsync());
    }
}
