using System.Diagnostics;
using Harness.Regions;
using Harness.Workloads;
using Replication;
using Replication.Federation;
using Replication.Testing.Checkers;

namespace Harness.Federation.PostgreSql;

/// <summary>The part of the federation workload that writes to PostgreSQL and reads it through a gateway.</summary>
internal sealed class DatabaseWorkload : IAsyncDisposable
{
    private static readonly string[] Levels = ["linearizable", "bounded:500ms", "bounded:2s", "prefix", "eventual"];

    private WorkloadClient? _observer;

    public DatabaseWorkload(string directory)
    {
        Pair = new(directory);
        Gateway = new(Pair, directory);
    }

    public DatabasePair Pair { get; }

    public DatabaseGateway Gateway { get; }

    /// <inheritdoc cref="IWorkload.Probes"/>
    public IReadOnlyList<Func<WorkloadClient, CancellationToken, Task>> Steps =>
        [Pair.TryWriteAsync, .. Enumerable.Repeat(ReadAsync, 4)];

    public async Task StartAsync()
    {
        await Pair.StartAsync();
        await Gateway.StartAsync();
    }

    /// <param name="observer">The client that records recoveries.</param>
    public Task PrepareAsync(WorkloadClient observer, CancellationToken stop)
    {
        _observer = observer;
        return Task.WhenAll(DatabaseMount.All.Select(mount => Retry.RunAsync($"read {mount.Prefix}", async token =>
        {
            if (await FindUnservedAsync(mount, token) is { } problem)
            {
                throw new ReplicationException(problem);
            }
        }, stop)));
    }

    /// <summary>Records how long it takes until each mount has served all that it can, in one round of reads.</summary>
    /// <param name="down">A server that is still down.</param>
    public Task AwaitRecoveryAsync(string fault, DatabaseServer? down = null) =>
        _observer!.ReadAsync(DatabaseCheck.Recover, HistoryValue.FromText(fault), async () =>
        {
            string?[] problems = await Task.WhenAll(
                DatabaseMount.All.Where(mount => !mount.HasOnly(down?.Name)).Select(AwaitServedAsync));
            return new(HistoryValue.FromText(problems.OfType<string>().FirstOrDefault()));
        });

    public async ValueTask DisposeAsync()
    {
        await Gateway.DisposeAsync();
        await Pair.DisposeAsync();
    }

    private static T Pick<T>(WorkloadClient client, IReadOnlyList<T> all) => all[client.Random.Next(0, all.Count)];

    private static ReadPart PartOf(GatewayCoverage entry) =>
        new(Keys.Text(entry.Range.From), Keys.Text(entry.Range.To), Enum.Parse<CoverageStatus>($"{entry.Status}"))
        {
            Level = entry.Level,
            Staleness = entry.Staleness,
            Reason = entry.Reason is "" ? null : entry.Reason,
        };

    private Task ReadAsync(WorkloadClient client, CancellationToken token)
    {
        string first = Pick(client, DatabaseMount.AllKeys);
        string[] ends = [first, client.Random.Next(0, 4) == 0 ? Pick(client, DatabaseMount.AllKeys) : first];
        Array.Sort(ends, StringComparer.Ordinal);
        string levels = Pick(client, Levels) + (client.Random.Next(0, 2) == 0 ? $",{Pick(client, Levels)}" : "");

        // The optional mounts come first. One is the standby, which refuses strong reads even without a fault.
        PartialResults[] allowed = [.. Enum.GetValues<PartialResults>()
            .Where(partial => partial != PartialResults.Fail || DatabaseMount.Of(ends[0]).IsRequired)];
        ReadRequest request = new(ends[0], ends[1] + '\0', levels, Pick(client, allowed));
        return client.ReadAsync(
            DatabaseCheck.Read, default, async () => new(ReadRecords.Encode(await SendAsync(request, token))),
            ReadRecords.Encode(request));
    }

    private async Task<string?> AwaitServedAsync(DatabaseMount mount)
    {
        long start = Stopwatch.GetTimestamp();
        string? problem;
        while ((problem = await FindUnservedAsync(mount, CancellationToken.None)) is not null
            && Stopwatch.GetElapsedTime(start) < 2 * DatabaseCheck.RecoveryLimit)
        {
            await Task.Delay(200);
        }

        return problem;
    }

    // Gets and scans have a circuit for each level, and each must close.
    private async Task<string?> FindUnservedAsync(DatabaseMount mount, CancellationToken token)
    {
        IEnumerable<ReadRequest> round =
            from level in (string[])["linearizable", "bounded:2s", "prefix"]
            where level != "linearizable" || !mount.HasOnly(Pair.Standby.Name)
            from last in (string[])[mount.Keys.First(), mount.Keys.Last()]
            select new ReadRequest(mount.Keys.First(), last + '\0', level, PartialResults.AllowAny);
        foreach (ReadRequest request in round)
        {
            try
            {
                if ((await SendAsync(request, token)).Coverage.Single() is { Status: not CoverageStatus.Ok } part)
                {
                    return $"{request.From} at {request.Levels} is {part.Status}: {part.Reason}";
                }
            }
            catch (Exception error) when (WorkloadClient.IsOfStore(error))
            {
                return $"{request.From} at {request.Levels} fails: {error.Message}";
            }
        }

        return null;
    }

    private async Task<ReadResponse> SendAsync(ReadRequest request, CancellationToken token)
    {
        (ReadConsistency level, var partial) =
            (ReadConsistency.Parse(request.Levels), Enum.Parse<GatewayPartialResults>($"{request.Partial}"));
        if (request.To == request.From + '\0')
        {
            var (value, parts) = await Gateway.Remote.GetAsync(Keys.Bytes(request.From), level, partial, token);
            return new(value.Found ? [new(request.From, Keys.Text(value.Value))] : [], [.. parts.Select(PartOf)]);
        }

        var (page, coverage) =
            await Gateway.Remote.ReadRangeAsync(new(new KeyRange(request.From, request.To)), level, partial, token);
        return new(
            [.. page.Items.Select(item => new ReadItem(Keys.Text(item.Key), Keys.Text(item.Value)))],
            [.. coverage.Select(PartOf)], page.HasMore);
    }
}
