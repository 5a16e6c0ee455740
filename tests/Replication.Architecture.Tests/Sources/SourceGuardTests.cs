using System.Text.RegularExpressions;

namespace Replication.Architecture.Tests.Sources;

/// <summary>Finds text that breaks durability or ties the repository to one machine.</summary>
public sealed partial class SourceGuardTests
{
    [Fact]
    public void The_frameworks_flush_to_disk_is_not_used()
    {
        AssertNoMatch(
            Repository.CSharpFiles.Where(p => p.StartsWith("src/", StringComparison.Ordinal)),
            FrameworkFlush(),
            "On Linux the framework ignores some fsync errors. Use IFile.Sync.");
        Assert.Matches(FrameworkFlush(), "RandomAccess.FlushToDisk(handle);");
        Assert.Matches(FrameworkFlush(), "stream.Flush(true);");
        Assert.Matches(FrameworkFlush(), "stream.Flush(flushToDisk: true);");
        Assert.DoesNotMatch(FrameworkFlush(), "    // FlushToDisk is wrong");
    }

    [Fact]
    public void No_file_names_a_package_registry()
    {
        AssertNoMatch(Repository.TextFiles, RegistryHost(), "Leave package sources to each machine's configuration.");
        Assert.Matches(RegistryHost(), "www.nu" + "get.org/packages/X");
    }

    [Fact]
    public void No_file_contains_a_machine_specific_path()
    {
        AssertNoMatch(Repository.TextFiles, MachinePath(), "Use a relative path or a temporary directory.");
        Assert.Matches(MachinePath(), "cd /ho" + "me/somebody");
        Assert.Matches(MachinePath(), "in /ro" + "ot/x");
        Assert.DoesNotMatch(MachinePath(), "https://example.com/home/page");
    }

    private static void AssertNoMatch(IEnumerable<string> files, Regex pattern, string whatToDo)
    {
        Assert.NotEmpty(files);
        Repository.AssertNone(
            from file in files
            from line in Repository.Read(file).Split('\n').Index()
            where pattern.IsMatch(line.Item)
            select $"{file}:{line.Index + 1}: {line.Item.Trim()}",
            whatToDo);
    }

    [GeneratedRegex(@"^(?!\s*//).*(FlushToDisk|\bFlush\s*\(\s*(true|flushToDisk))")]
    private static partial Regex FrameworkFlush();

    [GeneratedRegex(
        @"(nuget|npmjs|pypi|pythonhosted|proxy\.golang|deb\.debian)\.org|npmjs\.com|crates\.io|docker\.io/"
        + @"|repo\.maven\.apache",
        RegexOptions.IgnoreCase)]
    private static partial Regex RegistryHost();

    [GeneratedRegex(@"(?<![\w./-])/(root|work|home)/\w|\b[A-Z]:\\\\?Users\\")]
    private static partial Regex MachinePath();
}
