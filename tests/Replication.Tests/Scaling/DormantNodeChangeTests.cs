using Replication.Hosting;
using Replication.Tests.Catalog;
using Replication.Tests.StateMachines;
using static Replication.Tests.Catalog.CatalogCluster;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Scaling;

/// <summary>A state machine of nodes 1 to 3 is dormant, and node 4 has replaced node 3.</summary>
[Trait("Size", "Large")]
public sealed class DormantNodeChangeTests : IAsyncLifetime
{
    private const string Machine = "counter";

    private TestCluster _cluster = null!;
    private bool _hasCode = true;

    public async ValueTask InitializeAsync()
    {
        _cluster = await StartAsync(define: node =>
        {
            if (_hasCode)
            {
                node.StateMachines.Add(Machine, new CountingMachine());
            }
        });
        await UntilAsync(() => _cluster.Hosts.All(host => host.Placement.View.Placement.HasRecord));
        ReplicaHost leader = await _cluster.LeaderAsync(Machine);
        (await leader.StateMachine<CountingMachine>(Machine).ProposeAsync(Bytes("paid"))).EnsureCommitted();
        await RestartAsync(hasCode: false);
        await _cluster.StartJoinerAsync(4);
        await ReplaceAsync(3, 4);
        await _cluster.StopNodeAsync(_cluster.Node(3));
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task A_node_that_its_majority_needs_stays_until_the_code_returns()
    {
        await _cluster.StartJoinerAsync(5);

        await FailsAsync(ClusterError.Refused, () => ReplaceAsync(2, 5));
        await FailsAsync(ClusterError.Refused, () => RemoveAsync(2));

        await RestartAsync(hasCode: true);
        await ReplaceAsync(2, 5);
        var machine = _cluster.Node(5).StateMachine<CountingMachine>(Machine);
        Assert.Equal(1, await machine.QueryAsync(state => state.Commands.Count));
    }

    [Fact]
    public async Task A_dead_node_is_replaced_and_the_group_is_reported_until_it_is_deleted()
    {
        await _cluster.StopNodeAsync(_cluster.Node(2));
        await UntilAsync(() => !_cluster.Node(4).Placement.Status.HealthOf(new(2)).IsReachable);
        ReplicaHost added = await _cluster.StartJoinerAsync(5);

        await FailsAsync(ClusterError.Blocked, () => ReplaceAsync(2, 5));
        Assert.Equal("(1 4 5)", $"{added.Status(Store).Raft.Membership}");
        await FailsAsync(ClusterError.Refused, () => RemoveAsync(1));

        await _cluster.Node(1).RemoveGroupAsync(Machine);
        await ReplaceAsync(2, 5);
        Assert.True(await RemoveAsync(1));
    }

    private static async Task FailsAsync(ClusterError error, Func<Task> call)
    {
        ClusterException failure = await Assert.ThrowsAsync<ClusterException>(call);
        Assert.Equal(error, failure.Error);
        Assert.Contains($"RemoveGroupAsync(\"{Machine}\")", failure.Message, StringComparison.Ordinal);
    }

    private Task<bool> RemoveAsync(int node) =>
        RetryAsync(() => _cluster.Node(4).ClusterCalls.RemoveAsync(new(node), default));

    private Task<bool> ReplaceAsync(int old, int added) => RetryAsync(async () =>
    {
        await _cluster.Node(added == 4 ? 1 : 4).ClusterCalls.AddEnrolledAsync(
            Member(added), new(old), (_, _) => Task.CompletedTask, TimeSpan.MaxValue, default);
        return true;
    });

    private async Task RestartAsync(bool hasCode)
    {
        _hasCode = hasCode;
        foreach (ReplicaHost host in _cluster.Hosts.ToArray())
        {
            await _cluster.StopNodeAsync(host);
            await _cluster.StartNodeAsync(host.NodeId.Value);
        }

        await (hasCode ? UntilAsync(() => _cluster.Node(1).Status(Machine).Raft.Membership.IsVoter(new(4)))
            : _cluster.LeaderAsync());
    }
}
