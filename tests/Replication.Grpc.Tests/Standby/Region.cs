using Replication.Geo;
using Replication.Grpc.Tests.Remote;
using Replication.Hosting;

namespace Replication.Grpc.Tests.Standby;

/// <summary>A cluster with the store "kv" and the log "events". Other clusters reach it through relays.</summary>
internal sealed class Region : IAsyncDisposable
{
    private readonly Hosting.ClusterMember[] _members;
    private readonly TcpRelay[] _relays;

    public Region(int nodes = 1, Guid? id = null)
    {
        _members = TestCluster.OnLoopback(nodes);
        _relays = [.. _members.Select(member => new TcpRelay(member.Address.Port))];
        Address = new([.. _relays.Select(relay => relay.Address)]);
        Nodes = NewNodes(id ?? Guid.NewGuid());
    }

    public TestCluster Nodes { get; private set; }

    public ClusterAddress Address { get; }

    public string Name { get; init; } = "region";

    public Action<ReplicaHostDefinition>? Define { get; set; }

    public ReplicaHost Host => Nodes[Nodes.Running.Min()];

    public StandbyCluster Standby => Nodes.Client.Standby;

    public bool IsUnreachable
    {
        set => Array.ForEach(_relays, relay => relay.IsFrozen = value);
    }

    public IKeyValueStore Store(string name = "kv") => Host.OpenStore(name);

    public Task<string?> ReadCopyAsync(string key, string store = "kv") =>
        Store(store).GetStringAsync(key, ReadConsistency.ConsistentPrefix);

    public Task StartAsync() => Nodes.StartAllAsync();

    public Task StopAsync()
    {
        ReplicaHost[] hosts = [.. Nodes.Hosts];
        Array.ForEach(hosts, host => host.Definition.Options.StopsAtOnce = true);
        return Task.WhenAll(hosts.Select(Nodes.StopNodeAsync));
    }

    /// <summary>Starts again at the same addresses, without any data.</summary>
    public async Task ReturnEmptyAsync(bool keepsId)
    {
        await Nodes.DisposeAsync();
        Nodes = NewNodes(keepsId ? Nodes.Id : Guid.NewGuid());
        await StartAsync();
    }

    public Task<IReadOnlyList<GroupDivergence>> FollowAsync(
        Region source, Func<StandbyDefinition, StandbyDefinition>? change = null)
    {
        StandbyDefinition definition = new(source.Address) { Target = Address };
        return RetryAsync(() => Standby.CreateAsync(change?.Invoke(definition) ?? definition), IsTransient);
    }

    public Task<ClusterPromotion> SwitchOverAsync() => RetryAsync(() => Standby.SwitchoverAsync(), IsTransient);

    public Task<IReadOnlyList<GroupDivergence>> FailBackAsync() =>
        RetryAsync(() => Standby.FailbackAsync(), IsTransient);

    /// <summary>Waits until this cluster's status has a property.</summary>
    public async Task<StandbyStatus> ReportsAsync(
        Func<StandbyStatus, bool> accepts,
        [System.Runtime.CompilerServices.CallerArgumentExpression(nameof(accepts))] string what = "")
    {
        StandbyStatus? last = null;
        await UntilAsync(
            async () => accepts(last = await RetryAsync(() => Standby.GetStatusAsync(), IsTransient)),
            () => $"{last}\n{string.Join('\n', last!.Problems)}\n{string.Join('\n', last.Groups)}",
            what);
        return last!;
    }

    /// <summary>Waits until so many groups are copied, and everything else is excluded.</summary>
    public Task<StandbyStatus> IsCoveredAsync(int groups = 2) => ReportsAsync(status =>
        status is { Problems: [], Rpo: not null } && status.Groups.Count(g => g.State == CopyState.Copied) == groups
        && status.Groups.All(group => group is { State: CopyState.Copied or CopyState.Excluded, Problem: null }));

    /// <summary>Writes a key, and waits until the standby has it.</summary>
    public Task PutCopiedAsync(string key, string store = "kv") => PassesAsync(() =>
        Store(store).PutAsync(key, "1", durability: WriteDurability.GeoAcked("standby")));

    public async ValueTask DisposeAsync()
    {
        await Nodes.DisposeAsync();
        await Task.WhenAll(_relays.Select(relay => relay.DisposeAsync().AsTask()));
    }

    // A cluster that has just started has yet to reach its level and elect its leaders.
    private static bool IsTransient(Exception error) =>
        error is Replication.QuorumUnavailableException or LinkException { Error: LinkError.Unavailable };

    private TestCluster NewNodes(Guid id) => new(_members)
    {
        Id = id,
        ConfigureTransport = (_, options) => options.ConnectTimeout = TimeSpan.FromSeconds(2),
        Define = definition =>
        {
            definition.ReplicatedLogs.Add("events");
            definition.Options.ClusterName = Name;
            Define?.Invoke(definition);
        },
    };
}

/// <summary>Gives each test two one-node regions that are not paired yet, and a third for other roles.</summary>
public abstract class RegionsTest : IAsyncLifetime
{
    private protected Region East { get; set; } = new() { Name = "east" };

    private protected Region West { get; set; } = new() { Name = "west" };

    private protected Region North { get; } = new() { Name = "north" };

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync() => await Task.WhenAll(
        East.DisposeAsync().AsTask(), West.DisposeAsync().AsTask(), North.DisposeAsync().AsTask());

    protected static async Task<string> FailsAsync(LinkError error, Func<Task> call)
    {
        LinkException failure = await Assert.ThrowsAsync<LinkException>(call);
        Assert.True(error == failure.Error, failure.ToString());
        return failure.Message;
    }

    protected static GroupCopy Find(StandbyStatus status, string group) =>
        status.Groups.FirstOrDefault(each => each.Name == group) ?? new(group, default, CopyState.Unknown);

    protected async Task StartAsync()
    {
        await Task.WhenAll(East.StartAsync(), West.StartAsync());
        await East.Store().PutAsync("first", "1");
    }

    /// <summary>Starts east as the primary and west as its standby, and waits for the first copy.</summary>
    protected async Task PairAsync(TimeSpan? lease = null)
    {
        await Task.WhenAll(StartAsync(), lease is null ? Task.CompletedTask : North.StartAsync());
        await West.FollowAsync(East, standby => standby with
        {
            Arbiter = lease is { } duration ? new(North.Address, "kv", duration) : null,
        });
        await West.IsCoveredAsync();
        await East.ReportsAsync(status => status.FailsOverAutomatically == lease.HasValue);
    }
}
