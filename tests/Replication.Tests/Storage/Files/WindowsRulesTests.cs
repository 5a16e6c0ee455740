using System.Runtime.CompilerServices;
using Replication.Hosting;
using Replication.Storage.Files;
using Replication.Testing.Simulation;

namespace Replication.Tests.Storage.Files;

/// <summary>What both simulated disks refuse by the rules of Windows.</summary>
public abstract class WindowsRulesTests : FileSystemConformance
{
    [Fact]
    public void An_open_file_is_not_replaced_under_any_of_its_names()
    {
        IFile open = Files.Open("a", FileOpenMode.New);
        Files.Open("a", FileOpenMode.Existing).Dispose();
        Files.Rename("a", "b");
        AtomicFile.Replace(Files, "a", "free"u8);

        AssertWaits(() => AtomicFile.Replace(Files, "b", "new"u8));
        open.Dispose();
        AtomicFile.Replace(Files, "b", "new"u8);
    }

    [Fact]
    public void A_deleted_file_keeps_its_name_and_directory_until_it_is_closed()
    {
        Files.CreateDirectory("d");
        IFile open = Files.Open("d/a", FileOpenMode.New);
        Files.Delete("d/a");

        Assert.Equal(["a"], Files.List("d"));
        AssertWaits(() => Files.Open("d/a", FileOpenMode.ExistingOrNew));
        AssertWaits(() => Files.Delete("d/a"));
        AssertWaits(() => Files.DeleteDirectory("d"));
        open.Dispose();
        Assert.Empty(Files.List("d"));
        Files.DeleteDirectory("d");
    }

    [Fact]
    public void A_held_lock_is_neither_opened_nor_deleted()
    {
        using (Files.Lock("lock"))
        {
            AssertWaits(() => Files.Open("lock", FileOpenMode.Existing));
            AssertWaits(() => Files.Delete("lock"));
        }

        Files.Delete("lock");
    }

    [Theory]
    [InlineData("ORDERS")]
    [InlineData("nul")]
    [InlineData("Com1.tar.gz")]
    [InlineData("12:00")]
    [InlineData("a.")]
    public void A_name_that_is_reserved_or_differs_only_in_case_is_refused(string name)
    {
        Files.Open("orders", FileOpenMode.New).Dispose();
        Files.Open("console", FileOpenMode.New).Dispose();

        Assert.Throws<StorageFailedException>(() => Files.Open(name, FileOpenMode.ExistingOrNew));
        Assert.Throws<StorageFailedException>(() => Files.CreateDirectory(name));
        Assert.Throws<StorageFailedException>(() => Files.Rename("console", name));
    }

    /// <summary>With WINDOWS_RULES=1, every simulated disk of this assembly's tests follows the rules.</summary>
    [ModuleInitializer]
    internal static void ApplyEnvironment() =>
        WindowsRules.AreDefault = Environment.GetEnvironmentVariable("WINDOWS_RULES") == "1";

    private static void AssertWaits(Action call) =>
        Assert.True(FileErrors.IsTemporary(Assert.Throws<StorageFailedException>(call)));

    public sealed class InMemory : WindowsRulesTests
    {
        protected override IFileSystem Files { get; } = new InMemoryFileSystem(hasWindowsRules: true).CrashClone();
    }

    public sealed class Simulated : WindowsRulesTests
    {
        private readonly SimulatedDisk _disk = new SimulatedDisk(1, hasWindowsRules: true).Clone();

        protected override IFileSystem Files => _disk;

        [Fact]
        public void The_end_of_a_process_closes_its_files_and_no_later_ones()
        {
            IFile dead = _disk.Open("a", FileOpenMode.New);
            _disk.EndProcess();
            AtomicFile.Replace(_disk, "a", "new"u8);
            using IFile live = _disk.Open("a", FileOpenMode.Existing);
            dead.Dispose();

            AssertWaits(() => AtomicFile.Replace(_disk, "a", "newer"u8));
        }

        [Fact]
        public void The_environment_decides_whether_other_tests_meet_the_rules() => Assert.All(
            (IFileSystem[])[new InMemoryFileSystem(), new SimulatedDisk(1)],
            disk => Assert.Equal(
                Environment.GetEnvironmentVariable("WINDOWS_RULES") == "1",
                Record.Exception(() => disk.CreateDirectory("nul")) is not null));
    }
}
