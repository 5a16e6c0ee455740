using Replication.Cluster.Levels;
using Replication.Cluster.Record;
using Replication.Hosting;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Tests.Hosting;
using Replication.Tests.StateMachines;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Catalog;

/// <summary>Deploys of a service whose next version declares one more store.</summary>
[Trait("Size", "Large")]
public sealed class DeclaredGroupTests : IAsyncLifetime
{
    private const string Added = "invoices";

    private readonly TornTailTests.LineLog _log = new();
    private TestCluster _cluster = null!;
    private bool _isNextVersion;
    private bool _hasMachine;
    private bool _holds;

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await _cluster.DisposeAsync();
        _log.Dispose();
    }

    [Fact]
    public async Task A_store_that_is_declared_after_growth_survives_the_founder()
    {
        await StartGrownAsync();

        ReplicaHost founder = await DeployAsync(1, isNextVersion: true);
        await founder.KeyValueStore(Added).PutStringAsync("1", "paid");
        Assert.Equal([1, 2, 3], VotersOf(founder));
        await _cluster.StopNodeAsync(founder);

        Assert.Equal("paid", await (await _cluster.LeaderAsync(Added)).KeyValueStore(Added).GetStringAsync("1"));
    }

    [Fact]
    public async Task Nodes_that_declare_a_name_at_once_share_one_history()
    {
        await StartGrownAsync();
        await StopAllAsync();

        _isNextVersion = true;
        foreach (int id in Enumerable.Range(1, 3))
        {
            await _cluster.StartNodeAsync(id);
        }

        await _cluster.LeaderAsync(Added);
        await Node(1).KeyValueStore(Added).PutStringAsync("1", "paid");
        Assert.Equal("paid", await Node(3).KeyValueStore(Added).GetStringAsync("1"));
        Assert.All(_cluster.Hosts, host => Assert.Equal([1, 2, 3], VotersOf(host)));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_rollback_keeps_the_new_store(bool holds)
    {
        _holds = holds;
        await StartAsync(1);
        await (await DeployAsync(1, isNextVersion: true)).KeyValueStore(Added).PutStringAsync("1", "paid");

        ReplicaHost previous = await DeployAsync(1, isNextVersion: false);

        Assert.Equal("paid", await previous.KeyValueStore(Added).GetStringAsync("1"));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task A_store_whose_deploy_is_rolled_back_before_the_catalog_decides_starts_on_all_nodes(int id)
    {
        await StartGrownAsync();
        await StopAllAsync();
        _isNextVersion = true;
        await _cluster.StartNodeAsync(id);

        await DeployAsync(id, isNextVersion: false);
        await _cluster.StartNodeAsync(3);
        await UntilAsync(() => Node(3).Placement.View.Catalog.Find(Added) is not null);
        _isNextVersion = true;
        await _cluster.StartNodeAsync(3 - id);

        await Node(1).KeyValueStore(Added).PutStringAsync("1", "paid");
        Assert.Equal([1, 2, 3], VotersOf(Node(1)));
    }

    [Fact]
    public async Task A_store_whose_declaration_was_dropped_before_the_gate_is_copied_to_a_new_node()
    {
        (_holds, _isNextVersion) = (true, true);
        await StartAsync(1);
        await Node(1).KeyValueStore(Added).PutStringAsync("1", "paid");

        _holds = false;
        await DeployAsync(1, isNextVersion: false);
        await _cluster.UntilRecordedAsync();
        await AddAsync(2);

        Assert.Equal("(1 2:Learner)", $"{Node(1).Status(Added).Raft.Membership}");
        Assert.Equal("paid", await Node(2).KeyValueStore(Added).GetStringAsync("1"));
    }

    [Fact]
    public async Task A_state_machine_that_is_rolled_out_after_growth_serves_once_a_majority_has_its_code()
    {
        await StartGrownAsync();

        _hasMachine = true;
        await DeployAsync(3, isNextVersion: false);
        var machine = (await DeployAsync(2, isNextVersion: false)).StateMachine<CountingMachine>(Added);
        Assert.Equal(0, await machine.QueryAsync(state => state.Commands.Count));
        (await machine.ProposeAsync(Bytes("paid"))).EnsureCommitted();
        machine = (await DeployAsync(1, isNextVersion: false)).StateMachine<CountingMachine>(Added);

        Assert.Equal(1, await machine.QueryAsync(state => state.Commands.Count));
        Assert.Equal([1, 2, 3], VotersOf(Node(1)));
    }

    [Fact]
    public async Task A_damaged_record_deletes_nothing_and_brings_nothing_back()
    {
        await StartAsync(1);
        await Node(1).CreateStoreAsync(Added);
        await Node(1).DeleteStoreAsync(Added);
        await Node(1).CreateStoreAsync("kept");
        await Node(1).KeyValueStore("kept").PutStringAsync("1", "paid");
        InMemoryFileSystem crashed = _cluster.DiskOf(1).CrashClone();
        await StopAllAsync();
        AtomicFile.Replace(crashed, SavedRecord.FileName, [1, 2, 3]);

        _isNextVersion = true;
        ReplicaHost host = await _cluster.StartNodeAsync(1, crashed);

        Assert.Equal(["audit", "kept", Store], (await host.ListStoresAsync()).Select(store => store.Name));
        Assert.Equal("paid", await host.KeyValueStore("kept").GetStringAsync("1"));
        string refusal = Assert.Throws<GroupNotFoundException>(() => host.KeyValueStore(Added)).Message;
        Assert.Contains("was deleted", refusal, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Messages_for_a_per_node_group_that_a_node_lacks_are_logged_with_its_name()
    {
        await StartAsync(2);
        _cluster.Loggers = _log;
        await DeployAsync(2, isNextVersion: false);

        await Node(1).CreateGroupAsync(new(Added, GroupKind.KeyValueStore));

        await UntilAsync(() => _log.Lines.Any(line => line.Contains($"for group '{Added}'", StringComparison.Ordinal)));
    }

    [Fact]
    public async Task A_new_store_has_every_feature_while_a_node_is_down()
    {
        await StartAsync(3);
        await _cluster.StopNodeAsync(Node(3));

        ReplicaHost host = await DeployAsync(2, isNextVersion: true);
        await host.CreateStoreAsync("created");

        await _cluster.LeaderAsync(Added);
        await host.ReadBarrierAsync(Added);
        Assert.Equal(GroupFormat.Guarded, host.FindGroup(Added)!.Gate!.Format);
        Assert.Equal(GroupFormat.Guarded, host.FindGroup("created")!.Gate!.Format);
    }

    [Fact]
    public async Task A_declaration_does_not_bring_back_a_deleted_store()
    {
        _isNextVersion = true;
        await StartAsync(1);
        await Assert.ThrowsAsync<CatalogException>(() => Node(1).DeleteStoreAsync(Added));
        Assert.True(await (await DeployAsync(1, isNextVersion: false)).DeleteStoreAsync(Added));

        await DeployAsync(1, isNextVersion: true);
        ReplicaHost joiner = await AddAsync(2);

        await UntilAsync(() => !joiner.Groups.Contains(Added));
        Assert.DoesNotContain(await Node(1).ListStoresAsync(), store => store.Name == Added);
    }

    [Fact]
    public async Task No_node_deletes_a_store_that_another_may_declare()
    {
        await StartAsync(3);
        await (await DeployAsync(1, isNextVersion: true)).KeyValueStore(Added).PutStringAsync("1", "paid");
        await UntilAsync(() => Node(3).Groups.Contains(Added));
        Assert.Equal(await Node(1).ListStoresAsync(), await Node(3).ListStoresAsync());

        CatalogException declared = await Assert.ThrowsAsync<CatalogException>(() => Node(3).DeleteStoreAsync(Added));
        await _cluster.StopNodeAsync(Node(1));
        CatalogException silent = await Assert.ThrowsAsync<CatalogException>(() => Node(3).DeleteStoreAsync(Added));

        Assert.Contains("startup definition of node 1,", declared.Message, StringComparison.Ordinal);
        Assert.Equal(CatalogError.MembersNotReady, silent.Error);
        Assert.Equal("paid", await Node(3).KeyValueStore(Added).GetStringAsync("1"));
        _isNextVersion = false;
        await _cluster.StartNodeAsync(1);
        Assert.True(await Node(3).DeleteStoreAsync(Added));
    }

    [Fact]
    public async Task A_node_that_joins_with_a_declaration_gets_the_store_that_was_created_under_its_name()
    {
        await StartAsync(1);
        StoreInfo created = await Node(1).CreateStoreAsync(Added);
        await Node(1).KeyValueStore(Added).PutStringAsync("1", "paid");

        (_isNextVersion, _cluster.Loggers) = (true, _log);
        ReplicaHost joiner = await AddAsync(2);

        await UntilAsync(() => joiner.FindGroup(Added)?.Id == created.Id);
        Assert.Equal("paid", await joiner.OpenStore(Added).GetStringAsync("1"));
        Assert.DoesNotContain(_log.Lines, line => line.Contains("another group of that", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_declaration_adopts_a_per_node_group_of_another_node()
    {
        await StartGrownAsync();
        await Node(1).CreateGroupAsync(new GroupDefinition(Added, GroupKind.KeyValueStore));
        await Node(1).KeyValueStore(Added).PutStringAsync("1", "paid");

        ReplicaHost other = await DeployAsync(2, isNextVersion: true);

        await UntilAsync(() => other.Placement.View.FindStore(Added) is not null);
        Assert.Null(other.Placement.View.Catalog.Find(Added)!.Seed);
        Assert.Equal("paid", await Node(1).KeyValueStore(Added).GetStringAsync("1"));
    }

    [Fact]
    public async Task The_gate_waits_for_the_last_node_and_adopts_a_one_copy_store_as_pinned()
    {
        _holds = true;
        await StartAsync(1);
        await _cluster.StartJoinerAsync(2);
        await _cluster.StartJoinerAsync(3);
        await CatalogCluster.ChangeAllAsync(Node(1), new() { Voters = [Member(2), Member(3)] });
        await (await DeployAsync(1, isNextVersion: true)).KeyValueStore(Added).PutStringAsync("1", "paid");

        _holds = false;
        await DeployAsync(1, isNextVersion: true);
        await DeployAsync(2, isNextVersion: true);
        await UntilAsync(() => Node(1).Record.WaitingFor is [{ Value: 3 }]);
        Assert.Equal(ClusterLevel.None, CatalogVote.Read(_cluster.DiskOf(1), incarnation: 1).Level);
        await DeployAsync(3, isNextVersion: true);
        await _cluster.UntilRecordedAsync();

        Assert.Equal(
            [Added],
            Node(1).Placement.View.Placement.Roster.Groups.Values.Where(group => group.IsPinned).Select(g => g.Name));
        Assert.Equal([1], VotersOf(Node(1)));
        Assert.Equal("paid", await Node(1).KeyValueStore(Added).GetStringAsync("1"));
    }

    [Fact]
    public async Task A_node_starts_from_its_saved_record_without_a_majority()
    {
        await StartAsync(3);
        await Node(1).CreateStoreAsync(
            "parts", GroupKind.KeyValueStore, new StoreLayout { Partitions = 3, Replicas = 1 });
        await StopAllAsync();

        ReplicaHost alone = await _cluster.StartNodeAsync(1);

        Assert.Equal(3, alone.Placement.View.Placement.Count);
        Assert.Equal(3, alone.Placement.View.FindStore("parts")?.Groups.Count);
    }

    private static IEnumerable<int> VotersOf(ReplicaHost host) =>
        host.Status(Added).Raft.Membership.Members.Where(member => member.Votes).Select(member => member.Id.Value);

    private ReplicaHost Node(int id) => _cluster.Hosts.Single(host => host.NodeId.Value == id);

    private async Task StartAsync(int founders)
    {
        _cluster = await TestCluster.StartAsync(
            options => options.RefusesRecord = _holds, Define, founders: InMemory(founders));
        await (_holds ? _cluster.LeaderAsync() : _cluster.UntilRecordedAsync());
    }

    private void Define(ReplicaHostDefinition definition)
    {
        if (_isNextVersion)
        {
            definition.KeyValueStores.Add(Added);
        }

        if (_hasMachine)
        {
            definition.StateMachines.Add(Added, new CountingMachine());
        }
    }

    private async Task StartGrownAsync()
    {
        await StartAsync(1);
        await AddAsync(2);
        await AddAsync(3);
    }

    private async Task<ReplicaHost> AddAsync(int id)
    {
        ReplicaHost joiner = await _cluster.StartJoinerAsync(id);
        await Node(1).Cluster.AddNodeAsync(Member(id)).WaitAsync(Patience);
        return joiner;
    }

    private async Task<ReplicaHost> DeployAsync(int id, bool isNextVersion)
    {
        await _cluster.StopNodeAsync(Node(id));
        _isNextVersion = isNextVersion;
        return await _cluster.StartNodeAsync(id);
    }

    private async Task StopAllAsync()
    {
        foreach (ReplicaHost host in _cluster.Hosts.ToArray())
        {
            await _cluster.StopNodeAsync(host);
        }
    }
}
