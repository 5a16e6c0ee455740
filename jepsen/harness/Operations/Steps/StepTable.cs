using KvProcesses.Workloads;

namespace Harness.Operations.Steps;

/// <summary>What operators do. Each step starts and ends with a healthy cluster, and prepares what it needs.</summary>
internal static class StepTable
{
    public const string Upgrade = "upgrade";
    public const string FillDisk = "fill-disk";
    public const string RotateCertificates = "rotate-certificates";

    private static readonly OrderedDictionary<string, Func<Deployment, SplitMix64, Task>> Steps = new()
    {
        [Upgrade] = DeploySteps.UpgradeAsync,
        ["deploy"] = DeploySteps.DeployAsync,
        ["rollback"] = DeploySteps.RollBackAsync,
        ["rotate-keys"] = DeploySteps.RotateKeysAsync,
        [RotateCertificates] = DeploySteps.RotateCertificatesAsync,
        ["add-node"] = GrowthSteps.AddNodeAsync,
        ["add-region"] = GrowthSteps.AddRegionAsync,
        ["drain-node"] = GrowthSteps.DrainNodeAsync,
        ["replicas"] = GrowthSteps.ChangeReplicasAsync,
        ["pin-group"] = GrowthSteps.PinGroupAsync,
        [FillDisk] = GrowthSteps.FillDiskAsync,
        ["replace-node"] = LossSteps.ReplaceNodeAsync,
        ["wipe-node"] = LossSteps.WipeNodeAsync,
        ["crash-all"] = LossSteps.CrashAllAsync,
        ["lose-region"] = LossSteps.LoseRegionAsync,
        ["lose-majority"] = LossSteps.LoseMajorityAsync,
        ["cancel-recovery"] = ReturnSteps.CancelAsync,
        ["resume-recovery"] = ReturnSteps.FinishAsync,
        ["restore-drill"] = BackupSteps.DrillAsync,
        ["lose-backups"] = (run, _) => BackupSteps.LoseBackupsAsync(run),
        ["restore"] = BackupSteps.RestoreAsync,
        ["pause-link"] = LinkSteps.PauseAsync,
        ["switchover"] = LinkSteps.SwitchOverAsync,
        ["failover"] = LinkSteps.FailOverAsync,
    };

    public static IReadOnlyCollection<string> Names => Steps.Keys;

    public static Task RunAsync(string step, Deployment run, SplitMix64 random) => Steps[step](run, random);

    /// <summary>Tells whether a run has TLS, a policy and encryption.</summary>
    public static bool IsSecure(ulong seed) => seed % 2 == 0;

    public static bool NeedsLink(string step) => step is "pause-link" or "switchover" or "failover";

    /// <summary>Draws a sequence. One in three starts on the previous release.</summary>
    public static IReadOnlyList<string> Draw(ulong seed, int count, bool isRoot) => Draw(Names, seed, count, isRoot);

    /// <summary>Draws a sequence from any steps.</summary>
    public static IReadOnlyList<string> Draw(IEnumerable<string> steps, ulong seed, int count, bool isRoot)
    {
        SplitMix64 random = new(SplitMix64.Mix(seed));
        string[] possible =
        [
            .. steps.Where(step => step switch
            {
                Upgrade => false,
                FillDisk => isRoot,
                RotateCertificates => IsSecure(seed),
                _ => true,
            }),
        ];
        bool upgrades = random.Next(0, 3) == 0;
        return [.. Enumerable.Range(0, count).Select(i => i == 0 && upgrades ? Upgrade : random.Pick(possible))];
    }

    /// <summary>Says why a sequence cannot run; null if it can.</summary>
    public static string? ProblemOf(IReadOnlyList<string> steps, ulong seed) =>
        steps.Skip(1).Contains(Upgrade) ? $"can have {Upgrade} only as its first step"
        : steps.Contains(RotateCertificates) && !IsSecure(seed)
            ? $"has TLS only with an even seed, so {RotateCertificates} cannot run with --seed {seed}"
        : null;
}
