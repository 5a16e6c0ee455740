using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Replication.Geo;
using Replication.Geo.Shell;
using Replication.Geo.State;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;

namespace Replication.Tests.Geo;

/// <summary>Several clusters of real hosts in memory, with a link network that tests can cut.</summary>
internal sealed class Sites : IAsyncDisposable
{
    private readonly ConcurrentDictionary<string, Site> _sites = new();

    public async Task<Site> AddAsync(
        string name, int nodes = 1, Action<ReplicaHostOptions>? configure = null, TimeProvider? time = null,
        Func<ITransport, ITransport>? wrap = null, Action<ReplicaHostDefinition>? define = null)
    {
        TestCluster cluster = await TestCluster.StartAsync(
            configure, define + (definition => definition.LinkTransport = new Network(this, name)), time,
            founders: TestCluster.InMemory(nodes), id: Guid.NewGuid(), wrap);
        await cluster.LeaderAsync();
        return _sites[name] = new Site(name, cluster);
    }

    /// <summary>Starts a one-node cluster in a real directory, which may be new. It is cut off at first.</summary>
    public async Task<Site> OpenAsync(string root, string name, TimeProvider time)
    {
        PhysicalFileSystem disk = new(Path.Combine(root, name));
        if (!DataDirectory.IsInitialized(disk))
        {
            DataDirectory.Initialize(disk, Guid.NewGuid(), new(1), [TestCluster.Member(1)], Guid.NewGuid());
        }

        TestCluster cluster = new()
        {
            Id = IdentityFile.Read(disk).Identity.ClusterId,
            Time = time,
            Configure = options => options.CheckpointLogBytes = 64 << 10,
            Define = definition => definition.LinkTransport = new Network(this, name),
        };
        _sites[name] = new Site(name, cluster) { IsCutOff = true };
        ReplicaHost host = await cluster.StartNodeAsync(1, disk);
        await Task.WhenAll(host.Groups.Select(async group => await host.ReadBarrierAsync(group)));
        return _sites[name];
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_sites.Values.Select(site => site.DisposeAsync().AsTask()));
    }

    private sealed class Network(Sites sites, string from) : ILinkTransport
    {
        public async ValueTask<ReadOnlyMemory<byte>> CallAsync(
            ClusterAddress cluster, string group, ReadOnlyMemory<byte> request, CancellationToken cancellationToken)
        {
            await Task.Yield();
            await sites._sites[from].OnCall(LinkMessage.Decode(request));
            request = sites._sites[from].Disguise(request);
            ReadOnlyMemory<byte> reply = await Reach(cluster, group).CallAsync(request, Caller, cancellationToken);
            Reach(cluster, group);
            return sites._sites[cluster.Endpoints[0].Host].Disguise(reply);
        }

        public async IAsyncEnumerable<ReadOnlyMemory<byte>> StreamAsync(
            ClusterAddress cluster, string group, ReadOnlyMemory<byte> request, Func<long, bool> admits,
            [EnumeratorCancellation] CancellationToken cancellationToken)
        {
            if (sites._sites[from].OnStream is { } change)
            {
                request = change(LinkMessage.Decode(request)).Encode();
            }

            request = sites._sites[from].Disguise(request);
            await foreach (var message in Reach(cluster, group).StreamAsync(request, Caller, cancellationToken))
            {
                await sites._sites[from].OnMessage(message);
                Reach(cluster, group);
                if (!admits(message.Length))
                {
                    yield break;
                }

                yield return sites._sites[cluster.Endpoints[0].Host].Disguise(message);
            }
        }

        private LinkCaller Caller => new(IsOperator: false, sites._sites[from].Cluster.Id);

        private LinkServer Reach(ClusterAddress cluster, string group) =>
            sites._sites.GetValueOrDefault(cluster.Endpoints[0].Host) is { IsCutOff: false } to
            && to.Address.Endpoints[0] == cluster.Endpoints[0]
            && !sites._sites[from].IsCutOff && to.HostOf(group)?.FindLinks(group) is { } links
                ? links.Server
                : throw new ReplicationException($"{from} cannot reach {cluster}.");
    }
}

internal sealed class Site(string name, TestCluster cluster) : ILinkableCluster
{
    public const string Link = "dr";

    public TestCluster Cluster => cluster;

    public ClusterAddress Address { get; private set; } = new([new Uri($"http://{name}")]);

    public bool IsCutOff { get; set; }

    /// <summary>Gets or sets what changes the messages that this site sends.</summary>
    public Func<LinkMessage, LinkMessage>? OnSend { get; set; }

    /// <summary>Gets or sets what runs before this site receives a message of a stream.</summary>
    public Func<ReadOnlyMemory<byte>, Task> OnMessage { get; set; } = _ => Task.CompletedTask;

    /// <summary>Gets or sets what sees, and may replace, this site's request for a stream.</summary>
    public Func<LinkMessage, LinkMessage>? OnStream { get; set; }

    /// <summary>Gets or sets what runs before this site sends a call.</summary>
    public Func<LinkMessage, Task> OnCall { get; set; } = _ => Task.CompletedTask;

    public ReplicaHost Host => HostOf(TestCluster.Store)!;

    public KeyValueStore Store => Host.KeyValueStore(TestCluster.Store);

    public GroupLinks Links => Host.Links(TestCluster.Store);

    public GeoStatus Status => Host.FindLinks(TestCluster.Store)!.Status;

    /// <summary>Gets the leader of a group, or any host.</summary>
    public ReplicaHost? HostOf(string group) => cluster.Hosts.ToArray().Where(host => host.Groups.Contains(group))
        .MaxBy(host => host.Status(group).Raft.Role == RaftRole.Leader);

    public GroupLinks LinksOf(string group) => HostOf(group)!.Links(group);

    public ValueTask DisposeAsync() => cluster.DisposeAsync();

    public ReadOnlyMemory<byte> Disguise(ReadOnlyMemory<byte> message) =>
        OnSend is { } change ? change(LinkMessage.Decode(message)).Encode() : message;

    /// <summary>Gives this site a new address. The old one becomes unreachable.</summary>
    public ClusterAddress Move() => Address = new([new Uri($"http://{name}:{Address.Endpoints[0].Port + 1}")]);

    public LinkDefinition From(Site source, string link = Link) => new(link, source.Address) { Target = Address };

    public async Task FollowAsync(Site source, LinkDefinition? link = null)
    {
        await Links.CreateAsync(link ?? From(source));
        await CatchUpAsync(source);
    }

    public Task CatchUpAsync(Site source) => UntilAsync(status =>
        status is { Role: GeoRole.Standby, IsSeeding: false, Links: [{ Rpo: not null, Error: null }, ..] }
        && status.Revision == source.Status.Revision && status.Epoch == source.Status.Epoch);

    public Task UntilAsync(Func<GeoStatus, bool> condition) =>
        Wait.UntilAsync(() => condition(Status), () => $"{Status}\n{string.Join('\n', Status.Links)}\n{Host.Fault}");

    public async Task RestartAsync()
    {
        ReplicaHost host = Host;
        await cluster.StopNodeAsync(host);
        await cluster.StartNodeAsync(host.NodeId.Value);
        await (await cluster.LeaderAsync()).ReadBarrierAsync(TestCluster.Store);
    }

    /// <summary>Lists the keys with everything that a link must preserve.</summary>
    public async Task<string[]> DumpAsync(string prefix = "") =>
        await Store.EnumerateAsync(prefix, ReadConsistency.ConsistentPrefix).Select(item =>
            $"{TestCluster.Text(item.Key)} {System.IO.Hashing.XxHash3.HashToUInt64(item.Value.Span)} "
            + $"{item.CreateRevision} {item.ModRevision} {item.ChangeCount} {item.LeaseId}").ToArrayAsync();
}
