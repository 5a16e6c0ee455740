using Harness.Nemeses;
using Harness.Proxies;
using KvProcesses.Workloads;

namespace Harness.Regions;

/// <summary>Cuts a region off from the others, or blocks only what it sends or receives.</summary>
/// <param name="recover">Runs after the network has healed.</param>
internal sealed class RegionCutNemesis(Wan wan, IReadOnlyList<Region> regions, bool isOneWay, Func<Task> recover)
    : INemesis
{
    private long _blockedBefore;
    private bool _resets;

    public string Name => isOneWay ? "one-way-cut" : "region-cut";

    public bool IsOfNetwork => true;

    public Task<string> BeginAsync(SplitMix64 random)
    {
        string region = regions[random.Next(0, regions.Count)].Name;
        bool blocksSending = !isOneWay || random.Next(0, 2) == 0;
        bool blocksReceiving = !isOneWay || !blocksSending;
        (_blockedBefore, _resets) = (wan.Blocked, random.Next(0, 2) == 0);
        wan.Cut((from, to) => (blocksSending && from == region) || (blocksReceiving && to == region));
        return Task.FromResult(
            isOneWay ? $"{region} cannot {(blocksSending ? "send" : "receive")}" : $"cut off {region}");
    }

    public async Task<bool> EndAsync()
    {
        // Blocked messages are either lost or delivered late.
        if (_resets)
        {
            wan.Reset();
        }

        wan.Heal();
        await recover();
        return wan.Blocked > _blockedBefore;
    }
}
