using Replication.Geo;

namespace Replication.TestSupport;

/// <summary>A running cluster that other clusters can reach.</summary>
public interface ILinkableCluster : IAsyncDisposable
{
    ClusterAddress Address { get; }

    GroupLinks LinksOf(string group);
}

/// <summary>Builds a primary, its standby and their arbiter, from clusters of any kind.</summary>
public static class LinkedClusters
{
    public const string Link = "dr";

    /// <summary>Starts the three clusters, links a store, and waits until the standby has its first copy.</summary>
    /// <param name="start">Starts the cluster of a site: "east", "west" or "third".</param>
    /// <param name="store">A store of all three. The arbiter keeps its lease there.</param>
    /// <param name="lease">The duration of that lease.</param>
    public static async Task<LinkedClusters<T>> StartAsync<T>(Func<string, Task<T>> start, string store, TimeSpan lease)
        where T : ILinkableCluster
    {
        Task<T>[] starts = [start("east"), start("west"), start("third")];
        try
        {
            T[] sites = await Task.WhenAll(starts);
            LinkDefinition link = new(Link, sites[0].Address)
            {
                Target = sites[1].Address,
                Arbiter = new(sites[2].Address, store, lease),
            };
            GroupLinks standby = sites[1].LinksOf(store);
            await Wait.RetryAsync(
                () => standby.CreateAsync(link),
                error => error is LinkException { Error: LinkError.Unavailable } or QuorumUnavailableException);
            await Wait.ForAsync(
                () => standby.GetStatusAsync(),
                status => status is { IsSeeding: false, Links: [{ Rpo: not null, Error: null }] });
            return new(sites[0], sites[1], sites[2]);
        }
        catch
        {
            await Task.WhenAll(
                starts.Where(site => site.IsCompletedSuccessfully).Select(site => site.Result.DisposeAsync().AsTask()));
            throw;
        }
    }
}

/// <summary>Three clusters, named by the roles that they started with.</summary>
public sealed record LinkedClusters<T>(T Primary, T Standby, T Arbiter) : IAsyncDisposable
    where T : ILinkableCluster
{
    public async ValueTask DisposeAsync() => await Task.WhenAll(
        Primary.DisposeAsync().AsTask(), Standby.DisposeAsync().AsTask(), Arbiter.DisposeAsync().AsTask());
}
