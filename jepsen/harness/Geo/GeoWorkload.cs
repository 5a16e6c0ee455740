using Harness.Regions;
using Harness.Workloads;
using Replication;
using Replication.Geo;
using Replication.Testing.Checkers;

namespace Harness.Geo;

/// <summary>Records the operations of <see cref="GeoCheck"/>. Each client stays in its region and believes what a
/// node there says about its role, so a replaced primary keeps getting writes.</summary>
internal sealed class GeoWorkload(LinkedPair pair, bool forcesFailover) : IWorkload
{
    // A read lists all keys, so reads become rarer as the store grows.
    private const double ListedKeysPerStep = 80;
    private const double MaxReadShare = 0.3;
    private const int StandbyStepsPerWrite = 50;

    private static readonly RangeQuery AllKeys = new(KeyRange.Prefix("w")) { KeysOnly = true, Limit = int.MaxValue };
    private long _writes;
    private long _standbySteps;

    public string Model => forcesFailover ? "geo-forced-failover" : "geo";

    // The checker requires all final reads to be equal.
    public bool CanResume => false;

    public Task PrepareAsync(WorkloadClient client, CancellationToken cancellationToken) =>
        pair.CreateAsync(cancellationToken);

    public async Task StepAsync(WorkloadClient client, CancellationToken cancellationToken)
    {
        Region region = pair.Regions.Single(each => each.Driver == client.Targets.Driver);
        int node = client.Targets.Nodes[client.Random.Next(0, client.Targets.Nodes.Count)];
        if (!region.Driver.IsRunning(node) || await RoleAsync(region, node, cancellationToken) is not { } role)
        {
            return;
        }

        bool isStandby = role == GeoRole.Standby;
        if (client.Random.NextDouble() < Math.Min(MaxReadShare, ListedKeysPerStep / Interlocked.Read(ref _writes)))
        {
            ReadConsistency level = isStandby || client.Random.Next(0, 3) == 0
                ? ReadConsistency.ConsistentPrefix : ReadConsistency.Linearizable;
            await ReadAsync(client, "read", region, node, level, cancellationToken);
        }
        else if (isStandby && Interlocked.Increment(ref _standbySteps) % StandbyStepsPerWrite != 0)
        {
            await client.ReadAsync("rpo", NameOf(region), () => SampleRpoAsync(region, node, cancellationToken));
        }
        else
        {
            await WriteAsync(client, region, cancellationToken);
        }
    }

    public async Task ReadAllAsync(WorkloadClient client, CancellationToken cancellationToken)
    {
        SessionToken? end = null;
        await client.ReadAsync("recover", default, async () =>
        {
            (Region primary, _) = await pair.RecoverAsync(cancellationToken);
            end = (await primary.Store.GetAsync(Keys.Bytes(LinkedPair.ProbeKey), default, cancellationToken))
                .SessionToken;
            return default;
        });
        foreach (Region region in end is null ? [] : pair.Regions)
        {
            foreach (int node in region.Driver.Nodes)
            {
                await ReadAsync(client, "final", region, node, ReadConsistency.Session(end!), cancellationToken);
            }

            await ReadReportsAsync(client, region, cancellationToken);
        }
    }

    /// <summary>Requires a forced failover to fail the rules that an arbiter must pass.</summary>
    public Verdict? Coverage(History history) => !forcesFailover ? null
        : GeoCheck.Check(history, isSinglePrimary: true).Validity == Validity.Invalid
            ? Verdict.Valid("The forced failover fails the check for a single primary, as it should.")
            : Verdict.Unknown("No client saw two primaries during the forced failover.");

    public IEnumerable<Access> AccessesOf(Operation operation) =>
        operation.F is "read" or "write" ? [new Access(default, operation.F == "read")] : [];

    private static HistoryValue NameOf(Region region) => HistoryValue.FromText(region.Name);

    private static async Task<GeoRole?> RoleAsync(Region region, int node, CancellationToken token)
    {
        try
        {
            return (await region.LinksAt(node).GetStatusAsync(token)).Role;
        }
        catch (ReplicationException)
        {
            return null;
        }
    }

    private static Task ReadAsync(
        WorkloadClient client, string f, Region region, int node, ReadConsistency level, CancellationToken token) =>
        client.ReadAsync(f, NameOf(region), async () =>
            new Answer(GeoValues.State(await region.StoreAt(node).ReadRangeAsync(AllKeys, level, token)), node));

    private static async Task<Answer> SampleRpoAsync(Region region, int node, CancellationToken token)
    {
        int restarts = region.Restarts;
        GeoStatus status = await region.LinksAt(node).GetStatusAsync(token);
        KeyValueReadResult read = await region.StoreAt(node)
            .GetAsync(Keys.Bytes(LinkedPair.ProbeKey), ReadConsistency.ConsistentPrefix, token);

        // A restarted node may still be replaying what it had when it reported its RPO.
        bool isComparable = status.Role == GeoRole.Standby && region.Restarts == restarts;
        return new Answer(GeoValues.Rpo(read.Position, isComparable ? status.Links[0].Rpo : null), node);
    }

    private static async Task ReadReportsAsync(WorkloadClient client, Region region, CancellationToken token)
    {
        IReadOnlyList<DivergenceReport> reports = [];
        await client.ReadAsync("count-reports", NameOf(region), async () =>
            new Answer((reports = (await region.Links.GetStatusAsync(token)).Reports).Count));
        foreach (DivergenceReport report in reports)
        {
            await client.ReadAsync("report", NameOf(region), async () => new Answer(
                GeoValues.Report(report, await region.Links.ReadDivergenceAsync(report.Id, token).ToListAsync(token))));
        }
    }

    private Task WriteAsync(WorkloadClient client, Region region, CancellationToken token)
    {
        // GeoAcked writes wait out a cut, so only some clients make them.
        bool isGeoAcked = client.Number % 3 == 0;
        string key = $"w{Interlocked.Increment(ref _writes)}";
        CommitOptions options = new() { Durability = isGeoAcked ? WriteDurability.GeoAcked(LinkedPair.Link) : default };
        return client.WriteAsync("write", NameOf(region), GeoValues.Write(key, isGeoAcked), async () =>
        {
            try
            {
                TransactionResult result = await client.Store.TryCommitAsync(
                    new KeyValueTransaction().Then(TxnOperation.Put(key, key)), options, token);
                return new Receipt(
                    result.Outcome, GeoValues.Position(result.Position), result.Revision, result.Reason.ToString());
            }
            catch (NotPrimaryException)
            {
                return new Receipt(WriteOutcome.Rejected, default, 0, nameof(StoreError.NotPrimary));
            }
        });
    }
}
