using Replication;
using Replication.Federation;

namespace FederationSample;

/// <summary>Reads across all sources, stops one, and checks every result.</summary>
internal static class Scenario
{
    private const string Stopped = "orders/us/";

    public static async Task RunAsync(FederatedReader reader, Cluster us, string[] expected)
    {
        Console.WriteLine("One scan across all sources:");
        await ScanAsync(reader, PartialResults.Fail, expected, missing: []);

        Console.WriteLine("\nOne multi-get across both clusters:");
        IReadOnlyList<FederatedValue> orders = await reader.MultiGetAsync(["orders/eu/1", "orders/us/1"]);
        string?[] values = [.. orders.Select(order => order.Result.ValueAsString())];
        Console.WriteLine($"  {string.Join(", ", values)}");
        Expect(["2 tea", "1 coffee"], values);

        Console.WriteLine("\nStopping the cluster 'us'. By default, the scan now fails:");
        await us.DisposeAsync();
        try
        {
            await reader.ScanAsync(KeyRange.All).CountAsync();
            throw new InvalidDataException("The scan succeeded without one of its sources.");
        }
        catch (FederatedReadException e) when (e.Failure.Mount == Stopped)
        {
            Console.WriteLine($"  {e.Message}");
        }

        Console.WriteLine("\nThe same scan with PartialResults.AllowOptional:");
        await ScanAsync(reader, PartialResults.AllowOptional,
            expected.Where(line => !line.StartsWith(Stopped, StringComparison.Ordinal)), missing: [Stopped]);
    }

    private static async Task ScanAsync(
        FederatedReader reader, PartialResults partial, IEnumerable<string> expected, string[] missing)
    {
        List<string> lines = [];
        List<CoverageEntry> coverage = [];
        FederatedReadOptions options = new(ReadConsistency.Linearizable, partial);
        await foreach (FederatedPage page in reader.ScanPagesAsync(new(KeyRange.All), options))
        {
            lines.AddRange(page.Items.Select(item => $"{item.KeyAsString()} = {item.ValueAsString()}"));
            coverage.AddRange(page.Coverage);
        }

        lines.ForEach(line => Console.WriteLine($"  {line}"));
        Console.WriteLine("Coverage:");
        coverage.ForEach(entry => Console.WriteLine($"  {entry}"));
        Expect(expected, lines);
        Expect(missing, coverage
            .Where(entry => entry is not { Status: CoverageStatus.Ok, Level: ReadLevel.Linearizable })
            .Select(entry => entry.Mount));
    }

    private static void Expect(IEnumerable<string?> expected, IEnumerable<string?> actual)
    {
        if (!expected.SequenceEqual(actual))
        {
            throw new InvalidDataException(
                $"Expected [{string.Join("; ", expected)}], but got [{string.Join("; ", actual)}].");
        }
    }
}
