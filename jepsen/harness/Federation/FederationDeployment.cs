using Harness.Drivers;
using Harness.Federation.PostgreSql;
using Harness.Nemeses;
using Harness.Proxies;
using Harness.Regions;
using Harness.Runs;
using Harness.Workloads;
using Replication;
using Replication.Federation;
using Replication.Geo;

namespace Harness.Federation;

/// <summary>Two regions, each with a cluster and a reader. Each cluster owns one store and copies the other.</summary>
/// <remarks>A run with a fault of PostgreSQL also has two such servers and a gateway.</remarks>
internal sealed class FederationDeployment : IDeployment
{
    private readonly Wan _wan = new(MountSpec.Regions);
    private readonly Region[] _regions;
    private readonly RegionReader[] _readers;
    private readonly DatabaseWorkload? _database;

    public FederationDeployment(TestOptions options, string directory)
    {
        // Close enough that a hedge to the other region can win.
        _wan.SetRoundTrip(TimeSpan.FromMilliseconds(20));
        string stores = string.Join(',', MountSpec.Regions.Select(MountSpec.StoreOf));
        _regions =
            [.. MountSpec.Regions.Select((name, i) => new Region(name, i * options.Nodes, options, directory, stores))];
        _readers = [.. _regions.Select(home => new RegionReader(home, _regions, _wan, options.Client == "sound"))];
        _database = options.Nemeses.Intersect(DatabaseNemesis.Names).Any() ? new(directory) : null;
        Workload = new FederationWorkload(_readers, LinkAsync, options.Nemeses, _database);
    }

    public IReadOnlyList<IClusterDriver> Clusters => [.. _regions.Select(region => region.Driver)];

    public IWorkload Workload { get; }

    public Task StartAsync() => Task.WhenAll(
        _regions.Select(region => region.StartAsync()).Append(_database?.StartAsync() ?? Task.CompletedTask));

    public INemesis MakeNemesis(string name) => name switch
    {
        "region-cut" => new RegionCutNemesis(_wan, _regions, isOneWay: false, () => Task.CompletedTask),
        "one-way-cut" => new RegionCutNemesis(_wan, _regions, isOneWay: true, () => Task.CompletedTask),
        "leader-kill" => new LeaderKillNemesis(_regions, () => Task.CompletedTask),
        "slow-source" => new SlowSourceNemesis([.. _readers.Select(reader => reader.Taps[reader.Home.Name])]),
        _ when DatabaseNemesis.Names.Contains(name) => new DatabaseNemesis(name, _database!),
        _ => NemesisTable.Make(name, _regions[^1].Driver),
    };

    public async ValueTask DisposeAsync()
    {
        await (_database?.DisposeAsync() ?? default);
        await Task.WhenAll(_readers.Select(reader => reader.DisposeAsync().AsTask()));
        await Task.WhenAll(_regions.Select(region => region.DisposeAsync().AsTask()));
        await _wan.DisposeAsync();
    }

    private async Task LinkAsync(CancellationToken stop)
    {
        await Task.WhenAll(LinkAsync(_regions[0], _regions[1], stop), LinkAsync(_regions[1], _regions[0], stop));

        // The first reads connect and compile, which can exceed a source's timeout.
        await Task.WhenAll(_readers.Select(reader => Retry.UntilAsync("read all mounts", async token =>
        {
            FederatedPage page = await reader.Reader.ScanPageAsync(
                new(KeyRange.All), new(default, PartialResults.AllowAny, reader.Caller), null, token);
            return page.Coverage.All(entry => entry.Status is CoverageStatus.Ok or CoverageStatus.Denied);
        }, stop)));
    }

    private Task LinkAsync(Region owner, Region standby, CancellationToken stop)
    {
        GroupLinks links = standby.Client.Links(MountSpec.StoreOf(owner.Name));
        LinkDefinition link =
            new("copy", owner.AddressFrom(standby.Name, _wan)) { Target = standby.AddressFrom(owner.Name, _wan) };
        return Retry.UntilAsync($"copy the store of {owner.Name}", async token =>
        {
            await links.CreateAsync(link, token);
            return await links.GetStatusAsync(token) is { Role: GeoRole.Standby, IsSeeding: false };
        }, stop);
    }
}
