using System.Diagnostics;
using Replication.Geo;
using Replication.Load.Standby;
using Replication.Load.Systems;

namespace Replication.Load.Parts;

/// <summary>Compares the rate at which a standby in another region catches up with that of the primary's writes.
/// </summary>
internal sealed class StandbyPart(PartRun run, CopiedData data, ReplicationSystem source, ReplicationSystem target)
{
    private const double RoundTripMilliseconds = 60;
    private const int Passes = 3;
    private const string Link = "far";

    public static async Task RunAsync(PartRun run, CopiedData data)
    {
        // A first copy needs an empty group, so each pass has its own. The first one warms up.
        string[] groups = [.. Enumerable.Range(0, run.Count(Passes) + 1).Select(pass => $"pass{pass}")];
        string[] options = data.IsLog ? ["--logs", string.Join(',', groups)] : [];
        foreach ((string name, string build) in new[] { ("baseline", run.Baseline), ("replication", run.Tool) })
        {
            StandbyPart part = new(run, data, await StartAsync(build), await StartAsync(build));
            foreach (string group in groups)
            {
                await part.MeasureAsync(group, group == groups[0] ? "warm-up" : name, isLast: group == groups[^1]);
            }

            await run.StopAllAsync();
        }

        Task<ReplicationSystem> StartAsync(string build) => run.StartAsync(
            new ReplicationSystem(run.Options, build) { NodeOptions = options, IdleStores = data.IsLog ? [] : groups });
    }

    private static async Task<ReplicationClient> ConnectAsync(ReplicationSystem system, string group) => new(new()
    {
        Endpoints = { await system.LeadFromFirstNodeAsync(group) },
        CallTimeout = TimeSpan.FromMinutes(1),
    });

    // Nodes that are still compiling may not respond in time.
    private static async Task CreateAsync(GroupLinks links, LinkDefinition link, int retries = 3)
    {
        try
        {
            await links.CreateAsync(link);
        }
        catch (LinkException error) when (error.Error == LinkError.Unavailable && retries > 0)
        {
            await CreateAsync(links, link, retries - 1);
        }
    }

    private async Task MeasureAsync(string group, string name, bool isLast)
    {
        int count = run.Count(data.Count);
        using ReplicationClient primary = await ConnectAsync(source, group);
        using ReplicationClient standby = await ConnectAsync(target, group);
        GroupLinks links = standby.Links(group);
        LinkDefinition link = new(Link, await DistantAsync(source)) { Target = await DistantAsync(target) };

        await data.WriteAsync(primary, group, 0, count);
        await CopyAsync("copy", () => CreateAsync(links, link));
        await links.PauseAsync(Link);
        await run.SettleAsync();
        await TimeAsync("writes", () => data.WriteAsync(primary, group, count, count));
        await CopyAsync("backlog", () => links.ResumeAsync(Link));
        if (isLast)
        {
            await data.VerifyAsync(standby, group, 2 * count);
            await MeasureRpoAsync(links, name, first => data.WriteAsync(primary, group, first, CopiedData.BatchSize));
        }

        await links.DeleteAsync(Link);

        async Task<ClusterAddress> DistantAsync(ReplicationSystem system) =>
            new([system.Injector.Through(await system.LeaderAsync(group), RoundTripMilliseconds)]);

        // The copy begins with the last step of its command. The steps before it take a fixed number of round trips.
        async Task CopyAsync(string figure, Func<Task> start)
        {
            long revision = (await primary.Links(group).GetStatusAsync()).Revision;
            long carried = source.Injector.CarriedBytes;
            await run.SettleAsync();
            Stopwatch clock = Stopwatch.StartNew();
            await start();
            run.Record($"{data.Name}/{figure}/{name}/command-ms", clock.Elapsed.TotalMilliseconds);
            await TimeAsync(figure, async () =>
            {
                using CancellationTokenSource limit = new(TimeSpan.FromMinutes(2));
                while (await links.GetStatusAsync() is var status && (status.IsSeeding || status.Revision < revision))
                {
                    await Task.Delay(20, limit.Token);
                }
            });
            run.Record($"{data.Name}/{figure}/{name}/bytes", (source.Injector.CarriedBytes - carried) / (double)count);
        }

        async Task TimeAsync(string figure, Func<Task> work)
        {
            figure = $"{data.Name}/{figure}/{name}";
            Stopwatch clock = Stopwatch.StartNew();
            (TimeSpan sent, TimeSpan received) = (source.Times().All, target.Times().All);
            await work();
            run.Record(figure, count / clock.Elapsed.TotalSeconds);
            run.Record(figure + "/primary-cpu", (source.Times().All - sent).TotalMicroseconds / count);
            run.Record(figure + "/standby-cpu", (target.Times().All - received).TotalMicroseconds / count);
        }
    }

    // The standby reports its RPO, while batches start at a quarter of the measured rate of writes.
    private async Task MeasureRpoAsync(GroupLinks links, string name, Func<int, Task> writeBatch)
    {
        double rate = SystemReport.Median(run.Samples[$"{data.Name}/writes/{name}"]) / 4;
        await run.SettleAsync();
        using CancellationTokenSource limit = new(TimeSpan.FromMinutes(2));
        while (!(await RpoAsync() < TimeSpan.FromSeconds(1)))
        {
            await Task.Delay(20, limit.Token);
        }

        Task writing = WriteAsync();
        TimeSpan highest = TimeSpan.Zero;
        while (!writing.IsCompleted)
        {
            TimeSpan rpo = await RpoAsync() ?? throw new InvalidOperationException($"The RPO of {name} is unknown.");
            highest = rpo > highest ? rpo : highest;
            await Task.Delay(20, limit.Token);
        }

        await writing;
        run.Record($"{data.Name}/rpo/{name}", highest.TotalSeconds);

        async Task<TimeSpan?> RpoAsync() => (await links.GetStatusAsync()).Links[0].Rpo;

        async Task WriteAsync()
        {
            List<Task> batches = [];
            for (Stopwatch clock = Stopwatch.StartNew(); clock.Elapsed < run.Seconds(10);)
            {
                int started = batches.Count * CopiedData.BatchSize;
                if (started < clock.Elapsed.TotalSeconds * rate)
                {
                    batches.Add(writeBatch((2 * run.Count(data.Count)) + started));
                }
                else
                {
                    await Task.Delay(1, limit.Token);
                }
            }

            await Task.WhenAll(batches);
        }
    }
}
