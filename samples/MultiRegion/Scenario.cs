using System.Diagnostics;
using System.Text;
using Replication;
using Replication.Geo;
using Replication.Grpc;
using Replication.Kv;

namespace MultiRegion;

/// <summary>Cuts off east under load, fails over, heals, fails back, and looks for every acknowledged write.</summary>
internal sealed class Scenario : IDisposable
{
    private const string Store = "kv";
    private const string Link = "dr";

    private readonly string _prefix = $"run-{Guid.NewGuid():N}/";
    private readonly Topology _topology;
    private readonly Steps _steps;
    private readonly ReplicationClient _stretchedEast, _stretchedWest;
    private readonly GeoReplicationClient _appInEast, _appInWest;
    private readonly GroupLinks _east, _west;
    private readonly Writer _stretched, _fromEast, _fromWest, _geoAcked;

    private Scenario(Topology topology, Steps steps)
    {
        (_topology, _steps) = (topology, steps);
        _stretchedEast = new(topology.Operator("east", Node.StretchedEast));
        _stretchedWest = new(topology.Operator("west", Node.StretchedWest));

        // Each application knows both clusters, the local one first, and follows the primary that it can see.
        _appInEast = new(topology.Operator("east", Node.East), topology.Operator("east", Node.West));
        _appInWest = new(topology.Operator("west", Node.West), topology.Operator("west", Node.East));
        _east = _appInEast.Clusters[0].Links(Store);
        _west = _appInWest.Clusters[0].Links(Store);

        _stretched = new(_stretchedWest.KeyValueStore(Store), $"{_prefix}stretched/");
        _fromEast = new(_appInEast.KeyValueStore(Store), $"{_prefix}east/");
        _fromWest = new(_appInWest.KeyValueStore(Store), $"{_prefix}west/");
        _geoAcked = new(_appInEast.KeyValueStore(Store), $"{_prefix}geo/", WriteDurability.GeoAcked(Link));
    }

    private Writer[] Writers => [_stretched, _fromEast, _fromWest, _geoAcked];

    public static async Task<int> RunAsync(Topology topology, CancellationToken token)
    {
        using Scenario scenario = new(topology, new Steps(token));
        await Wan.HealAsync(topology, token);
        await scenario._steps.UntilAsync("Link the clusters: east is the primary", scenario.LinkAsync);

        using CancellationTokenSource stopLoad = new();
        Task load = Task.WhenAll(scenario.Writers.Select(writer => writer.RunAsync(stopLoad.Token)));
        try
        {
            await scenario.LoseEastAsync();
            await scenario.RestoreEastAsync();
        }
        finally
        {
            await stopLoad.CancelAsync();
            await load;
        }

        return await scenario.AccountAsync();
    }

    public void Dispose()
    {
        _stretchedEast.Dispose();
        _stretchedWest.Dispose();
        _appInEast.Dispose();
        _appInWest.Dispose();
    }

    private async Task<bool> LinkAsync(CancellationToken token)
    {
        GeoStatus west = await _west.GetStatusAsync(token);
        if (west.Links.Count == 0)
        {
            LinkDefinition link = new(Link, new([_topology.Route("west", Node.East)]))
            {
                Target = new([_topology.Route("east", Node.West)]),
            };
            await _west.CreateAsync(link, token);
        }
        else if (west.Role == GeoRole.Primary)
        {
            // An earlier run on these volumes was interrupted after its failover.
            await _east.FailbackAsync(Link, token);
            await _east.SwitchoverAsync(Link, token);
        }

        return west is { Role: GeoRole.Standby, IsSeeding: false };
    }

    private async Task LoseEastAsync()
    {
        await _steps.WriteAsync("Start writing", Writers);
        await _steps.UntilAsync("Move the stretched group's leader to east", LeadFromEastAsync);

        await _steps.DoAsync("Cut off east", token => Wan.CutAsync(_topology, "east", token));
        long cut = Stopwatch.GetTimestamp();
        await _steps.WriteAsync("Wait for the stretched group to elect a leader", _stretched);
        _steps.Say($"  The stretched group recovered in {_stretched.RecoveryAfter(cut).TotalSeconds:F2} s");

        await _steps.DoAsync("Fail over to west", async token =>
        {
            Promotion promotion = await _west.FailoverAsync(Link, token);
            _steps.Say($"  Epoch {promotion.Epoch} starts after revision {promotion.Cut}; "
                + (promotion.Rpo is { } rpo ? $"RPO {rpo.TotalSeconds:F1} s" : "RPO unknown"));
        });
        await _steps.WriteAsync("Write on both sides: east does not know that it was replaced", _fromEast, _fromWest);
    }

    private async Task<bool> LeadFromEastAsync(CancellationToken token)
    {
        RemoteNodeStatus west = await _stretchedWest.GetStatusAsync(_topology.Address(Node.StretchedWest), token);
        int id = west.Groups.Single(group => group.Group == Store).Leader.Value;
        Node? leader = Array.Find(Node.All, node => node.Cluster == Node.StretchedEast.Cluster && node.Id == id);
        if (leader is not null && leader != Node.StretchedEast)
        {
            using ReplicationClient client = new(_topology.Operator(leader.Region, leader));
            await client.TransferLeadershipAsync(Store, new(Node.StretchedEast.Id), token);
        }

        return leader == Node.StretchedEast;
    }

    private async Task RestoreEastAsync()
    {
        await _steps.DoAsync("Heal the network", token => Wan.HealAsync(_topology, token));
        await _steps.UntilAsync("Wait until east is fenced", async token =>
            (await _east.GetStatusAsync(token)).Role == GeoRole.Fenced);
        await _steps.DoAsync("Fail back: east saves a divergence report", token => _east.FailbackAsync(Link, token));
        await _steps.WriteAsync("Write with east as the standby", Writers);

        long start = Stopwatch.GetTimestamp();
        await _steps.DoAsync("Switch over to east", token => _east.SwitchoverAsync(Link, token));
        await _steps.WriteAsync("Write with east as the primary", Writers);
        _steps.Say($"  The switchover paused writes for {_fromEast.LongestPauseAfter(start).TotalSeconds:F2} s in east "
            + $"and {_fromWest.LongestPauseAfter(start).TotalSeconds:F2} s in west");
        _steps.Say($"  Fastest write: local {_fromEast.Fastest().TotalMilliseconds:F0} ms, "
            + $"GeoAcked {_geoAcked.Fastest().TotalMilliseconds:F0} ms, "
            + $"stretched {_stretched.Fastest().TotalMilliseconds:F0} ms");
    }

    private async Task<int> AccountAsync()
    {
        HashSet<(string, string)> stretched = [], linked = [], divergence = [];
        await _steps.DoAsync("Read both stores and the divergence report in east", async token =>
        {
            stretched = await ReadAsync(_stretchedEast.KeyValueStore(Store), token);
            linked = await ReadAsync(_appInEast.KeyValueStore(Store), token);
            foreach (DivergenceReport report in (await _east.GetStatusAsync(token)).Reports)
            {
                await foreach (DivergentChange lost in _east.ReadDivergenceAsync(report.Id, token))
                {
                    divergence.Add((Encoding.UTF8.GetString(lost.Key.Span), Encoding.UTF8.GetString(lost.Value.Span)));
                }
            }
        });

        Accounting accounting = new(divergence);
        accounting.Add("Stretched group", _stretched.Writes, stretched, mayDiverge: false);
        accounting.Add("Linked, GeoAcked", _geoAcked.Writes, linked, mayDiverge: false);
        accounting.Add("Linked, Quorum from east", _fromEast.Writes, linked, mayDiverge: true);
        accounting.Add("Linked, Quorum from west", _fromWest.Writes, linked, mayDiverge: true);
        Console.WriteLine();
        return accounting.Report(Console.Out);
    }

    private async Task<HashSet<(string, string)>> ReadAsync(IKeyValueStore store, CancellationToken token) =>
        await store.EnumerateAsync(_prefix, cancellationToken: token)
            .Select(item => (item.KeyAsString(), item.ValueAsString())).ToHashSetAsync(cancellationToken: token);
}
