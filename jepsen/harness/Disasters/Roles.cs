using System.Text.Json;
using Harness.Disasters.Checks;
using Harness.Operations;
using KvProcesses.Workloads;

namespace Harness.Disasters;

/// <summary>What the operator does about the roles of the two regions, and what each change may lose.</summary>
internal static class Roles
{
    private const string Check = "standby";

    // The lag is also unknown for a moment while a group elects a leader.
    private static readonly TimeSpan OperatorDelay = TimeSpan.FromSeconds(15);

    /// <summary>Waits until the standby has a copy of everything, and would take over.</summary>
    public static Task AwaitProtectionAsync(ShopDeployment run) => Eventually.HoldsAsync(Check, async () =>
    {
        string[] stores =
        [
            ShopPrograms.Store, Names.Log, ShopPrograms.Receipts, ShopPrograms.CookieKeys, .. run.Ledger.Stores,
            .. run.Deletions.Stores.Where(store => store.IsRecreated).Select(store => store.Name),
        ];
        run.Takeovers.CopyingUntil = DateTimeOffset.UtcNow;
        StandbyView view = await StandbyView.OfAsync(run.Standby, run.Shell);
        string[] missing = [.. stores.Where(store => view.Groups.Where(group => Names.StoreOf(group.Name) == store)
            .Select(group => group.State).Distinct().ToArray() is not ["copied"])];
        return view is { Follows: true, AutomaticFailover: true, RpoMs: not null } && missing is []
            ? null
            : $"{run.Standby.Name} does not protect [{string.Join(',', missing)}] of {run.Primary.Name}. It is {view}";
    });

    public static async Task SwitchOverAsync(ShopDeployment run)
    {
        await AwaitProtectionAsync(run);
        await run.Standby.Site.ToolAsync("standby switchover");
        run.NotePrimary(run.Standby);
        await run.Customers.AwaitOrdersAsync(run.Primary);
    }

    /// <summary>Waits until a region is the primary. If it stays too far behind for that, the operator fails over.
    /// </summary>
    public static async Task AwaitWritesAsync(ShopDeployment run, DataRegion region)
    {
        DateTimeOffset? waitsSince = null;
        await Eventually.HoldsAsync(Check, async () =>
        {
            StandbyView view = await StandbyView.OfAsync(region, run.Shell);
            waitsSince = view.WaitsForOperator ? waitsSince ?? DateTimeOffset.UtcNow : null;
            if (DateTimeOffset.UtcNow - waitsSince > OperatorDelay)
            {
                run.Takeovers.NoteWait(waitsSince!.Value, $"{view}");
                await region.Site.ToolAsync("standby failover --yes");
                view = await StandbyView.OfAsync(region, run.Shell);
            }

            return view.Writes ? null : $"{region.Name} has not become the primary. It is {view}";
        });
    }

    /// <summary>Waits until the standby has replaced the primary, and checks what it has.</summary>
    /// <param name="run">The run.</param>
    /// <param name="keepsDisks">Whether the former primary will be able to report the lost writes.</param>
    public static async Task AwaitFailoverAsync(ShopDeployment run, bool keepsDisks = true)
    {
        (DataRegion former, DataRegion next) = (run.Primary, run.Standby);
        await AwaitWritesAsync(run, next);
        run.NotePrimary(next);

        // On the primary, the command only repeats the result of the promotion, which came after the last order.
        JsonElement rpo = Site.Rows(await next.Site.ToolAsync("standby failover --yes --json"))[0].GetProperty("rpoMs");
        DateTimeOffset cut = rpo.ValueKind == JsonValueKind.Number
            ? new[] { next.HasAllUntil, run.Ledger.LastOrderIn(former.Name).AddMilliseconds(-rpo.GetDouble()) }.Max()
            : next.HasAllUntil;
        run.Ledger.AllowLoss(write => write.Region == former.Name && !write.IsGeo && write.Ended >= cut, keepsDisks);
        await run.Customers.AwaitOrdersAsync(next);
        await DataCheck.RunAsync(run);
    }

    /// <summary>Follows the doctor in the region that was replaced.</summary>
    public static async Task<LostWrites> FailBackAsync(ShopDeployment run)
    {
        await run.Doctor.ChooseAsync(run.Standby.Site, "fenced-cluster", "standby failback");
        return await LostWrites.SaveAsync(run);
    }

    public static async Task FailBackAndImportAsync(ShopDeployment run, SplitMix64 random) =>
        await (await FailBackAsync(run)).ImportAsync(run, random);

    /// <summary>Finds the primary after a fault that may or may not have changed it, and fails the other back.
    /// </summary>
    /// <param name="run">The run.</param>
    /// <param name="maySwitchOver">Whether a switchover may have finished, even if a failover then undid it.</param>
    public static async Task ReuniteAsync(ShopDeployment run, bool maySwitchOver = false)
    {
        bool isFenced = false;
        DataRegion primary = await Eventually.GetAsync(Check, async () =>
        {
            StandbyView east = await StandbyView.OfAsync(run.East, run.Shell);
            StandbyView west = await StandbyView.OfAsync(run.West, run.Shell);
            (DataRegion region, StandbyView own, StandbyView other) =
                east.Writes ? (run.East, east, west) : (run.West, west, east);
            isFenced = other.Role == "fenced";
            return (own.Writes && (isFenced || other.Follows) ? region : null,
                $"The regions do not agree on a primary. East is {east} West is {west}");
        });
        bool hasSwitchedOver = isFenced == (primary == run.Primary);
        if (hasSwitchedOver && !maySwitchOver)
        {
            throw new ViolationException(Check, isFenced
                ? $"{run.Standby.Name} is fenced, although it was not the primary."
                : $"{run.Primary.Name} has become the standby without a switchover or a failback.");
        }

        run.NotePrimary(isFenced ? run.OtherThan(primary) : primary);
        if (isFenced)
        {
            await AwaitFailoverAsync(run);
            await FailBackAsync(run);
        }
    }
}
