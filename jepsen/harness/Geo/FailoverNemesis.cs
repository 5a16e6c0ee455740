using Harness.Nemeses;
using Harness.Proxies;
using Harness.Regions;
using KvProcesses.Workloads;
using Replication.Geo;

namespace Harness.Geo;

/// <summary>Cuts off the primary, which keeps running and keeps its clients, and promotes the standby.</summary>
/// <remarks>Without an arbiter, every second fault compacts the lost history. With one, every second fault keeps
/// requesting the failover, which must be refused until the lease has ended.</remarks>
internal sealed class FailoverNemesis(LinkedPair pair, Wan wan) : INemesis
{
    private Region? _replaced;
    private int _faults;

    public string Name => "failover";

    public bool IsOfNetwork => true;

    public async Task<string> BeginAsync(SplitMix64 random)
    {
        (Region primary, Region standby) = await pair.RecoverAsync();
        _replaced = primary;
        bool isSecond = _faults++ % 2 == 1;
        wan.Isolate(primary.Name);
        await Task.Delay(random.Next(0, 1000));
        if (pair.HasArbiter && !isSecond)
        {
            await Retry.UntilAsync("see an automatic failover", async token =>
                (await standby.Links.GetStatusAsync(token)).Role == GeoRole.Primary);
            return $"automatic failover to {standby.Name}";
        }

        await Retry.RunAsync("fail over", token => standby.Links.FailoverAsync(LinkedPair.Link, token));
        if (pair.HasArbiter)
        {
            return $"requested failover to {standby.Name}";
        }

        bool compacts = isSecond && primary.Log is null;
        await Retry.RunAsync("write to the old primary", async token =>
        {
            await LinkedPair.ProbeAsync(primary, default, token);
            await (compacts ? LinkedPair.CompactAsync(primary, token) : Task.CompletedTask);
        });
        return $"forced failover to {standby.Name}{(compacts ? $", compact {primary.Name}" : "")}";
    }

    public async Task<bool> EndAsync()
    {
        wan.Heal();
        return (await pair.RecoverAsync()).Standby == _replaced;
    }
}
