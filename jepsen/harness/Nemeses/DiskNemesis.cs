using System.Globalization;
using Harness.Drivers;
using KvProcesses.Processes;
using KvProcesses.Workloads;
using Replication.Cli;

namespace Harness.Nemeses;

/// <summary>Makes writes and flushes to the disk of one node, the leader or a minority slow, or all of them fail, or
/// the flushes alone.</summary>
/// <remarks>The first failure and every second one after it hit only the flushes of the log's segments. No thread may
/// flush them again. The exit code does not show this: a node that ignores an error still stops at a later one, on
/// another code path.</remarks>
/// <param name="driver">Has the nodes, as processes of this machine.</param>
/// <param name="fails">Whether they fail, with an error of the disk or a full one: such a node must stop by
/// itself.</param>
internal sealed class DiskNemesis(IClusterDriver driver, bool fails) : INemesis
{
    private const int DelayMillisecondsMin = 20;
    private const int DelayMillisecondsMax = 200;
    private const string NodeFaultedEvent = "Replication[1006]";
    private static readonly TimeSpan StopPatience = TimeSpan.FromSeconds(10);
    private readonly List<(Tracer Tracer, TaskCompletionSource End, Task Detached)> _tracers = [];
    private readonly List<string> _objections = [];
    private int _faults;
    private bool _isLogOnly;

    /// <inheritdoc/>
    public string Name => fails ? "disk-error" : "slow-disk";

    /// <inheritdoc/>
    /// <remarks>A node that hears of nothing writes nothing.</remarks>
    public bool NeedsNetwork => true;

    /// <inheritdoc/>
    public string? Objection => _objections.Count == 0 ? null : string.Join(' ', _objections);

    /// <inheritdoc/>
    public async Task<string> BeginAsync(SplitMix64 random)
    {
        IReadOnlyList<int> victims = await Victims.DrawAsync(driver, random, mayBeAll: false).ConfigureAwait(false);
        string change = fails ? random.Next(0, 2) == 0 ? "error=EIO" : "error=ENOSPC"
            : string.Create(CultureInfo.InvariantCulture,
                $"delay_exit={random.Next(DelayMillisecondsMin, DelayMillisecondsMax) * 1000}");
        _isLogOnly = fails && _faults % 2 == 0;
        _faults++;
        string calls = _isLogOnly || (fails && random.Next(0, 2) == 0) ? Tracer.Flushes : Tracer.WritesAndFlushes;
        _objections.Clear();
        foreach (int node in victims.Where(driver.IsRunning))
        {
            driver.MayFail(node, fails);
            string[] files = _isLogOnly ? Directory.GetFiles(Path.Combine(driver.DataOf(node), "wal"), "log.*") : [];
            LogTail log = new(driver.LogOf(node));
            Tracer tracer = Tracer.Attach(node, driver.ProcessIdOf(node), driver.LogOf(node), calls, change, files);
            TaskCompletionSource end = new();
            _tracers.Add((tracer, end, DetachAsync(tracer, log, end.Task)));
        }

        return $"{Name} {calls}{(_isLogOnly ? " of the log" : "")} {change} {string.Join(' ', victims)}";
    }

    /// <inheritdoc/>
    public async Task<bool> EndAsync()
    {
        bool hadEffect = _tracers.Count > 0;
        foreach ((Tracer tracer, TaskCompletionSource end, Task detached) in _tracers)
        {
            if (fails)
            {
                await driver.ExitCodeAsync(tracer.Node, StopPatience).ConfigureAwait(false);
            }

            end.SetResult();
            await detached.ConfigureAwait(false);
            bool wasHit = tracer.Hits > 0;
            if (_isLogOnly && tracer.MaxHitsPerThread > 1)
            {
                _objections.Add($"Node {tracer.Node} flushed its log again after a flush had failed.");
            }

            tracer.Dispose();
            hadEffect &= wasHit && (!fails || await HasStoppedAsync(tracer.Node).ConfigureAwait(false));
            await Revival.OfAsync(driver, tracer.Node).ConfigureAwait(false);
        }

        _tracers.Clear();
        return hadEffect;
    }

    // strace stops a node at every system call. On a busy machine, that makes it miss its deadline for shutting down.
    private static async Task DetachAsync(Tracer tracer, LogTail log, Task end)
    {
        while (!end.IsCompleted && !log.Contains(NodeFaultedEvent))
        {
            await Task.Delay(100).ConfigureAwait(false);
        }

        await tracer.DetachAsync().ConfigureAwait(false);
    }

    private async Task<bool> HasStoppedAsync(int node)
    {
        int? code = await driver.ExitCodeAsync(node, StopPatience).ConfigureAwait(false);
        if (code is null)
        {
            _objections.Add($"Node {node} went on though its disk had failed.");
        }

        return code == (int)ExitCode.StorageFailed;
    }
}
