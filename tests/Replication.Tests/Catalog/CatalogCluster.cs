using Replication.Hosting;

namespace Replication.Tests.Catalog;

/// <summary>Helpers for tests of the catalog on real hosts.</summary>
internal static class CatalogCluster
{
    public static Task<TestCluster> StartAsync(params ClusterMember[] founders) =>
        TestCluster.StartAsync(Configure, founders: founders.Length > 0 ? founders : null);

    /// <summary>Shortens elections, because every creation waits for one.</summary>
    public static void Configure(ReplicaHostOptions options)
    {
        options.HeartbeatInterval = TimeSpan.FromMilliseconds(50);
        options.ElectionTimeoutMin = TimeSpan.FromMilliseconds(300);
        options.ElectionTimeoutMax = TimeSpan.FromMilliseconds(600);
    }

    public static ReplicaHost Node(this TestCluster cluster, int id) =>
        cluster.Hosts.Single(host => host.NodeId.Value == id);

    public static Task<StoreInfo> CreateAsync(
        ReplicaHost host, string name, GroupKind kind = GroupKind.KeyValueStore) =>
        RetryAsync(() => host.CreateStoreAsync(name, kind));

    public static Task<bool> DeleteAsync(ReplicaHost host, string name, GroupId id = default) =>
        RetryAsync(() => host.DeleteStoreAsync(name, id));

    /// <summary>Lists the names, with a star after those in the catalog.</summary>
    public static async Task<string> ListAsync(ReplicaHost host) => string.Join(
        ' ',
        (await RetryAsync(() => host.ListStoresAsync())).Select(each => each.Name + (each.IsInCatalog ? "*" : "")));

    public static Task UntilRecordedAsync(this TestCluster cluster) => UntilAsync(() =>
        cluster.Hosts.All(host => host.Placement.View is { Catalog.HasRecord: true, Placement.HasRecord: true }));

    public static string MembersOfCatalog(ReplicaHost host) => $"{host.CatalogGroup?.Client.Status.Raft.Membership}";

    /// <summary>Changes the members of every group, as <c>replication members</c> does.</summary>
    public static async Task ChangeAllAsync(ReplicaHost via, MembershipChange change)
    {
        using CancellationTokenSource patience = new(Wait.Patience);
        foreach (string group in via.Groups)
        {
            await RetryAsync(() => via.ChangeMembershipAsync(group, change, patience.Token));
        }
    }

    /// <summary>Repeats a call that an election interrupted.</summary>
    public static Task<T> RetryAsync<T>(Func<Task<T>> call) =>
        Wait.RetryAsync(call, error => error is QuorumUnavailableException or WriteFailedException);

    public static Task PutAsync(ReplicaHost host, string store, string value) =>
        RetryAsync(() => host.KeyValueStore(store).PutAsync("k", value));

    public static Task<string?> GetAsync(ReplicaHost host, string store) =>
        RetryAsync(() => host.KeyValueStore(store).GetStringAsync("k"));
}
