using System.Globalization;
using Harness.Operations;
using Harness.Runs;
using static System.FormattableString;

namespace Harness.Soak;

/// <summary>Measures the nodes' processes, and keeps every series in memory and in <c>samples.csv</c>.</summary>
internal sealed class Sampler(string directory)
{
    private readonly OrderedDictionary<(string Subject, Plateau Measure), List<double>> _series = [];

    public void Add(string subject, Plateau measure, double value)
    {
        _series.TryAdd((subject, measure), []);
        _series[(subject, measure)].Add(value);
        File.AppendAllText(
            Path.Combine(directory, "samples.csv"),
            Invariant($"{DateTime.UtcNow:s}Z,{subject},{measure.Unit},{value:0.##}\n"));
    }

    /// <summary>Measures a node. Memory is what it has written, without mapped files.</summary>
    public void AddNode(Machine machine, string processId)
    {
        string[] status = File.ReadAllLines($"/proc/{processId}/status");
        Add(machine.Name, Plateau.Memory, Field("RssAnon:") / 1024);
        Add(machine.Name, Plateau.Threads, Field("Threads:"));
        Add(machine.Name, Plateau.Descriptors, Directory.GetFileSystemEntries($"/proc/{processId}/fd").Length);
        AddFolder(machine.Name);

        double Field(string name) => double.Parse(
            status.Single(line => line.StartsWith(name, StringComparison.Ordinal))
                .Split((char[])[' ', '\t'], StringSplitOptions.RemoveEmptyEntries)[1],
            CultureInfo.InvariantCulture);
    }

    public void AddFolder(string name) => Add(
        name, Plateau.Disk,
        new DirectoryInfo(Path.Combine(directory, name)).EnumerateFiles("*", SearchOption.AllDirectories)
            .Sum(file => file.Exists ? file.Length : 0) / (double)(1 << 20));

    public IEnumerable<NamedVerdict> Check(TimeSpan duration) => _series.Select(series => new NamedVerdict(
        $"{series.Key.Subject}, {series.Key.Measure.Unit}", series.Key.Measure.Check(series.Value, duration)));
}
