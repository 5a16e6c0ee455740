using System.Globalization;
using System.Text.RegularExpressions;
using Harness.Drivers;

namespace Harness.Snapshots;

/// <summary>What the files and the printed lines of nodes tell of the snapshots that they take. A line comes a little
/// late; a file is there exactly as long as its stage lasts.</summary>
internal sealed partial class SnapshotTraces(IClusterDriver driver)
{
    /// <summary>Gets how far a node is.</summary>
    public SnapshotStage StageOf(int node) => LengthOf(node, "received") > 0 ? SnapshotStage.Installation
        : LengthOf(node, "receiving") > 0 ? SnapshotStage.Transfer : SnapshotStage.None;

    /// <summary>Gets the node that a node last began to take a snapshot from; 0 if it hasn't said so.</summary>
    public int SenderTo(int node) => Begins().Matches(PrintedBy(node)) is [.., Match last]
        ? driver.Nodes.FirstOrDefault(
            sender => driver.Members!.NumberOf(sender) == int.Parse(last.Groups[1].Value, CultureInfo.InvariantCulture))
        : 0;

    /// <summary>Counts the snapshots that all nodes have installed since the run began; one that a node tells of
    /// again after a start is counted once.</summary>
    public int CountInstalled() =>
        driver.Nodes.Sum(node => Installed().Matches(PrintedBy(node)).DistinctBy(line => line.Value).Count());

    /// <summary>Counts how often a node has found one of its replicas damaged.</summary>
    public int CountDamage(int node) => PrintedBy(node).AsSpan().Count("Replication[3680]");

    private long LengthOf(int node, string name)
    {
        DirectoryInfo groups = new(Path.Combine(driver.DataOf(node), "snapshots"));
        return !groups.Exists ? 0 : groups.EnumerateDirectories()
            .Select(group => new FileInfo(Path.Combine(group.FullName, name)))
            .Sum(file => file.Exists ? file.Length : 0);
    }

    private string PrintedBy(int node)
    {
        using StreamReader reader = new(
            new FileStream(driver.LogOf(node), FileMode.OpenOrCreate, FileAccess.Read, FileShare.ReadWrite));
        return reader.ReadToEnd();
    }

    [GeneratedRegex(@"takes a snapshot up to .* from member (\d+)\.")]
    private static partial Regex Begins();

    [GeneratedRegex(@"Group \S+ the state is that of a snapshot now, up to entry \d+\.")]
    private static partial Regex Installed();
}
