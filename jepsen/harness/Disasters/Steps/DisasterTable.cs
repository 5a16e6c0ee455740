using Harness.Operations.Steps;
using KvProcesses.Workloads;

namespace Harness.Disasters.Steps;

/// <summary>What befalls the service. Each step starts and ends with a protected primary, in either region.</summary>
internal static class DisasterTable
{
    private static readonly OrderedDictionary<string, Func<ShopDeployment, SplitMix64, Task>> Steps = new()
    {
        [StepTable.Upgrade] = UpgradeSteps.UpgradeAsync,
        ["lose-primary"] = OutageSteps.LosePrimaryAsync,
        ["lose-standby"] = (run, _) => OutageSteps.LoseStandbyAsync(run),
        ["lose-arbiter"] = (run, _) => OutageSteps.LoseArbiterAsync(run),
        ["isolate-primary"] = OutageSteps.IsolatePrimaryAsync,
        ["isolate-other"] = OutageSteps.IsolateOtherAsync,
        ["slow-site"] = OutageSteps.SlowSiteAsync,
        ["switchover"] = (run, _) => Roles.SwitchOverAsync(run),
        ["failover"] = PromotionSteps.FailOverAsync,
        ["uneven-failover"] = PromotionSteps.FailOverUnevenlyAsync,
        ["interrupt-switchover"] = PromotionSteps.InterruptSwitchoverAsync,
        ["interrupt-failover"] = PromotionSteps.InterruptFailoverAsync,
        ["interrupt-failback"] = PromotionSteps.InterruptFailbackAsync,
        ["add-field"] = (run, random) => VersionSteps.AddAsync(run, ShopPrograms.Field, random),
        ["add-index"] = (run, random) => VersionSteps.AddAsync(run, ShopPrograms.Index, random),
        ["add-store"] = VersionSteps.AddStoreAsync,
        ["rollback-field"] = (run, random) => VersionSteps.RollBackAsync(run, ShopPrograms.Field, random),
        ["rollback-index"] = (run, random) => VersionSteps.RollBackAsync(run, ShopPrograms.Index, random),
        ["rollback-store"] = VersionSteps.RollBackStoreAsync,
        ["delete-store"] = (run, random) => DeletionSteps.DeleteAsync(run, recreates: false, random),
        ["recreate-store"] = (run, random) => DeletionSteps.DeleteAsync(run, recreates: true, random),
        ["revert-primary"] = ImageSteps.RevertPrimaryAsync,
        ["revert-standby"] = ImageSteps.RevertStandbyAsync,
        ["empty-primary"] = RebuildSteps.EmptyPrimaryAsync,
        ["empty-standby"] = (run, _) => RebuildSteps.EmptyStandbyAsync(run),
        ["restore"] = RebuildSteps.RestoreAsync,
        ["restore-region"] = RebuildSteps.RestoreRegionAsync,
        [StepTable.FillDisk] = MachineSteps.FillDiskAsync,
        ["replace-node"] = MachineSteps.ReplaceNodeAsync,
    };

    public static IReadOnlyCollection<string> Names => Steps.Keys;

    public static Task RunAsync(string step, ShopDeployment run, SplitMix64 random) => Steps[step](run, random);

    /// <summary>Draws a sequence. One in three starts on the previous release.</summary>
    public static IReadOnlyList<string> Draw(ulong seed, int count, bool isRoot) =>
        StepTable.Draw(Names, seed, count, isRoot);
}
