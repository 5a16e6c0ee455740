using System.Text.Json;
using Harness.Disasters.Checks;
using Harness.Disasters.Clients;
using Harness.Operations;
using Harness.Operations.Steps;
using KvProcesses.Processes;
using KvProcesses.Workloads;

namespace Harness.Disasters;

/// <summary>The report of a failback, and its import.</summary>
/// <param name="Folder">The folder with its files.</param>
/// <param name="Facts">The facts that they list.</param>
/// <param name="Orders">The last state of each order that they list, by id.</param>
internal sealed record LostWrites(string Folder, HashSet<string> Facts, Dictionary<string, ShopData.Order> Orders)
{
    private const int NeedsDecision = 13;

    private bool HasChanges { get; set; }

    /// <summary>Runs or repeats a failback, and tells the ledger what its report lists.</summary>
    public static async Task<LostWrites> SaveAsync(ShopDeployment run)
    {
        LostWrites report = new(run.NewName("lost"), [], []);
        string output = await run.Standby.Site.ToolAsync($"standby failback --yes --output {report.Folder} --json");
        foreach (JsonElement lost in Site.Rows(output)[0].GetProperty("lost").EnumerateArray())
        {
            string store = lost.GetProperty("name").GetString()!;
            string file = lost.GetProperty("file").GetString()!;
            report.HasChanges |= lost.GetProperty("changes").GetInt64() > 0;
            JsonElement[] puts = Array.FindAll(
                await ReadAsync(run, file),
                row => row.TryGetProperty("type", out JsonElement type) && type.ValueEquals("put"));
            report.Facts.UnionWith(ShopData.FactsOf(store, puts));
            foreach ((string id, ShopData.Order order) in ShopData.Under<ShopData.Order>(ShopData.Orders, puts))
            {
                report.Orders[id] = order;
            }
        }

        run.Ledger.AddReported(report.Facts);
        return report;
    }

    /// <summary>Imports the folder, sometimes twice, and checks the result. First, another customer buys the
    /// seat of one lost order.</summary>
    public async Task ImportAsync(ShopDeployment run, SplitMix64 random)
    {
        string[] lost = [.. run.Ledger.Missed.Where(Facts.Contains)];
        int[] seats = [.. Orders.Where(order => lost.Contains(ShopData.Placed + order.Key))
            .Select(order => order.Value.Seat).OfType<int>()];
        if (seats.Length > 1)
        {
            await run.Customers.BuyAsync(run.Primary, random.Pick(seats), random);
        }

        HashSet<string> undecided = [];
        for (int left = !HasChanges ? 0 : random.Flip() ? 2 : 1; left > 0; left--)
        {
            string command = run.Primary.Site.CommandOf($"import {Folder} --json");
            ProgramResult result = await run.Shell.TryAsync(command);
            string summary = result.ExitCode == NeedsDecision ? result.Output : Shell.Require(command, result);
            if (Site.Rows(summary)[0].GetProperty("decisionsFile").GetString() is { } file)
            {
                undecided.UnionWith((await ReadAsync(run, file))
                    .Where(row => row.GetProperty("store").ValueEquals(ShopPrograms.Store)).Select(ShopData.KeyOf)
                    .Where(key => key.StartsWith(ShopData.Orders, StringComparison.Ordinal))
                    .Select(key => key[ShopData.Orders.Length..]));
            }
        }

        // Once these orders have their receipts, the consumer has passed every imported event.
        await run.Customers.AwaitOrdersAsync(run.Primary);
        ShopState state = await DataCheck.RunAsync(run);
        run.Imports.Check(lost, Orders, undecided, state);
        run.Queue.NoteImported(lost.Where(state.Facts.Contains));
        run.Ledger.NoteImported(state.Facts);
    }

    private static async Task<JsonElement[]> ReadAsync(ShopDeployment run, string file) =>
        Site.Rows(await File.ReadAllTextAsync(Path.Combine(run.Shell.Directory, file)));
}
