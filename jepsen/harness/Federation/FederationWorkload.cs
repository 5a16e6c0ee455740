using Harness.Federation.PostgreSql;
using Harness.Regions;
using Harness.Workloads;
using Harness.Workloads.Stores;
using Replication;
using Replication.Federation;
using Replication.Testing.Checkers;
using static Replication.Testing.Checkers.HistoryValue;

namespace Harness.Federation;

/// <summary>Some clients write to their region's store. The others get and scan through its federated reader.</summary>
/// <param name="link">Links the clusters.</param>
/// <param name="database">The clients of PostgreSQL, if the run has any.</param>
internal sealed class FederationWorkload(
    IReadOnlyList<RegionReader> readers, Func<CancellationToken, Task> link, IReadOnlyList<string> nemeses,
    DatabaseWorkload? database) : IWorkload
{
    // A reader hedges only after it has timed 32 reads of a source at a level.
    private const int WarmUpReads = 64;

    private static readonly string[] Levels =
        ["linearizable", "bounded:100ms", "bounded:2s", "snapshot:1s", "session", "prefix", "eventual"];

    private readonly ReadSession _session = new(default);
    private long _writes;

    public string Model => "federation";

    public IReadOnlyList<Func<WorkloadClient, CancellationToken, Task>> Probes => database?.Steps ?? [];

    private bool ProvokesHedges => nemeses.Contains("slow-source");

    public async Task PrepareAsync(WorkloadClient client, CancellationToken cancellationToken)
    {
        await link(cancellationToken);
        await (database?.PrepareAsync(client, cancellationToken) ?? Task.CompletedTask);
        if (ProvokesHedges)
        {
            await Task.WhenAll(
                from reader in readers
                from mount in MountSpec.All
                where !mount.IsCached && !mount.HasPlacementRule
                select WarmUpAsync(reader, mount, cancellationToken));
        }
    }

    public async Task StepAsync(WorkloadClient client, CancellationToken cancellationToken)
    {
        RegionReader reader = readers.Single(each => each.Home.Driver == client.Targets.Driver);
        if (client.Number % 3 == 0)
        {
            await WriteAsync(client, reader.Home, cancellationToken);
            return;
        }

        string key = Pick(client, MountSpec.AllKeys);
        string levels = Pick(client, Levels) + (client.Random.Next(0, 2) == 0 ? $",{Pick(client, Levels)}" : "");
        ReadRequest request = new(key, key + '\0', levels, Pick(client, Enum.GetValues<PartialResults>()));
        if (client.Random.Next(0, 4) == 0)
        {
            await ScanAsync(client, reader, request, cancellationToken);
            return;
        }

        await ReadAsync(client, reader, request, async options =>
        {
            FederatedValue value = await reader.Reader.GetAsync(key, options, cancellationToken);
            return new(value.Found ? [new(key, Keys.Text(value.Value))] : [], [.. value.Coverage.Select(PartOf)]);
        });
    }

    public async Task ReadAllAsync(WorkloadClient client, CancellationToken cancellationToken)
    {
        foreach (RegionReader reader in readers)
        {
            HistoryValue home = FromText(reader.Home.Name);
            await client.ReadAsync("feed", home, () => ReadFeedAsync(StoreOf(reader.Home), cancellationToken));
            foreach ((string source, WireTap tap) in reader.Taps)
            {
                foreach (MountSpec mount in MountSpec.All)
                {
                    await client.ReadAsync(
                        "wire", FromList(home, FromText(source), FromText(mount.Prefix)),
                        () => Task.FromResult(new Answer(tap.CountOf(mount))));
                }
            }
        }
    }

    public Verdict? Coverage(History history)
    {
        Verdict?[] each =
        [
            ProvokesHedges && nemeses.Contains("region-cut") ? FederationCheck.Coverage(history) : null,
            nemeses.Contains(DatabaseNemesis.Lag) ? DatabaseCheck.Coverage(history) : null,
        ];
        return each.OfType<Verdict>().ToArray() is [_, ..] verdicts ? Verdict.All(verdicts) : null;
    }

    public IEnumerable<Access> AccessesOf(Operation operation) =>
        operation.F is "read" or "write" ? [new Access(default, operation.F == "read")] : [];

    private static T Pick<T>(WorkloadClient client, IReadOnlyList<T> all) => all[client.Random.Next(0, all.Count)];

    private static RemoteKeyValueStore StoreOf(Region owner) =>
        owner.Client.KeyValueStore(MountSpec.StoreOf(owner.Name));

    private static ReadPart PartOf(CoverageEntry entry) =>
        new(Keys.Text(entry.Range.From), Keys.Text(entry.Range.To), entry.Status)
        {
            Region = entry.Region,
            Level = entry.Level,
            Revision = entry.Position.Revision,
            Staleness = entry.Staleness,
            IsHedged = entry.IsHedged,
        };

    private static async Task WarmUpAsync(RegionReader reader, MountSpec mount, CancellationToken token)
    {
        foreach (string level in Levels.SelectMany(level => Enumerable.Repeat(level, WarmUpReads)))
        {
            await reader.Reader.GetAsync(
                $"{mount.Prefix}absent", new(ReadConsistency.Parse(level), PartialResults.AllowAny, reader.Caller),
                token);
        }
    }

    private static async Task<Answer> ReadFeedAsync(RemoteKeyValueStore store, CancellationToken token)
    {
        long end = (await store.GetAsync(Keys.Bytes("end"), ReadConsistency.Linearizable, token)).Revision;
        List<HistoryValue> changes = [];
        for (long revision = 1; revision < end;)
        {
            ChangeBatch batch = await store.ReadChangesAsync(new(KeyRange.All) { FromRevision = revision + 1 }, token);
            revision = batch.Revision;
            changes.AddRange(batch.Changes.Select(change => FromList(
                change.Revision,
                FromText(Keys.Text(change.Item.Key)),
                FromText(change.IsDelete ? null : Keys.Text(change.Item.Value)))));
        }

        return new Answer(FromList(end, FromList([.. changes])));
    }

    private Task WriteAsync(WorkloadClient client, Region owner, CancellationToken token)
    {
        string key = Pick<string>(client, [.. MountSpec.AllKeys.Where(each => MountSpec.Of(each).Owner == owner.Name)]);
        string? value = client.Random.Next(0, 5) == 0 ? null : $"{key}={Interlocked.Increment(ref _writes)}";
        return client.WriteAsync(
            "write", FromText(key), FromText(value),
            () => value is null ? StoreOf(owner).TryDeleteAsync(Keys.Bytes(key), default, token)
                : StoreOf(owner).TryPutAsync(Keys.Bytes(key), Keys.Bytes(value), default, token),
            result =>
            {
                _session.Merge(result.SessionToken);
                return result.Revision;
            });
    }

    private async Task ScanAsync(
        WorkloadClient client, RegionReader reader, ReadRequest request, CancellationToken token)
    {
        string[] ends = [request.From, Pick(client, MountSpec.AllKeys)];
        Array.Sort(ends, StringComparer.Ordinal);
        request = request with { From = ends[0], To = ends[1] + '\0', Reverse = client.Random.Next(0, 2) == 0 };
        RangeQuery query =
            new(new KeyRange(request.From, request.To)) { Reverse = request.Reverse, Limit = client.Random.Next(1, 9) };
        string? resume = null;
        while (await ReadAsync(client, reader, request, ReadPageAsync) is { HasMore: true, Items: [.., var last] } page)
        {
            request = request.SplitAfter(last.Key).Remaining with { Earlier = [.. request.Earlier, .. page.Coverage] };
        }

        async Task<ReadResponse> ReadPageAsync(FederatedReadOptions options)
        {
            FederatedPage next = await reader.Reader.ScanPageAsync(query, options, resume, token);
            resume = next.ResumeToken;
            return new(
                [.. next.Items.Select(item => new ReadItem(Keys.Text(item.Key), Keys.Text(item.Value)))],
                [.. next.Coverage.Select(PartOf)], next.HasMore);
        }
    }

    private async Task<ReadResponse?> ReadAsync(
        WorkloadClient client, RegionReader reader, ReadRequest request,
        Func<FederatedReadOptions, Task<ReadResponse>> read)
    {
        ReadResponse? response = null;
        await client.ReadAsync("read", FromText(reader.Home.Name), async () =>
        {
            try
            {
                ReadConsistency level = ReadConsistency.Parse(request.Levels).WithToken(_session.Token);
                response = await read(new(level, request.Partial, reader.Caller));
                return new Answer(ReadRecords.Encode(response));
            }
            catch (FederatedReadException error) when (error.Failure.Status == CoverageStatus.Denied)
            {
                // A denial is a result, which the checker must be able to explain.
                return default;
            }
        }, ReadRecords.Encode(request));
        return response;
    }
}
