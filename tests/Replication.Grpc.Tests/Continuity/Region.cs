using Replication.Backup;
using Replication.Geo;
using Replication.Hosting;

namespace Replication.Grpc.Tests.Continuity;

/// <summary>A cluster on loopback sockets whose nodes can be stopped, replaced, restored and recovered.</summary>
internal sealed class Region : IAsyncDisposable
{
    private readonly TestCluster _nodes;
    private int[] _present;

    public Region(int nodes, TimeProvider time)
    {
        // The last member is a spare.
        _nodes = new(TestCluster.OnLoopback(nodes + 1))
        {
            Id = Guid.NewGuid(),
            Founders = nodes,
            Time = time,
            Configure = options => options.WriteTimeout = Patience,
        };
        (_present, Client) = ([.. Enumerable.Range(1, nodes)], new(Options()));
    }

    public ReplicationClient Client { get; }

    public ClusterAddress Address => _nodes.Address;

    public ReplicationClientOptions Options()
    {
        ReplicationClientOptions options = new() { CallTimeout = Patience };
        Array.ForEach(_nodes.Members, member => options.Endpoints.Add(member.Address));
        return options;
    }

    /// <summary>Starts the nodes that have a disk and do not run.</summary>
    public Task StartAsync() => _nodes.StartNodesAsync([.. _present.Except(_nodes.Running)]);

    /// <summary>Stops a node once it has every committed write.</summary>
    public async Task StopAsync(int node)
    {
        ReplicaHost host = _nodes[node];
        foreach (StoreInfo group in await Scene.RetryAsync(() => host.ListStoresAsync()))
        {
            await Wait.UntilAsync(() => host.Groups.Contains(group.Name));
            await Scene.RetryAsync(async () => await host.ReadBarrierAsync(group.Name));
        }

        await host.DisposeAsync();
    }

    public Task StopAllAsync() => Task.WhenAll(_nodes.Hosts.Select(host => host.DisposeAsync().AsTask()));

    public async Task ReplaceOnlyNodeAsync()
    {
        _present = [1, 2];
        await StartAsync();
        using CancellationTokenSource patience = new(Wait.Patience);
        MembershipChange[] changes = [new() { Voters = [_nodes.Members[1]] }, new() { Removed = [new(1)] }];
        foreach (MembershipChange change in changes)
        {
            await Task.WhenAll(_nodes[1].Groups.Select(group =>
                Scene.RetryAsync(() => _nodes[1].ChangeMembershipAsync(group, change, patience.Token))));
        }

        await Wait.UntilAsync(() => _nodes[2].CatalogGroup?.Client.Status.Raft.Membership
            is { IsJoint: false, Members: [{ Id.Value: 2 }] });
        await _nodes[1].DisposeAsync();
    }

    public async Task RestoreAsync(IBackupStorage backups)
    {
        await StopAllAsync();
        await BackupArchive.RestoreAsync(
            backups, _nodes.Disks[1] = new InMemoryFileSystem(), _nodes.Id, _nodes.Members[0]);
        await StartAsync();
    }

    public async Task RecoverFromAsync(int node)
    {
        await StopAllAsync();
        _present = [node];
        QuorumRecovery.Execute(_nodes.Disks[node], _nodes.Id, "test", "kv");
        await StartAsync();
    }

    public async ValueTask DisposeAsync()
    {
        Client.Dispose();
        await StopAllAsync();
    }
}
