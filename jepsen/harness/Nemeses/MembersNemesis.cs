using System.Globalization;
using Harness.Drivers;
using KvProcesses.Workloads;
using Replication;

namespace Harness.Nemeses;

/// <summary>Changes the members: a node loses its disk and is replaced by a new one, or leaves and is taken in again
/// as a new one; often the leader dies meanwhile.</summary>
internal sealed class MembersNemesis(IClusterDriver driver) : INemesis
{
    private const int MeanwhileMillisecondsMax = 500;
    private readonly IClusterMembers _members = driver.Members!;
    private Task<bool> _change = Task.FromResult(false);
    private Task _meanwhile = Task.CompletedTask;

    /// <inheritdoc/>
    public string Name => "members";

    /// <inheritdoc/>
    public bool NeedsNetwork => true;

    /// <inheritdoc/>
    public string? Objection { get; private set; }

    /// <inheritdoc/>
    public async Task<string> BeginAsync(SplitMix64 random)
    {
        Objection = null;
        int leader = await ClusterView.LeaderAsync(driver).ConfigureAwait(false);
        int any = driver.Nodes[random.Next(0, driver.Nodes.Count)];
        int victim = leader > 0 && random.Next(0, 3) == 0 ? leader : any;
        int number = _members.NumberOf(victim);
        bool leavesFirst = random.Next(0, 2) == 0;
        bool hasCrash = random.Next(0, 2) == 0;
        TimeSpan moment = TimeSpan.FromMilliseconds(random.Next(0, MeanwhileMillisecondsMax));
        _change = leavesFirst ? LeaveAndReturnAsync(victim, number) : ReplaceAsync(victim, number);
        _meanwhile = hasCrash ? CrashLeaderAsync(victim, moment) : Task.CompletedTask;
        return string.Create(
            CultureInfo.InvariantCulture,
            $"{(leavesFirst ? "remove and take in anew" : "wipe and replace")} {victim} (number {number})"
                + $"{(hasCrash ? ", kill the leader meanwhile" : "")}");
    }

    /// <inheritdoc/>
    public async Task<bool> EndAsync()
    {
        try
        {
            await _meanwhile.ConfigureAwait(false);
            return await _change.ConfigureAwait(false);
        }
        catch (QuorumUnavailableException e)
        {
            Objection = $"The members did not change in time: {e.Message}";
            return false;
        }
    }

    private async Task<bool> ReplaceAsync(int victim, int number)
    {
        await RenewAsync(victim).ConfigureAwait(false);
        return await _members.ChangeAsync(victim, number).ConfigureAwait(false);
    }

    private async Task<bool> LeaveAndReturnAsync(int victim, int number)
    {
        bool hasLeft = await _members.ChangeAsync(null, number).ConfigureAwait(false);
        await RenewAsync(victim).ConfigureAwait(false);
        return await _members.ChangeAsync(victim, null).ConfigureAwait(false) && hasLeft;
    }

    private async Task RenewAsync(int victim)
    {
        await driver.KillAsync(victim).ConfigureAwait(false);
        await driver.WipeAsync(victim).ConfigureAwait(false);
        await driver.StartAsync(victim).ConfigureAwait(false);
    }

    private async Task CrashLeaderAsync(int victim, TimeSpan moment)
    {
        await Task.Delay(moment, CancellationToken.None).ConfigureAwait(false);
        int leader = await ClusterView.LeaderAsync(driver).ConfigureAwait(false);
        if (leader > 0 && leader != victim)
        {
            await driver.KillAsync(leader).ConfigureAwait(false);
            await driver.StartAsync(leader).ConfigureAwait(false);
        }
    }
}
