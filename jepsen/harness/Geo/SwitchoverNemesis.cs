using Harness.Nemeses;
using Harness.Regions;
using KvProcesses.Workloads;

namespace Harness.Geo;

/// <summary>Swaps the roles under load.</summary>
internal sealed class SwitchoverNemesis(LinkedPair pair) : INemesis
{
    private bool _wasLossless;

    public string Name => "switchover";

    /// <summary>Gets true, which keeps it apart from cuts: a switchover needs both clusters.</summary>
    public bool IsOfNetwork => true;

    public async Task<string> BeginAsync(SplitMix64 random)
    {
        (_, Region standby) = await pair.RecoverAsync();
        _wasLossless = false;
        await Retry.RunAsync("switch over", async token =>
            _wasLossless = (await standby.Links.SwitchoverAsync(LinkedPair.Link, token)).Rpo == TimeSpan.Zero);
        return $"switchover to {standby.Name}";
    }

    public async Task<bool> EndAsync()
    {
        await pair.RecoverAsync();
        return _wasLossless;
    }
}
