using Harness.Drivers;
using KvProcesses.Workloads;
using Replication.Cli;

namespace Harness.Nemeses;

/// <summary>Fills the disk of one node, the leader or a minority: below the reserve that nodes keep, where they must
/// refuse writes, or to the last byte, where they may stop by themselves.</summary>
internal sealed class FullDiskNemesis(IClusterDriver driver) : INemesis
{
    private const long BelowReserveBytes = 64 << 20;
    private const string Said = "less than the reserve";
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);
    private readonly List<(int Node, LogTail Log)> _full = [];

    /// <inheritdoc/>
    public string Name => "disk-full";

    /// <inheritdoc/>
    public async Task<string> BeginAsync(SplitMix64 random)
    {
        IReadOnlyList<int> victims = await Victims.DrawAsync(driver, random, mayBeAll: false).ConfigureAwait(false);
        long freeBytes = random.Next(0, 2) * BelowReserveBytes;
        foreach (int node in victims.Where(driver.IsRunning))
        {
            _full.Add((node, new LogTail(driver.LogOf(node))));
            driver.MayFail(node, true);
            driver.Disks!.Fill(node, freeBytes);
        }

        string how = freeBytes == 0 ? "to the last byte" : "below the reserve";
        return $"disk-full {how} {string.Join(' ', _full.Select(full => full.Node))}";
    }

    /// <inheritdoc/>
    public async Task<bool> EndAsync()
    {
        bool hadEffect = _full.Count > 0;
        foreach ((int node, LogTail log) in _full)
        {
            // A node that is short of CPU time may not have looked at its disk yet.
            using CancellationTokenSource limit = new(Patience);
            while (driver.IsRunning(node) && !log.Contains(Said) && !limit.IsCancellationRequested)
            {
                await Task.Delay(100, CancellationToken.None).ConfigureAwait(false);
            }

            driver.Disks!.Free(node);
            int? code = await Revival.OfAsync(driver, node).ConfigureAwait(false);
            hadEffect &= code == (int)ExitCode.StorageFailed || log.Contains(Said);
        }

        _full.Clear();
        return hadEffect;
    }
}
