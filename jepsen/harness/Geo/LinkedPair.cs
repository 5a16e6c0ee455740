using Harness.Proxies;
using Harness.Regions;
using KvProcesses.Clients;
using Replication;
using Replication.Geo;
using Replication.Testing.Checkers.Streams;

namespace Harness.Geo;

/// <summary>Operates the link between two regions. Not thread-safe.</summary>
internal sealed class LinkedPair(Region first, Region second, Region? arbiter, Wan wan)
{
    public const string Link = "dr";

    /// <summary>A key that the operator writes and the checker ignores.</summary>
    public const string ProbeKey = "probe";

    // Some faults are shorter than this, and some longer.
    private static readonly TimeSpan ArbiterLease = TimeSpan.FromSeconds(4);

    public IReadOnlyList<Region> Regions => [first, second];

    /// <summary>Gets the primary as of the last recovery.</summary>
    public Region Primary { get => field ?? first; private set; }

    public bool HasArbiter => arbiter is not null;

    public async Task CreateAsync(CancellationToken stop)
    {
        // Both clusters get the same address for the arbiter, so its proxy must tell them apart.
        Uri? shared = arbiter is null ? null
            : wan.Route(caller => SocketOwner.Find(caller, Regions)?.Name, arbiter.Name, arbiter.Driver.AddressOf(1));
        LinkDefinition link = new(Link, first.AddressFrom(second.Name, wan))
        {
            Target = second.AddressFrom(first.Name, wan),
            Arbiter = shared is null ? null : new(new([shared]), ClusterClient.Group, ArbiterLease),
        };
        await Retry.RunAsync("create the link", token => second.Links.CreateAsync(link, token), stop);
        await RecoverAsync(stop);
    }

    /// <summary>Fails back a fenced cluster, and waits until the link carries a write. Needs a healed network.
    /// </summary>
    public async Task<(Region Primary, Region Standby)> RecoverAsync(CancellationToken stop = default)
    {
        (Region primary, Region standby) = (first, second);
        await Retry.UntilAsync("recover the link", async token =>
        {
            GeoRole role = (await standby.Links.GetStatusAsync(token)).Role;
            if (role == GeoRole.Primary)
            {
                (primary, standby) = (standby, primary);
                role = (await standby.Links.GetStatusAsync(token)).Role;
            }

            if (role == GeoRole.Fenced)
            {
                await standby.Links.FailbackAsync(Link, token);
            }
            else if (role != GeoRole.Standby)
            {
                return false;
            }

            await ProbeAsync(primary, WriteDurability.GeoAcked(Link), token);
            return true;
        }, stop);
        Primary = primary;
        return (primary, standby);
    }

    /// <summary>Commits a write that the checker ignores, or throws.</summary>
    public static async Task ProbeAsync(Region region, WriteDurability durability, CancellationToken token)
    {
        if (region.Log is null)
        {
            await region.Store.PutAsync(ProbeKey, "", durability: durability, cancellationToken: token);
            return;
        }

        LogAppendResult result = await region.Log.WithDurability(durability)
            .TryAppendAsync(StreamValues.Message(StreamValues.Unrecorded).Value, default, token);
        if (result.Outcome != WriteOutcome.Committed)
        {
            throw new ReplicationException($"The probe of {region.Name} ended as {result.Outcome} ({result.Reason}).");
        }
    }

    /// <summary>Discards a primary's history, including a revision that a cut-off standby cannot have.</summary>
    public static async Task CompactAsync(Region primary, CancellationToken token)
    {
        await primary.Store.PutAsync(ProbeKey, "", cancellationToken: token);
        await primary.Store.CompactAsync(
            (await primary.Store.PutAsync(ProbeKey, "", cancellationToken: token)).Revision, token);
    }
}
