using System.Text.Json;

namespace Replication.Load.Page;

/// <summary>What one part measured.</summary>
/// <param name="Source">The commit and the machine.</param>
/// <param name="Samples">The value of each figure in each pass.</param>
internal sealed record PartResult(string Source, double? StealShare, Dictionary<string, List<double>> Samples)
{
    /// <summary>Gets the versions of the other systems.</summary>
    public List<string> Versions { get; init; } = [];
}

/// <summary>The latest results of all parts. A figure that was not measured is NaN.</summary>
internal sealed class PageResults(SortedDictionary<string, PartResult> parts)
{
    private static readonly JsonSerializerOptions Json = new() { WriteIndented = true };

    public SortedDictionary<string, PartResult> Parts => parts;

    /// <summary>Gets the median of a figure.</summary>
    public double this[string figure] => Median(Samples(figure));

    public static PageResults Load(string path) => new(File.Exists(path)
        ? JsonSerializer.Deserialize<SortedDictionary<string, PartResult>>(File.ReadAllText(path))!
        : []);

    public static double Median(double[] values) => values is [] ? double.NaN : SystemReport.Median(values);

    public void Save(string path) => File.WriteAllText(path, JsonSerializer.Serialize(parts, Json) + "\n");

    public double[] Samples(string figure) =>
        [.. parts.Values.SelectMany(part => part.Samples.GetValueOrDefault(figure, []))];

    /// <summary>Divides one figure by another, pass by pass.</summary>
    public double[] Ratios(string figure, string other) => [.. Samples(figure).Zip(Samples(other), (a, b) => a / b)];
}
