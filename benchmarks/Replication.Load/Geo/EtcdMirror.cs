using System.Diagnostics;
using Replication.Load.Etcd;
using Replication.Load.Measuring;
using Replication.Load.Systems;

namespace Replication.Load.Geo;

/// <summary>Measures how fast <c>etcdctl make-mirror</c> drains a backlog between two clusters' leaders.</summary>
internal static class EtcdMirror
{
    private const int Changes = 5_000;

    /// <summary>Prints and returns the median changes per second.</summary>
    public static async Task<double> MeasureAsync(string directory, int passes)
    {
        await using EtcdSystem source = new(LoadOptions.Parse([])), target = new(LoadOptions.Parse([]));
        await Task.WhenAll(
            source.StartAsync(Path.Combine(directory, "etcd-source")),
            target.StartAsync(Path.Combine(directory, "etcd-target")));
        (EtcdProcess from, EtcdProcess to) = (await source.WaitForLeaderAsync(), await target.WaitForLeaderAsync());
        using IClients writers = await source.ConnectAsync(new(StoreCall.Put, new(GeoLoad.Writers, 0), 256));
        using Process mirror = ServerProcess.Start(
            [],
            [
                "etcdctl", "make-mirror", "--prefix", "key", "--endpoints", from.ClientAddress.Authority,
                to.ClientAddress.Authority,
            ],
            start => start.RedirectStandardOutput = true);
        try
        {
            // After this put has arrived, the mirror follows a watch and both revisions count the same changes.
            await PutAsync(0);
            await GeoLoad.UntilAsync("make-mirror to start", async () => await RevisionAsync(to) > 1);
            List<double> rates = [];
            while (rates.Count < passes)
            {
                int left = Changes;
                await GeoLoad.SaturateAsync(() => Interlocked.Decrement(ref left) >= 0, PutAsync);
                rates.Add(await DrainAsync(to, await RevisionAsync(from)));
            }

            GeoBenchmark.Print(
                $"`etcdctl make-mirror`, etcd {(await to.TryStatusAsync())?.Version}, no delay",
                GeoBenchmark.Spread(rates, " changes/s"));
            return SystemReport.Median(rates);
        }
        finally
        {
            mirror.Kill();
            await mirror.WaitForExitAsync();
        }

        Task PutAsync(int writer) => writers.PutAsync(writer, GeoLoad.NextKey(), GeoLoad.NextValue());
    }

    private static async Task<double> DrainAsync(EtcdProcess target, long end)
    {
        long backlog = end - await RevisionAsync(target);
        Stopwatch clock = Stopwatch.StartNew();
        await GeoLoad.UntilAsync("make-mirror to catch up", async () =>
        {
            // Each poll opens a connection, which takes CPU time from etcd.
            await Task.Delay(50);
            return await RevisionAsync(target) >= end;
        });
        return backlog >= Changes / 4 ? backlog / clock.Elapsed.TotalSeconds : throw new InvalidOperationException(
            $"make-mirror fell only {backlog} changes behind, which is too few to measure its speed.");
    }

    private static async Task<long> RevisionAsync(EtcdProcess node)
    {
        long? revision = null;
        await GeoLoad.UntilAsync("etcd's status", async () =>
            (revision = (await node.TryStatusAsync())?.Header.Revision) is not null);
        return revision!.Value;
    }
}
