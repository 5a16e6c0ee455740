using System.Diagnostics;
using KvProcesses.Processes;
using Replication.Backup;
using Replication.Hosting;

namespace Replication.SystemTests.Storage;

/// <summary>Needs root, to give files to another user.</summary>
public sealed class PermissionTests
{
    private const string Service = "54321:54322";

    [Fact]
    public async Task New_data_is_private_and_commands_keep_the_owner_and_the_mode()
    {
        await using ToolProcesses tool = new();
        (Guid cluster, string address) = (Guid.NewGuid(), $"127.0.0.1:{FreePorts.Take(1)[0]}");
        string identity = $"--node-id 1 --cluster-id {cluster} --data-directory data";
        string client = $"--endpoints {address} --timeout 1min";
        await tool.RunAsync($"init {identity} --member 1={address}");
        Process node = await tool.ServeAsync($"run {identity}");
        await tool.RunAsync($"put key secret {client}");
        await ShellAsync(tool, "mkdir -m 755 open");
        Assert.DoesNotMatch("chmod", await WarningsAsync($"backup create --to {tool.PathOf("backups")} {client}"));
        Assert.Matches("chmod", await WarningsAsync($"backup create --to {tool.PathOf("open")} {client}"));
        await tool.RunAsync($"export out.jsonl {client}");
        node.Kill();
        await node.WaitForExitAsync();
        Assert.Equal("", await ShellAsync(tool, "find data backups out.jsonl -perm /o=rwx"));

        await ShellAsync(tool, $"touch users && chown -R {Service} data users && chmod 660 data/identity users");
        await tool.RunAsync($"recover-quorum {identity} --accept-data-loss {cluster}");
        await WarningsAsync($"etcd-password {tool.PathOf("users")} app", "password\n");

        Assert.Equal(Service, await ShellAsync(tool, "find data users -printf '%U:%G\n' | sort -u"));
        Assert.Equal("660\n660", await ShellAsync(tool, "stat -c %a data/identity users"));
    }

    [Theory]
    [InlineData(Service, "755", Service, true)]
    [InlineData("0:54322", "770", "0:54322", true)]
    [InlineData(Service, "777", "0:0", false)]
    [InlineData(Service, "1777", "0:0", true)]
    public async Task A_backup_stays_readable_for_those_who_write_to_its_directory(
        string owner, string mode, string expected, bool isPrivate)
    {
        await using ToolProcesses tool = new();
        await ShellAsync(tool, $"mkdir -m {mode} share && chown {owner} share && ln -s share link");
        string usual = await ShellAsync(tool, "touch usual && stat -c %a usual");

        await new DirectoryBackupStorage(tool.PathOf("link")).CreateAsync("file", new byte[1]);
        await new DirectoryBackupStorage(tool.PathOf("share/new")).CreateAsync("file", new byte[1]);

        Assert.Equal(
            $"{owner} {mode}\n{expected} {(isPrivate ? usual[..2] + "0" : usual)}",
            await ShellAsync(tool, "stat -c '%u:%g %a' share share/file"));
        Assert.Equal("", await ShellAsync(tool, "find share/new -perm /o=rwx"));
    }

    [Fact]
    public async Task A_password_file_is_replaced_as_a_whole_behind_its_link()
    {
        await using ToolProcesses tool = new();
        await ShellAsync(tool, $"echo '# old' > users && chown {Service} users && chmod 440 users && ln -s users link");
        using StreamReader before = new(tool.PathOf("users"));

        await WarningsAsync($"etcd-password {tool.PathOf("link")} app", "password\n");

        Assert.Equal("# old\n", await before.ReadToEndAsync());
        Assert.Matches("^# old\napp:", await ShellAsync(tool, "cat users"));
        Assert.Equal($"{Service} 440", await ShellAsync(tool, "test -L link && stat -c '%u:%g %a' users*"));
    }

    [Fact]
    public async Task Symbolic_links_give_the_owner_of_a_directory_nothing_outside_it()
    {
        await using ToolProcesses tool = new();
        await ShellAsync(tool, "mkdir -m 755 data other && ln -s ../other data/folder && ln -s ../other/a data/file");
        await ShellAsync(tool, $"chown -h {Service} data data/*");
        PhysicalFileSystem files = new(tool.PathOf("data"));

        Assert.Throws<StorageFailedException>(() => files.Open("file", FileOpenMode.ExistingOrNew));
        files.Open("folder/b", FileOpenMode.New).Dispose();

        Assert.Equal("other 0:0\nother/b 0:0", await ShellAsync(tool, "stat -c '%n %u:%g' other other/*"));
    }

    private static async Task<string> WarningsAsync(string arguments, string input = "")
    {
        ProcessStartInfo start = KvNodeProgram.Prepare(arguments.Split(' '), assembly: ToolProgram.Location);
        ToolResult result = await Tool.RunAsync(start.FileName, [.. start.ArgumentList], input);
        result.AssertSuccess();
        return result.Error;
    }

    private static async Task<string> ShellAsync(ToolProcesses tool, string script)
    {
        ToolResult result = await Tool.RunAsync("sh", ["-c", $"cd \"$0\" && {script}", tool.PathOf("")]);
        result.AssertSuccess();
        return result.Output.Trim();
    }
}
