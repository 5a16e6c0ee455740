using Harness.Drivers;
using KvProcesses.Workloads;

namespace Harness.Nemeses;

/// <summary>Sets the wall clocks of one node, the leader, a minority or all nodes forward or back.</summary>
internal sealed class ClockNemesis(IClusterDriver driver) : INemesis
{
    private const int SecondsMin = 10;
    private const int SecondsMax = 3600;

    // The time that a node tells is cut to seconds and up to one old.
    private static readonly TimeSpan Seen = TimeSpan.FromSeconds(5);

    // libfaketime looks for a jump every one to two seconds, and a node at the time once a second.
    private static readonly TimeSpan SeenWithin = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(200);
    private IReadOnlyList<int> _victims = [];

    /// <inheritdoc/>
    public string Name => "clock";

    /// <inheritdoc/>
    public async Task<string> BeginAsync(SplitMix64 random)
    {
        _victims = await Victims.DrawAsync(driver, random, mayBeAll: true).ConfigureAwait(false);
        List<string> words = [];
        foreach (int node in _victims)
        {
            int ahead = random.Next(SecondsMin, SecondsMax) * (random.Next(0, 2) == 0 ? 1 : -1);
            driver.Clocks!.Jump(node, ahead);
            words.Add($"{node} by {ahead} s");
        }

        return $"clock {string.Join(", ", words)}";
    }

    /// <inheritdoc/>
    public async Task<bool> EndAsync()
    {
        bool hadEffect = _victims.Count > 0;
        foreach (int node in _victims)
        {
            hadEffect &= await ShowsAsync(node, isWrong: true).ConfigureAwait(false);
            driver.Clocks!.Jump(node, 0);
        }

        // To nodes that the next fault restarts, a correction that they have not seen would look like downtime.
        foreach (int node in _victims)
        {
            await ShowsAsync(node, isWrong: false).ConfigureAwait(false);
        }

        return hadEffect;
    }

    private async Task<bool> ShowsAsync(int node, bool isWrong)
    {
        long start = TimeProvider.System.GetTimestamp();
        while (TimeProvider.System.GetElapsedTime(start) < SeenWithin)
        {
            if (await driver.ClockAsync(node).ConfigureAwait(false) is { } time
                && ((time - TimeProvider.System.GetUtcNow()).Duration() > Seen) == isWrong)
            {
                return true;
            }

            await Task.Delay(Pause).ConfigureAwait(false);
        }

        return false;
    }
}
