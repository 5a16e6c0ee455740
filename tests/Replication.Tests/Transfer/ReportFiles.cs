using System.Text;
using Replication.Geo;
using Replication.Patterns.Transfer;

namespace Replication.Tests.Transfer;

/// <summary>Exports and imports divergence reports as arrays of lines.</summary>
internal static class ReportFiles
{
    public static async Task<string[]> ExportAsync(GroupLinks links)
    {
        GeoStatus status = await links.GetStatusAsync();
        DivergenceReport report = Assert.Single(status.Reports);
        return await WriteAsync(report, null, status.Revision, links.ReadDivergenceAsync(report.Id));
    }

    /// <summary>Exports the changes of a branch that left a history at a cut.</summary>
    public static Task<string[]> BranchAsync(
        long historyId, long cut, DivergentChange[] changes, int? partition = null, long id = 1) => WriteAsync(
        new(id, "dr", cut + 1, changes[^1].Revision, changes.Length, IsComplete: true) { HistoryId = historyId },
        partition, cut, changes.ToAsyncEnumerable());

    /// <summary>Makes a put, a delete without a value, or a log record without a key.</summary>
    public static DivergentChange Change(long revision, string key, string? value) => new(
        revision, HybridTimestamp.FromUnixMilliseconds(revision), Encoding.UTF8.GetBytes(key),
        Encoding.UTF8.GetBytes(value ?? ""), IsDelete: value is null);

    public static MemoryStream Input(IEnumerable<string> lines) =>
        new(Encoding.UTF8.GetBytes(string.Join('\n', lines)));

    /// <summary>Imports, and lists the counts and then the skipped revisions with their lines.</summary>
    public static async Task<string> ImportAsync(
        this IKeyValueStore store, string[] lines, ImportOptions? options = null)
    {
        List<string> skipped = [];
        options ??= new();
        options.OnSkipped = each => skipped.Add($"{each.Line}:{each.Reason}:{TestCluster.Text(each.Key)}");
        ImportResult result = await store.ImportAsync(Input(lines), options);
        return string.Join(' ', [$"{result.Records - result.Skipped}/{result.Records}", .. skipped]);
    }

    /// <summary>Imports, and lists each item that needs a decision with its lost and its current value.</summary>
    public static async Task<(ImportSummary Summary, string Decisions)> SummarizeAsync(
        this IKeyValueStore store, string[] lines, ImportOptions? options = null)
    {
        options ??= new();
        options.OnSkipped = _ => { };
        using StoreImport import = new(store, options);
        await JsonInput.ReadAsync(Input(lines), import);
        await import.CompleteAsync(default);
        string[] decisions = await import.DivergenceReports!.ReadDecisionsAsync(default)
            .Select(each => $"{TestCluster.Text(each.Key)}:{Text(each.Lost)}:{Text(each.Current)}").ToArrayAsync();
        return (import.DivergenceReports.Summary, string.Join(' ', decisions));

        static string Text(ReadOnlyMemory<byte>? value) => value is { } bytes ? TestCluster.Text(bytes) : "-";
    }

    /// <summary>Lists the keys with their values.</summary>
    public static async Task<string> ListAsync(this IKeyValueStore store) => string.Join(
        ' ',
        await store.EnumerateAsync("").Select(item => $"{TestCluster.Text(item.Key)}={TestCluster.Text(item.Value)}")
            .ToArrayAsync());

    private static async Task<string[]> WriteAsync(
        DivergenceReport report, int? partition, long revision, IAsyncEnumerable<DivergentChange> changes)
    {
        using MemoryStream output = new();
        await ReportExport.WriteAsync(output, report, partition, revision, changes);
        return Encoding.UTF8.GetString(output.ToArray()).Split('\n', StringSplitOptions.RemoveEmptyEntries);
    }
}

/// <summary>Acts when an import has first written a number of records.</summary>
internal sealed class AfterImporting(long records, Action action) : IProgress<ImportResult>
{
    private bool _hasActed;

    public static AfterImporting Crash(long records) => new(records, () => throw new IOException("Interrupted."));

    public void Report(ImportResult value)
    {
        if (value.Imported >= records && !_hasActed)
        {
            _hasActed = true;
            action();
        }
    }
}
