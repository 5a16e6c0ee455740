using Replication.Backup;
using Replication.Hosting;
using Replication.Storage.Files;

namespace Replication.Tests.Storage.Files;

/// <summary>The errors of Windows and macOS, and other programs that open a node's files on Windows.</summary>
public sealed class PlatformTests : IDisposable
{
    private const string Sharing = "Only there do open files exclude each other.";

    private readonly string _root = Directory.CreateTempSubdirectory("replication-platform-").FullName;

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory]
    [InlineData(28, true)] // ENOSPC
    [InlineData(39, false)] // ENOTEMPTY
    [InlineData(unchecked((int)0x80070027), true)] // ERROR_HANDLE_DISK_FULL
    [InlineData(unchecked((int)0x80070070), true)] // ERROR_DISK_FULL
    [InlineData(unchecked((int)0x8007001C), false)] // ERROR_OUT_OF_PAPER
    public void Only_a_full_disk_is_called_full(int code, bool isFull) => Assert.Equal(
        isFull,
        PhysicalFileSystem.Failure("write", "a", new IOException("Failed.", code)).Message.Contains("disk is full"));

    [Fact]
    public void A_failed_flush_names_a_full_disk_by_this_systems_number() => Assert.Contains(
        "disk is full", PhysicalFileSystem.Failure("sync", "a", OperatingSystem.IsWindows() ? 112 : 28).Message);

    [Theory]
    [InlineData(45, true)] // ENOTSUP
    [InlineData(5, false)] // EIO
    [InlineData(28, false)] // ENOSPC
    public void On_macOS_a_flush_that_failed_is_not_followed_by_a_weaker_one(int error, bool fallsBack) =>
        Assert.Equal(fallsBack, SystemCalls.LacksFullSync(error));

    [Theory]
    [InlineData(@"C:\", @"\\?\C:\")]
    [InlineData(@"\\server\share\a", @"\\?\UNC\server\share\a")]
    [InlineData(@"\\?\C:\a", @"\\?\C:\a")]
    public void Each_form_of_a_Windows_path_gets_its_prefix(string path, string expected) =>
        Assert.Equal(expected, WindowsCalls.Extend(path));

    [WindowsFact(Sharing)]
    public async Task Calls_wait_for_a_scanner_that_holds_a_file()
    {
        PhysicalFileSystem files = new(_root);
        Action[] calls =
        [
            () => files.Open("a", FileOpenMode.Existing).Dispose(),
            () => files.Lock("a").Dispose(),
            () => AtomicFile.Replace(files, "a", "new"u8),
            () => files.Delete("a"),
        ];
        files.Open("a", FileOpenMode.New).Dispose();

        foreach (Action call in calls)
        {
            FileStream scanner = File.OpenRead(Path.Combine(_root, "a"));
            Task closed = Task.Factory.StartNew(
                () =>
                {
                    Thread.Sleep(100);
                    scanner.Dispose();
                },
                TaskCreationOptions.LongRunning);
            call();
            await closed;
        }

        Assert.Empty(files.List(""));
    }

    [WindowsFact(Sharing)]
    public void A_program_that_reads_the_lock_file_is_not_taken_for_a_node()
    {
        PhysicalFileSystem files = new(_root);
        files.Lock("lock").Dispose();
        using FileStream reader = new(Path.Combine(_root, "lock"), FileMode.Open, FileAccess.Read, FileShare.ReadWrite);

        Assert.Null(Record.Exception(() => files.Lock("lock").Dispose()));
    }

    [Fact]
    public async Task A_backup_file_is_read_while_its_writer_still_has_it_open()
    {
        using IFile written = new PhysicalFileSystem(_root).Open("a", FileOpenMode.New);
        written.Write(0, "whole"u8);

        Assert.Equal("whole"u8.ToArray(), await new DirectoryBackupStorage(_root).ReadAsync("a"));
    }
}
