using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;
using Replication.Grpc.Remote;
using Replication.Grpc.Tests.Api;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Tests.Remote;

/// <summary>The client's clock stands still unless a test waits for one of its timeouts.</summary>
public sealed class FailoverTests : IAsyncLifetime
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);
    private static readonly byte[] Key = [1];
    private readonly FastPauses _time = new();
    private readonly List<ReplicationClient> _clients = [];
    private IPAddress[] _dns = [];
    private FreezableNode _one = null!;
    private FreezableNode _two = null!;

    public async ValueTask InitializeAsync()
    {
        _one = await FreezableNode.StartAsync(1);
        _two = OperatingSystem.IsLinux()
            ? await FreezableNode.StartAsync(2, new IPEndPoint(IPAddress.Parse("127.0.0.2"), _one.Address.Port))
            : await FreezableNode.StartAsync(2);
    }

    public async ValueTask DisposeAsync()
    {
        _clients.ForEach(client => client.Dispose());
        await _one.DisposeAsync();
        await _two.DisposeAsync();
    }

    [Theory]
    [InlineData(1)]
    [InlineData(100_000)]
    public async Task The_first_write_skips_a_frozen_endpoint(int bytes)
    {
        _one.IsFrozen = true;
        Task<WriteOutcome> put = PutAsync(Connect(_one.Address, _two.Address), bytes);
        _time.Advance(TimeSpan.FromSeconds(1));

        Assert.Equal((WriteOutcome.Committed, 1), (await put, _two.Host.Executed));
    }

    [Fact]
    public async Task A_node_that_froze_while_the_client_was_idle_gets_no_write()
    {
        RemoteKeyValueStore store = Connect(_one.Address, _two.Address);
        await PutAsync(store);
        _one.IsFrozen = true;
        _time.Advance(TimeSpan.FromSeconds(2));

        Assert.Equal((WriteOutcome.Committed, 1), (await WhileTimePassesAsync(PutAsync(store)), _two.Host.Executed));
    }

    [Fact]
    public async Task A_write_caught_by_a_freeze_ends_early_as_indeterminate_and_is_not_repeated()
    {
        RemoteKeyValueStore store = Connect(_one.Address, _two.Address);
        TaskCompletionSource frozen = new(TaskCreationOptions.RunContinuationsAsynchronously);
        _one.Host.AfterWrite = _ =>
        {
            _one.IsFrozen = true;
            frozen.SetResult();
            return Task.CompletedTask;
        };
        Task<WriteOutcome> put = PutAsync(store);
        await frozen.Task.WaitAsync(Patience);

        Assert.Equal(WriteOutcome.Indeterminate, await WhileTimePassesAsync(put));
        Assert.Equal((1, 0), (_one.Host.Executed, _two.Host.Executed));
        Assert.Equal(WriteOutcome.Committed, await PutAsync(store));
    }

    [Fact]
    public async Task Large_writes_that_wait_behind_one_caught_by_a_freeze_go_to_another_node()
    {
        RemoteKeyValueStore store = Connect(_one.Address, _two.Address);
        await PutAsync(store);
        _one.IsFrozen = true;

        Task<WriteOutcome>[] puts = [.. new int[4].Select(_ => PutAsync(store, 300_000))];

        Assert.All(
            await WhileTimePassesAsync(Task.WhenAll(puts[1..])), each => Assert.Equal(WriteOutcome.Committed, each));
        Assert.Equal((1, 3), (_one.Host.Executed, _two.Host.Executed));
    }

    [Fact]
    public async Task A_large_write_that_gets_no_turn_is_rejected_and_a_small_one_needs_none()
    {
        RemoteKeyValueStore store = Connect(_one.Address);
        await PutAsync(store);
        _one.Host.AfterWrite = token => _one.Host.Executed == 2 ? Task.Delay(-1, token) : Task.CompletedTask;
        _ = PutAsync(store, 300_000);
        await Wait.UntilAsync(() => Task.FromResult(_one.Host.Executed == 2));

        Task<WriteOutcome> waiting = PutAsync(store, 300_000);
        Assert.Equal(WriteOutcome.Committed, await PutAsync(store));
        _time.Advance(TimeSpan.FromMinutes(9.5));

        Assert.Equal((WriteOutcome.Rejected, 3), (await waiting, _one.Host.Executed));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(300_000)]
    public async Task A_write_of_any_size_reports_a_lost_quorum(int bytes)
    {
        _one.Host.OnWrite = () => MemoryHost.Rejected(RejectReason.NoQuorum, leader: 0);
        ReplicationClientOptions options = new() { CallTimeout = TimeSpan.FromSeconds(4) };
        options.Endpoints.Add(_one.Address);
        using ReplicationClient client = new(options, loggers: null, _time, new HostResolver(_ => _dns));

        KeyValueWriteResult result = await client.KeyValueStore(MemoryHost.Group)
            .TryPutAsync(Key, new byte[bytes]).AsTask().WaitAsync(Patience);

        Assert.Equal((WriteOutcome.Rejected, RejectReason.NoQuorum), (result.Outcome, result.Reason));
    }

    [Theory]
    [InlineData(false, true, 2)]
    [InlineData(false, null, 2)]
    [InlineData(null, true, 1)]
    [InlineData(false, false, 1)]
    public async Task Readiness_is_a_preference_and_unknown_counts_as_ready(bool? one, bool? two, int expected)
    {
        (_one.IsReady, _two.IsReady) = (one, two);

        Assert.Equal(expected, (await Connect(_one.Address, _two.Address).GetAsync(Key)).Node.Value);
    }

    [Fact]
    public async Task Local_reads_leave_an_isolated_node_and_return_when_it_recovers()
    {
        RemoteKeyValueStore store = Connect(_one.Address, _two.Address);
        foreach (int expected in (int[])[1, 2, 1])
        {
            _one.IsReady = expected == 1;
            await UntilAsync(async () =>
                (await store.GetAsync(Key, ReadConsistency.ConsistentPrefix)).Node.Value == expected);
        }
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Writes_stay_with_a_follower_while_its_leader_hint_is_useless(bool isFrozen)
    {
        _one.SetMembers(_one, _two);
        (_one.Host.Leader, _two.IsFrozen, _two.IsReady) = (_two.Host.NodeId, isFrozen, false);
        RemoteKeyValueStore store = Connect(_one.Address);
        for (int i = 0; i < 20; i++)
        {
            Assert.Equal(WriteOutcome.Committed, await PutAsync(store));
        }

        Assert.Equal(20, _one.Host.Executed);
    }

    [Fact]
    public async Task An_unready_leader_is_used_if_no_ready_node_can_serve()
    {
        _one.SetMembers(_one, _two);
        _one.Host.OnWrite = () => MemoryHost.Rejected(RejectReason.NotLeader, leader: 2);
        _two.IsReady = false;

        Assert.Equal(WriteOutcome.Committed, await PutAsync(Connect(_one.Address)));
    }

    [Fact]
    public async Task A_node_at_its_connection_limit_is_passed_over()
    {
        _one.Host.OnWrite = () => MemoryHost.Rejected(RejectReason.Overloaded, leader: 0);

        Assert.Equal(WriteOutcome.Committed, await PutAsync(Connect(_one.Address, _two.Address)));
    }

    [Fact]
    public async Task A_node_without_the_group_is_passed_over()
    {
        _one.Host.OnRead = () => new Replication.GroupRemovedException(MemoryHost.Group, "Removed.");

        Assert.Equal(2, (await Connect(_one.Address, _two.Address).GetAsync(Key)).Node.Value);
    }

    [Fact]
    public async Task An_idle_client_outlives_all_its_configured_endpoints()
    {
        RemoteKeyValueStore store = Connect(_one.Address);
        await PutAsync(store);
        _one.SetMembers(_one, _two);
        await UntilAsync(() => Task.FromResult(_one.Checks >= 4));
        await _one.DisposeAsync();

        Assert.Equal(2, (await store.GetAsync(Key)).Node.Value);
    }

    [LinuxTheory("Listens on 127.0.0.2.")]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_useless_node_does_not_hide_the_second_address_of_a_name(bool isFrozen)
    {
        _dns = [IPAddress.Loopback, IPAddress.Parse(_two.Address.Host)];
        (_one.IsFrozen, _one.IsReady) = (isFrozen, false);
        Task<WriteOutcome> put = PutAsync(Connect(new Uri($"http://localhost:{_one.Address.Port}")));

        Assert.Equal(WriteOutcome.Committed, await (isFrozen ? WhileTimePassesAsync(put) : put));
        Assert.Equal(1, _two.Host.Executed);
    }

    [LinuxFact("Listens on 127.0.0.2.")]
    public async Task A_changed_name_is_resolved_again_although_the_old_node_stays_connected()
    {
        _dns = [IPAddress.Loopback];
        RemoteKeyValueStore store = Connect(new Uri($"http://localhost:{_one.Address.Port}"));
        await PutAsync(store);
        (_dns, _one.IsReady) = ([IPAddress.Parse(_two.Address.Host)], false);

        await UntilAsync(async () => (await store.GetAsync(Key, ReadConsistency.ConsistentPrefix)).Node.Value == 2);
    }

    [Fact]
    public async Task Reconnecting_lets_calls_under_way_finish()
    {
        TaskCompletionSource release = new(TaskCreationOptions.RunContinuationsAsynchronously);
        _one.Host.AfterWrite = release.Task.WaitAsync;
        using NodeConnection node = new(
            new NodeChannel(new(_one.Address.Host, _one.Address.Port), new()), Patience, TimeProvider.System);
        PutRequest put = new() { Group = MemoryHost.Group, Key = ApiConversions.Wrap(Key) };
        Task<PipelinedAnswer> pipelined = node.CallAsync(new PipelinedCall { Put = put }, new(Patience));
        Task<WriteResponse> unary = node.Channel.UnaryAsync(KeyValueMethods.Put, put, new(Patience));
        await UntilAsync(() => Task.FromResult(_one.Host.Executed == 2));

        node.Reconnect();
        release.SetResult();

        Assert.Equal([101, 102], new[] { (await pipelined).Write, await unary }.Select(w => w.Position.Index).Order());
    }

    [Fact]
    public void New_members_replace_the_oldest_discovered_ones()
    {
        FakeTimeProvider time = new() { AutoAdvanceAmount = TimeSpan.FromSeconds(1) };
        using EndpointSet set =
            new(new() { Endpoints = { _one.Address } }, time, NullLogger.Instance, HostResolver.Default);
        for (int port = 1; port <= 300; port++)
        {
            set.Learn($"http://127.0.0.1:{port}");
        }

        Assert.Equal([_one.Address.Port, .. Enumerable.Range(173, 128)], set.All.Select(e => e.Address.Port));
    }

    private static async Task<WriteOutcome> PutAsync(RemoteKeyValueStore store, int bytes = 1) =>
        (await store.TryPutAsync(Key, new byte[bytes]).AsTask().WaitAsync(Patience)).Outcome;

    private async Task<T> WhileTimePassesAsync<T>(Task<T> task)
    {
        await UntilAsync(() => Task.FromResult(task.IsCompleted));
        return await task;
    }

    private async Task UntilAsync(Func<Task<bool>> condition)
    {
        for (int step = 0; !await condition().WaitAsync(Patience); step++)
        {
            Assert.True(step < 100, "The condition did not hold within 50 s of the client's time.");
            _time.Advance(TimeSpan.FromMilliseconds(500));
            await Task.Delay(20 + step);
        }
    }

    private RemoteKeyValueStore Connect(params Uri[] endpoints)
    {
        ReplicationClientOptions options = new() { CallTimeout = TimeSpan.FromMinutes(10) };
        Array.ForEach(endpoints, options.Endpoints.Add);
        _clients.Add(new ReplicationClient(options, loggers: null, _time, new HostResolver(_ => _dns)));
        return _clients[^1].KeyValueStore(MemoryHost.Group);
    }

    /// <summary>Pauses between attempts advance the clock, but leave the network some real time.</summary>
    private sealed class FastPauses : FakeTimeProvider
    {
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            ITimer timer = base.CreateTimer(callback, state, dueTime, period);
            if (dueTime > TimeSpan.Zero && dueTime <= TimeSpan.FromMilliseconds(200))
            {
                _ = Task.Delay(dueTime / 5).ContinueWith(_ => Advance(dueTime), TaskScheduler.Default);
            }

            return timer;
        }
    }
}
