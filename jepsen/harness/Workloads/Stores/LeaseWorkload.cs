using System.Diagnostics;
using KvProcesses.Workloads;
using Replication;
using Replication.Testing.Checkers;

namespace Harness.Workloads.Stores;

/// <summary>Grants leases with keys, and renews, revokes or abandons them at random. A third of the clients contend for
/// locks instead.</summary>
internal sealed class LeaseWorkload : StoreWorkload
{
    // Includes leases around their expiry, so that renewals race with it.
    private const int RecentLeases = 64;
    private const int MaxTtlMilliseconds = 3000;
    private static readonly TimeSpan Grace = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);
    private readonly LockClients _locks = new();
    private readonly List<long> _leases = [];

    public override string Model => "leases-and-locks";

    // The checker times expiry from the first "healed" operation.
    public override bool CanResume => false;

    public override Task StepAsync(WorkloadClient client, CancellationToken cancellationToken)
    {
        if (client.Number % 3 == 0)
        {
            return _locks.StepAsync(client, cancellationToken);
        }

        SplitMix64 random = client.Random;
        TimeSpan ttl = TimeSpan.FromMilliseconds(random.Next(1000, MaxTtlMilliseconds));
        long id = RecentLease(random);
        return (id == 0 ? 0 : random.Next(0, 100)) switch
        {
            < 8 => GrantAsync(client, ttl, cancellationToken),
            < 12 => WriteAsync(client, [TxnOperation.Put(Key(random), UniqueValue(), ttl)], null, cancellationToken),
            < 15 => client.WriteAsync("revoke", id, default, async () =>
                Existed(await client.Store.RevokeLeaseAsync(id, cancellationToken))),
            < 40 => client.WriteAsync("keep-alive", id, default, async () =>
                Existed(await client.Store.KeepAliveAsync(id, cancellationToken) is not null)),
            < 70 => MayExistAsync(client, id, cancellationToken),
            _ => ScanAsync(
                client, KeyRange.Prefix($"s/{random.Next(0, 10)}"), ReadConsistency.Linearizable, null,
                cancellationToken),
        };
    }

    /// <summary>Waits until all keys and leases are gone, or overdue.</summary>
    public override async Task ReadAllAsync(WorkloadClient client, CancellationToken cancellationToken)
    {
        await client.ReadAsync("healed", default, () => Task.FromResult<Answer>(default), StoreValues.Duration(Grace));
        Stopwatch sinceHealed = Stopwatch.StartNew();
        await PollAsync(async () =>
            (await ScanAsync(client, AllKeys, ReadConsistency.Linearizable, null, cancellationToken))?.Count != 0);
        foreach (long id in _leases)
        {
            await PollAsync(() => MayExistAsync(client, id, cancellationToken));
        }

        await base.ReadAllAsync(client, cancellationToken);

        async Task PollAsync(Func<Task<bool>> remains)
        {
            while (await remains() && (sinceHealed.Elapsed - Grace).TotalMilliseconds < 2 * MaxTtlMilliseconds)
            {
                await Task.Delay(PollInterval, CancellationToken.None);
            }
        }
    }

    public override Verdict Coverage(History history)
    {
        ILookup<string, Operation> ok =
            history.Operations.Where(call => call.Outcome == HistoryEventType.Ok).ToLookup(call => call.F);
        HashSet<HistoryValue> released =
            [.. history.Operations.Where(call => call.F == "release").Select(call => call.Argument)];
        (string What, int Count)[] counts =
        [
            ("renewals", ok["keep-alive"].Count(call => call.Result.Boolean)),
            ("refused renewals", ok["keep-alive"].Count(call => !call.Result.Boolean)),
            ("writes by lock holders", ok["fenced"].Count(call => call.Result.Boolean)),
            ("refused writes by expired holders",
                ok["fenced"].Count(call => !call.Result.Boolean && !released.Contains(call.Argument))),
        ];
        string text = $"{string.Join(", ", counts.Select(each => $"{each.Count} {each.What}"))}.";
        return counts.All(each => each.Count > 0) ? Verdict.Valid(text) : Verdict.Unknown($"Too few cases: {text}");
    }

    // All keys fit in one page. Some are overwritten, which moves them to another lease.
    private static string Key(SplitMix64 random) => $"s/{random.Next(0, 1000):d3}";

    private static Receipt Existed(bool existed) => Receipt.Committed(HistoryValue.FromBoolean(existed));

    private static async Task<bool> MayExistAsync(WorkloadClient client, long id, CancellationToken cancellationToken)
    {
        bool mayExist = true;
        await client.ReadAsync("lease", id, async () =>
        {
            mayExist = await client.Store.GetLeaseAsync(id, cancellationToken) is not null;
            return new Answer(HistoryValue.FromBoolean(mayExist));
        });
        return mayExist;
    }

    private long RecentLease(SplitMix64 random)
    {
        lock (_leases)
        {
            return _leases.Count == 0 ? 0 : _leases[^random.Next(1, Math.Min(_leases.Count, RecentLeases) + 1)];
        }
    }

    private async Task GrantAsync(WorkloadClient client, TimeSpan ttl, CancellationToken cancellationToken)
    {
        long id = 0;
        await client.WriteAsync("grant", default, StoreValues.Duration(ttl), async () =>
        {
            id = (await client.Store.GrantLeaseAsync(ttl, cancellationToken)).Id;
            return Receipt.Committed(id);
        });
        if (id == 0)
        {
            return;
        }

        lock (_leases)
        {
            _leases.Add(id);
        }

        // Sometimes attaches to an older lease, which may be ending.
        long owner = client.Random.Next(0, 5) == 0 ? RecentLease(client.Random) : id;
        string[] keys = [Key(client.Random), Key(client.Random)];
        await WriteAsync(
            client, [.. keys.Distinct().Select(key => TxnOperation.Put(key, UniqueValue(), leaseId: owner))], null,
            cancellationToken);
    }
}
