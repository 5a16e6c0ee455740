using Harness.Nemeses;
using KvProcesses.Workloads;

namespace Harness.Federation;

/// <summary>Delays each reader's traffic to its own region's cluster, so that hedges to the other one win.</summary>
internal sealed class SlowSourceNemesis(IReadOnlyList<WireTap> taps) : INemesis
{
    private long _seenBefore;

    public string Name => "slow-source";

    public bool IsOfNetwork => true;

    private long Seen => taps.Sum(tap => MountSpec.All.Sum(tap.CountOf));

    public Task<string> BeginAsync(SplitMix64 random)
    {
        int milliseconds = random.Next(200, 400);
        SetDelay(milliseconds);
        _seenBefore = Seen;
        return Task.FromResult($"delay local sources by {milliseconds} ms each way");
    }

    public Task<bool> EndAsync()
    {
        bool hadEffect = Seen > _seenBefore;
        SetDelay(0);
        return Task.FromResult(hadEffect);
    }

    private void SetDelay(int milliseconds)
    {
        foreach (WireTap tap in taps)
        {
            tap.SetDelay(TimeSpan.FromMilliseconds(milliseconds));
        }
    }
}
