using System.Text.Json;
using Harness.Operations;
using KvProcesses.Processes;

namespace Harness.Disasters.Clients;

/// <summary>Reads the service's stores with the tool, and names the effect of each write as a <i>fact</i>.</summary>
/// <remarks>The fact of placing or shipping an order is also how the service names its event.</remarks>
internal static class ShopData
{
    /// <summary>The start of the key of each order.</summary>
    public const string Orders = "orders/";

    public const string Placed = "placed/";
    public const string Shipped = "shipped/";
    public const string Noted = "noted/";

    /// <summary>The start of the name of each store that a deploy adds. Its facts are <c>STORE/KEY</c>.</summary>
    public const string AddedStore = "added";

    public static string? AddedStoreOf(string fact) =>
        fact.StartsWith(AddedStore, StringComparison.Ordinal) ? fact.Split('/')[0] : null;

    public static bool HasEvent(string fact) =>
        fact.StartsWith(Placed, StringComparison.Ordinal) || fact.StartsWith(Shipped, StringComparison.Ordinal);

    /// <summary>Gets the key of a row; empty if that is not text.</summary>
    public static string KeyOf(JsonElement row) => row.TryGetProperty("key", out JsonElement key) ? $"{key}" : "";

    /// <summary>Reads a whole store, which is one state unless it has partitions.</summary>
    public static Task<JsonElement[]> ScanAsync(Shell shell, Site site, string store, string level = "linearizable") =>
        Eventually.GetAsync("availability", async () =>
        {
            // The rows would fill the terminal's log.
            ProgramResult result =
                await shell.QueryAsync(site.CommandOf($"scan --store {store} --consistency {level} --json > .scan"));
            string rows = await File.ReadAllTextAsync(Path.Combine(shell.Directory, ".scan"));
            return (result.ExitCode == 0 ? Site.Rows(rows) : null,
                $"'{store}' cannot be read in {site.Name}: {result.Error.Trim()}");
        });

    /// <summary>Reads the facts of the orders and of some added stores.</summary>
    public static async Task<HashSet<string>> ReadFactsAsync(
        Shell shell, Site site, IEnumerable<string> stores, string level = "linearizable")
    {
        HashSet<string> facts = [];
        foreach (string store in stores)
        {
            facts.UnionWith(FactsOf(store, await ScanAsync(shell, site, store, level)));
        }

        return facts;
    }

    /// <summary>Gets the facts in the rows of a scan, or in the puts of a report.</summary>
    public static IEnumerable<string> FactsOf(string store, IEnumerable<JsonElement> rows) =>
        AddedStoreOf(store) is not null ? rows.Select(row => $"{store}/{row.GetProperty("key")}")
        : store != ShopPrograms.Store ? []
        : Under<Order>(Orders, rows).SelectMany(order => order.Value.FactsOf(order.Key));

    /// <summary>Gets the items of a collection, by id.</summary>
    public static IEnumerable<KeyValuePair<string, T>> Under<T>(string prefix, IEnumerable<JsonElement> rows) =>
        from row in rows
        let key = KeyOf(row)
        where key.StartsWith(prefix, StringComparison.Ordinal)
        let value = JsonSerializer.Deserialize<T>(row.GetProperty("value").GetString()!, JsonSerializerOptions.Web)
        select KeyValuePair.Create(key[prefix.Length..], value);

    internal sealed record Order(string Customer, int? Seat, string? Coupon, bool Shipped, string? Note)
    {
        public IEnumerable<string> FactsOf(string id)
        {
            string?[] kinds = [Placed, Shipped ? ShopData.Shipped : null, Note is null ? null : Noted];
            return kinds.OfType<string>().Select(kind => kind + id);
        }
    }
}
