using System.Diagnostics;
using Replication.Geo;
using Replication.Hosting;
using Replication.Load.Parts;
using Replication.TestSupport;

namespace Replication.Load.Standby;

/// <summary>A primary and a standby cluster with the same stores, and what can be measured on them.</summary>
internal sealed class RegionPair(string program, int nodes, int groups) : IAsyncDisposable
{
    public static readonly TimeSpan Lease = new StandbyOptions().LeaseDuration;

    private const int Writers = 4;

    private static readonly TimeSpan Quiet = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan CpuSample = TimeSpan.FromSeconds(10);

    private readonly CancellationTokenSource _limit = new(TimeSpan.FromMinutes(10));
    private readonly List<Region> _regions = [];

    public int Connections => Primary.Connections + Standby.Connections;

    private Region Primary => _regions[0];

    private Region Standby => _regions[1];

    /// <summary>Starts two unrelated clusters, and writes to every store of the first.</summary>
    public async Task StartAsync()
    {
        _regions.Add(await Region.StartAsync(program, nodes, groups));
        _regions.Add(await Region.StartAsync(program, nodes, groups));
        await Primary.PutEverywhereAsync(_limit.Token);
    }

    /// <summary>Makes the second cluster the standby, and waits for its copies.</summary>
    public async Task PairAsync(bool hasArbiter)
    {
        LinkArbiter? arbiter = null;
        if (hasArbiter)
        {
            _regions.Add(await Region.StartAsync(program, nodes: 1, groups: 1));
            arbiter = new(_regions[^1].Address, "kv", Lease);
        }

        // The groups of a new cluster may still be electing their leaders.
        StandbyDefinition standby = new(Primary.Address) { Target = Standby.Address, Arbiter = arbiter };
        await Wait.RetryAsync(
            () => Standby.Standby.CreateAsync(standby, _limit.Token),
            error => error is LinkException { Error: LinkError.Unavailable });
        await SettleAsync();
    }

    /// <summary>Measures each idle cluster's CPU time, in percent of a core.</summary>
    public async Task<(double Primary, double Standby)> MeasureIdleAsync()
    {
        await Task.Delay(Quiet, _limit.Token);
        (TimeSpan primary, TimeSpan standby) = (Primary.ProcessorTime, Standby.ProcessorTime);
        Stopwatch clock = Stopwatch.StartNew();
        await Task.Delay(CpuSample, _limit.Token);
        return (
            100 * (Primary.ProcessorTime - primary) / clock.Elapsed,
            100 * (Standby.ProcessorTime - standby) / clock.Elapsed);
    }

    /// <summary>Counts the connections after a time without writes.</summary>
    public async Task<int> CountIdleConnectionsAsync()
    {
        await Task.Delay(Quiet, _limit.Token);
        return Connections;
    }

    /// <summary>Counts the most connections that are open while every store is written and copied.</summary>
    public async Task<int> CountBusyConnectionsAsync()
    {
        int most = 0;
        for (int round = 0; round < 3; round++)
        {
            await Primary.PutEverywhereAsync(_limit.Token);
            await Task.Delay(TimeSpan.FromSeconds(1), _limit.Token);
            most = Math.Max(most, Connections);
        }

        return most;
    }

    /// <summary>Measures from the first writer's last acknowledgement until every store has taken a put.</summary>
    public async Task<TimeSpan> SwitchOverAsync()
    {
        await SettleAsync();
        Stopwatch clock = Stopwatch.StartNew();
        using var end = CancellationTokenSource.CreateLinkedTokenSource(_limit.Token);
        Task<TimeSpan[]> writers = Task.WhenAll(Enumerable.Range(0, Writers).Select(WriteAsync));
        await Task.Delay(TimeSpan.FromSeconds(1), _limit.Token);
        TimeSpan resumed = await AwaitWritesAsync(clock, Standby.Standby.SwitchoverAsync(_limit.Token));
        await end.CancelAsync();
        TimeSpan stopped = (await writers).Min();
        PartRun.Require(stopped > TimeSpan.Zero, "The primary took no writes before the switchover.");
        _regions.Reverse(0, 2);
        return resumed - stopped;

        async Task<TimeSpan> WriteAsync(int writer)
        {
            (IKeyValueStore store, TimeSpan last) = (Primary.Stores[writer * groups / Writers], default);
            while (!end.IsCancellationRequested)
            {
                last = await Region.TryPutAsync(store, _limit.Token) ? clock.Elapsed : last;
                await Task.Delay(20, _limit.Token);
            }

            return last;
        }
    }

    /// <summary>Kills the primary, and measures from the command until every store has taken a put.</summary>
    public async Task<TimeSpan> FailOverAsync()
    {
        await SettleAsync();
        await Primary.KillAsync();
        return await AwaitWritesAsync(Stopwatch.StartNew(), Standby.Standby.FailoverAsync(null, _limit.Token));
    }

    /// <summary>Measures from killing the primary until every store has taken a put, without a command.</summary>
    public async Task<TimeSpan> LosePrimaryAsync()
    {
        await SettleAsync();
        return await AwaitWritesAsync(Stopwatch.StartNew(), Primary.KillAsync());
    }

    public async ValueTask DisposeAsync()
    {
        await _limit.CancelAsync();
        foreach (Region region in _regions)
        {
            await region.DisposeAsync();
        }

        _limit.Dispose();
    }

    // A command may return after the writes have resumed. If it fails, they never do.
    private async Task<TimeSpan> AwaitWritesAsync(Stopwatch clock, Task cause)
    {
        Task writes = Standby.PutEverywhereAsync(_limit.Token);
        await await Task.WhenAny(writes, cause);
        await writes;
        TimeSpan resumed = clock.Elapsed;
        await cause;
        return resumed;
    }

    // The refused puts also connect the client, which a running service would have done long before.
    private async Task SettleAsync()
    {
        await Primary.PutEverywhereAsync(_limit.Token);
        foreach ((Region region, Region peer) in new[] { (Standby, Primary), (Primary, Standby) })
        {
            StandbyStatus status;
            while (!IsSettled(status = await region.Standby.GetStatusAsync(_limit.Token)))
            {
                await Task.Delay(250, _limit.Token);
            }

            PartRun.Require(
                !status.Peer!.Endpoints.Except(peer.Address.Endpoints).Any(), $"{status.Peer} bypasses the delay.");
        }

        bool[] taken = await Task.WhenAll(Standby.Stores.Select(store => Region.TryPutAsync(store, _limit.Token)));
        PartRun.Require(!taken.Contains(true), "The standby acknowledged a put.");
    }

    private bool IsSettled(StandbyStatus status) =>
        status.Groups.Count(group => group is { State: CopyState.Copied, Lag: 0 }) == groups
        && (status is not { Role: GeoRole.Standby, Arbiter: not null } || status.FailsOverAutomatically);
}
