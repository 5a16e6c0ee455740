using System.Diagnostics;
using KvProcesses.Clients;
using KvProcesses.Processes;
using KvProcesses.Verification;
using KvProcesses.Workloads;

namespace Harness.Kill;

/// <summary>The kill test: constant load, SIGKILL to all nodes at a random moment, restart, read back, compare the
/// replicas. Or the members change meanwhile, and the kills are aimed: <see cref="ChangeKills"/>.</summary>
internal sealed class KillTest(KillOptions options, string directory, Action<string> say)
{
    private const int MoreRoundsMax = 12;
    private static readonly TimeSpan LeaderTimeout = TimeSpan.FromSeconds(30);
    private readonly SplitMix64 _random = new(options.Seed);
    private readonly WriteLedger _ledger = new(options.Keys);

    /// <summary>Runs all rounds; the same cluster and the same keys live through all of them.</summary>
    /// <returns>How many rounds failed, and how many aims were never hit.</returns>
    public async Task<int> RunAsync()
    {
        say($"seed {options.Seed}, {options.Rounds} rounds, {options.Clients} clients, {options.Keys} keys of "
            + $"{options.ValueBytes} bytes");
        await using NodeCluster cluster = await NodeCluster.InitializeAsync(new NodeClusterOptions
        {
            Directory = directory,
            Options = options.ChangesMembers ? ChangeKills.NodeOptions(options) : [],
        });
        await cluster.StartAllAsync();
        ChangeKills? changes = options.ChangesMembers ? new ChangeKills(cluster, _random) : null;
        int failed = 0;
        int rounds = 0;
        while (rounds < options.Rounds || (changes?.Missed.Count > 0 && rounds < options.Rounds + MoreRoundsMax))
        {
            KillRound round = await RoundAsync(++rounds, cluster, changes);
            IReadOnlyList<string> faults = round.Faults(options.MinimumAcknowledged);
            say($"{round}{(faults.Count == 0 ? "" : "  FAILED: " + string.Join("; ", faults))}");
            failed += faults.Count == 0 ? 0 : 1;
        }

        say($"{rounds - failed} of {rounds} rounds good; {_ledger.Acknowledged} acknowledged, "
            + $"{_ledger.Indeterminate} indeterminate, "
            + $"{_ledger.Rejected} rejected writes; {(failed == 0 ? "0 lost" : "FAILED")}");
        if (changes is not null)
        {
            say($"{changes}{(changes.Missed.Count == 0 ? "" : "  FAILED: an aim that was never hit proves nothing")}");
            failed += changes.Missed.Count;
        }

        return failed;
    }

    private async Task<KillRound> RoundAsync(int number, NodeCluster cluster, ChangeKills? changes)
    {
        // A client of its own: in time none of the first nodes is left.
        using ClusterClient client = new(cluster);
        StampedLoad load = new(client, _ledger, options.ValueBytes);
        await client.WaitForLeaderAsync(LeaderTimeout);
        await (changes is not null && number == 1 ? FillAsync(load) : Task.CompletedTask);
        LoadCounters counters = load.Counters;
        using CancellationTokenSource stop = new();
        Task clients = load.RunAsync(options.Clients, 0.2, r => DrawKey(r, number), _random.Next(), stop.Token);
        (TimeSpan moment, long inFlight, TimeSpan idle) = (default, 0, default);
        AimedKill? aimed = null;
        try
        {
            await AcknowledgedAsync(counters, 1);
            long began = Stopwatch.GetTimestamp();
            await Task.Delay(changes is null ? Draw(options.Moment.Earliest, options.Moment.Latest) : TimeSpan.Zero);
            await AcknowledgedAsync(counters, options.MinimumAcknowledged);
            if (changes is null)
            {
                await KillAsync(cluster.NodeIds);
            }
            else
            {
                aimed = await changes.RoundAsync(client, KillAsync);
            }

            async Task<bool> KillAsync(IReadOnlyList<int> nodes)
            {
                moment = Stopwatch.GetElapsedTime(began);
                inFlight = counters.WritesInFlight;
                idle = Stopwatch.GetElapsedTime(counters.LastAcknowledged);
                await cluster.KillAsync(nodes);
                return inFlight > 0;
            }
        }
        finally
        {
            await stop.CancelAsync();
            await clients;
        }

        await cluster.StartAllAsync();
        await client.WaitForLeaderAsync(LeaderTimeout);
        using CancellationTokenSource limit = new(TimeSpan.FromMinutes(2));
        VerificationReport report =
            await new ReadBack(client, _ledger, StampedLoad.KeyName).RunAsync(options.Clients, limit.Token);
        return new KillRound
        {
            Number = number,
            Moment = moment,
            Acknowledged = counters.Writes.Count,
            InFlight = inFlight,
            Idle = idle,
            Aimed = aimed,
            Report = report,
            Replicas = await ReplicaContent.ReadAllAsync(client, cluster.NodeIds, limit.Token),
            StaleReads = counters.StaleReads,
        };
    }

    private async Task FillAsync(StampedLoad load)
    {
        using CancellationTokenSource limit = new(TimeSpan.FromMinutes(10));
        await load.WriteAllAsync(options.Clients, limit.Token);
        load.ResetCounters();
    }

    /// <summary>Waits until so many writes of the round are acknowledged: on a slow machine a drawn moment may come too
    /// early to prove anything.</summary>
    private static async Task AcknowledgedAsync(LoadCounters counters, int count)
    {
        long began = Stopwatch.GetTimestamp();
        while (counters.Writes.Count < count || counters.LastAcknowledged == 0)
        {
            if (Stopwatch.GetElapsedTime(began) > LeaderTimeout)
            {
                throw new TimeoutException($"Only {counters.Writes.Count} of {count} writes were acknowledged within "
                    + $"{LeaderTimeout.TotalSeconds} s.");
            }

            await Task.Delay(5);
        }
    }

    // While members change each round leaves half of the keys alone: they reach a new node by the snapshot only.
    private int DrawKey(SplitMix64 random, int round) => options.ChangesMembers
        ? ((round % 2 * (options.Keys / 2)) + random.Next(0, (options.Keys + 1) / 2)) % options.Keys
        : random.Next(0, options.Keys);

    private TimeSpan Draw(TimeSpan earliest, TimeSpan latest) => earliest
        + ((latest - earliest) * _random.NextDouble());
}
