using System.Text.RegularExpressions;

namespace Replication.Architecture.Tests.Sources;

public sealed class DirectoryViewTests
{
    [Fact]
    public void The_library_reaches_a_data_directory_through_its_view() => Repository.AssertNone(
        Repository.CSharpFiles.Where(path => path.StartsWith("src/", StringComparison.Ordinal)
            && Regex.IsMatch(Repository.Read(path), @"[dD]irectory\.Files\b")),
        "Use DataDirectory.View. The scrub would undo a change to a small file that bypasses it.");
}
