using Replication.Geo;
using Replication.Testing.Checkers;
using Replication.Testing.Simulation.Probes;
using Replication.Testing.Simulation.Subjects;
using Replication.Testing.Simulation.Workloads;

namespace Replication.Simulation.Links;

/// <summary>A write, with its position, or a linearizable read. The time is in nanoseconds.</summary>
internal sealed record ServedCall(SiteNode Node, int Group, long StartedAt, StorePosition? Write);

/// <summary>Writes and reads at both ends of a link, and records a history for <see cref="GeoCheck"/>.</summary>
internal sealed class GeoClients(GeoWorld world, int store = 0, string link = GeoWorld.Link)
{
    private const int ChangingKeys = 12;

    private static readonly RangeQuery Written = new(KeyRange.Prefix("w")) { KeysOnly = true, Limit = int.MaxValue };

    private readonly OperationRecorder _history = new(world.Timeline);
    private readonly HashSet<(Site Site, long Id)> _reports = [];

    /// <summary>Occurs when a node acknowledges a write, or serves a linearizable read.</summary>
    public event Action<ServedCall>? Served;

    public IReadOnlyList<OperationRecord> Records => _history.Records;

    /// <summary>Gets when the newest acknowledged GeoAcked write began.</summary>
    public long LastGeoAckedAt { get; private set; }

    private IEnumerable<(Site Site, DivergenceReport Report)> UnreadReports =>
        from site in world.Ends
        from report in site.Groups[store].State.Reports
        where !_reports.Contains((site, report.Id)) && !site.Groups[store].RevivedReports.Contains(report.Id)
        select (site, report);

    /// <summary>Starts random operations until a moment. None waits for another.</summary>
    public void RunUntil(long end)
    {
        // The standby must stay empty until it has the link.
        bool isLinked = world.West.State.Version > 0;
        Site site = isLinked ? world.Ends[world.Random.Below(2)] : world.East;
        bool isPrimary = site.State.Role == GeoRole.Primary;
        if (site.Pick(leaderChance: 0.3) is { Machine.PublishedHead: { } } node)
        {
            if (world.Random.Chance(isPrimary ? 0.75 : 0.1))
            {
                Write(node, isGeoAcked: isLinked && world.Random.Chance(0.3));
            }
            else if (isPrimary || world.Random.Chance(0.3))
            {
                bool isStrong = world.Random.Chance(isPrimary ? 0.7 : 0.2);
                Read(node, "read", site, isStrong ? ReadConsistency.Linearizable : ReadConsistency.ConsistentPrefix);
            }

            SampleRpo(node);
        }

        if (world.Timeline.Now < end)
        {
            long mean = 1000 / world.East.Cluster.Config.OperationsPerSecond;
            world.After(1 + world.Random.Exponential(mean), () => RunUntil(end));
        }
    }

    public void SampleRpo(SiteNode node)
    {
        if (node.Machine.PublishedHead is { Geo.Role: GeoRole.Standby, HasData: true })
        {
            Record(node, "rpo", async () =>
            {
                TimeSpan? rpo = node.Links.Staleness;
                KeyValuePage page = await node.Store
                    .ReadRangeAsync(Written with { Limit = 1 }, ReadConsistency.Eventual).ConfigureAwait(false);
                return GeoValues.Rpo(page.Position, rpo);
            });
        }
    }

    /// <summary>Creates a new key, and changes up to two others in the same transaction.</summary>
    public void Write(SiteNode node, bool isGeoAcked)
    {
        (string key, long start) = ($"w{Records.Count}", world.Timeline.Now);
        byte[] padding = new byte[world.East.Cluster.Config.PaddingBytes];
        KeyValueTransaction transaction = new KeyValueTransaction().Then(TxnOperation.Put(key, padding));
        for (int count = world.Random.Below(3); count > 0; count--)
        {
            // The largest revisions need several entries on the standby.
            byte[] value = new byte[world.Random.Chance(0.02) ? 5_000 : world.Random.LogBetween(1, 400)];
            world.Random.Fill(value);
            string other = $"{PrefixOracle.Prefix}{world.Random.Below(ChangingKeys)}";
            transaction.Then(world.Random.Chance(0.25) ? TxnOperation.Delete(other)
                : TxnOperation.Put(other, value, world.Random.Chance(0.2) ? TimeSpan.FromSeconds(1) : null));
        }

        CommitOptions options = new() { Durability = isGeoAcked ? WriteDurability.GeoAcked(link) : default };
        Record(node, "write", CommitAsync, GeoValues.Write(key, isGeoAcked));

        async Task<HistoryValue?> CommitAsync()
        {
            TransactionResult result = await node.Store.TryCommitAsync(transaction, options).ConfigureAwait(false);
            if (result.Outcome != WriteOutcome.Committed)
            {
                return result.Outcome == WriteOutcome.Rejected ? HistoryValue.Null : default(HistoryValue?);
            }

            LastGeoAckedAt = Math.Max(LastGeoAckedAt, isGeoAcked ? start : 0);
            Served?.Invoke(new(node, store, start, result.Position));
            return GeoValues.Position(result.Position);
        }
    }

    public void Read(SiteNode node, string name, Site site, ReadConsistency level)
    {
        long start = world.Timeline.Now;
        Record(node, name, ReadAsync, key: HistoryValue.FromText(site.Name));

        async Task<HistoryValue?> ReadAsync()
        {
            KeyValuePage page = await node.Store.ReadRangeAsync(Written, level).ConfigureAwait(false);
            if (page.Level == ReadLevel.Linearizable)
            {
                Served?.Invoke(new(node, store, start, Write: null));
            }

            return GeoValues.State(page);
        }
    }

    /// <summary>Starts to read the divergence reports that the history lacks. Returns whether it has them all.
    /// </summary>
    public bool ReadReports()
    {
        foreach ((Site site, DivergenceReport report) in UnreadReports)
        {
            if (site.Groups[store].Leader is not { } node)
            {
                continue;
            }

            Record(node, "report", async () =>
            {
                List<DivergentChange> changes =
                    await node.Links.Operator.ReadDivergenceAsync(report.Id).ToListAsync().ConfigureAwait(false);
                _reports.Add((site, report.Id));
                site.Cluster.Probes.Reached(report.IsComplete ? Probe.DivergenceListed : Probe.DivergenceCompacted);
                return GeoValues.Report(report, changes);
            });
        }

        return !UnreadReports.Any();
    }

    /// <summary>Runs an operation on a node. It returns its result, <see cref="HistoryValue.Null"/> if it had no
    /// effect, or null if that is unknown.</summary>
    public void Record(
        SiteNode node,
        string name,
        Func<Task<HistoryValue?>> operation,
        HistoryValue argument = default,
        HistoryValue key = default)
    {
        StateMachineRecord record = _history.Begin(name, key, argument, node.Process.Node.Number);
        _ = world.RunAsync(node.Process, async () =>
        {
            HistoryValue? result;
            try
            {
                result = await operation().ConfigureAwait(false);
            }
            catch (NotPrimaryException)
            {
                result = HistoryValue.Null;
            }

            if (result is { } value)
            {
                _history.End(record, value, isOk: !value.IsNull);
            }
        });
    }
}
