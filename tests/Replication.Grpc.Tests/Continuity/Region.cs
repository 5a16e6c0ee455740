using System.Net;
using Replication.Backup;
using Replication.Geo;
using Replication.Grpc.Tests.Peers;
using Replication.Hosting;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Storage.Inspection;
using Replication.Storage.Records;

namespace Replication.Grpc.Tests.Continuity;

/// <summary>A cluster on loopback sockets whose nodes can be stopped, replaced, restored and recovered.</summary>
internal sealed class Region : IAsyncDisposable
{
    private readonly Guid _id = Guid.NewGuid();
    private readonly TimeProvider _time;
    private readonly ClusterMember[] _members;
    private readonly Dictionary<int, InMemoryFileSystem> _disks = [];
    private readonly SortedDictionary<int, ReplicaHost> _hosts = [];

    public Region(int nodes, TimeProvider time)
    {
        // The last member is a spare.
        (_time, _members) = (time, TestNode.Members(nodes + 1));
        for (int node = 1; node <= nodes; node++)
        {
            DataDirectory.Initialize(_disks[node] = new(), _id, new(node), _members[..nodes], Guid.NewGuid());
        }

        Client = new(Options());
    }

    public ReplicationClient Client { get; }

    public ClusterAddress Address => new([.. _hosts.Keys.Select(node => _members[node - 1].Address)]);

    public ReplicationClientOptions Options()
    {
        ReplicationClientOptions options = new() { CallTimeout = LoopbackCluster.Patience };
        Array.ForEach(_members, member => options.Endpoints.Add(member.Address));
        return options;
    }

    /// <summary>Starts the nodes that have a disk and do not run.</summary>
    public async Task StartAsync()
    {
        foreach (int node in _disks.Keys.Except(_hosts.Keys).ToArray())
        {
            DataDirectory directory = DataDirectory.Open(_disks[node], _id, new(node));
            IPEndPoint listen = new(IPAddress.Loopback, _members[node - 1].Address.Port);
            GrpcTransport transport = new(new() { Listen = listen, StopGrace = TimeSpan.Zero }, directory);
            _hosts[node] = await ReplicaHost.StartAsync(new()
            {
                Options = new() { ClusterId = _id, NodeId = new(node), WriteTimeout = LoopbackCluster.Patience },
                Directory = directory,
                Records = new SegmentRecordLogFactory(),
                Transport = transport,
                TimeProvider = _time,
                KeyValueStores = { "kv" },
            });
            transport.Serve(_hosts[node]);
        }
    }

    /// <summary>Stops a node once it has every committed write.</summary>
    public async Task StopAsync(int node)
    {
        ReplicaHost host = _hosts[node];
        foreach (StoreInfo group in await Scene.RetryAsync(() => host.ListStoresAsync()))
        {
            await LoopbackCluster.UntilAsync(() => Task.FromResult(host.Groups.Contains(group.Name)));
            await Scene.RetryAsync(async () => await host.ReadBarrierAsync(group.Name));
        }

        _hosts.Remove(node);
        await host.DisposeAsync();
    }

    public async Task StopAllAsync()
    {
        await Task.WhenAll(_hosts.Values.Select(host => host.DisposeAsync().AsTask()));
        _hosts.Clear();
    }

    public async Task ReplaceOnlyNodeAsync()
    {
        DataDirectory.InitializeToJoin(_disks[2] = new(), _id, new(2), _members, Guid.NewGuid());
        await StartAsync();
        using CancellationTokenSource patience = new(LoopbackCluster.Patience);
        MembershipChange[] changes = [new() { Voters = [_members[1]] }, new() { Removed = [new(1)] }];
        foreach (MembershipChange change in changes)
        {
            await Task.WhenAll(_hosts[1].Groups.Select(group =>
                Scene.RetryAsync(() => _hosts[1].ChangeMembershipAsync(group, change, patience.Token))));
        }

        await LoopbackCluster.UntilAsync(() => Task.FromResult(_hosts[2].CatalogGroup?.Client.Status.Raft.Membership
            is { IsJoint: false, Members: [{ Id.Value: 2 }] }));
        await _hosts[1].DisposeAsync();
        _hosts.Remove(1);
    }

    public async Task RestoreAsync(IBackupStorage backups)
    {
        await StopAllAsync();
        await BackupArchive.RestoreAsync(backups, _disks[1] = new(), _id, _members[0]);
        await StartAsync();
    }

    public async Task RecoverFromAsync(int node)
    {
        await StopAllAsync();
        InMemoryFileSystem disk = _disks[node];
        _disks.Clear();
        QuorumRecovery.Execute(_disks[node] = disk, _id, "test", "kv");
        await StartAsync();
    }

    public async ValueTask DisposeAsync()
    {
        Client.Dispose();
        await StopAllAsync();
    }
}
