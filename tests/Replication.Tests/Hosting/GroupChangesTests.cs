using Replication.Hosting;
using Replication.Tests.StateMachines;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Hosting;

/// <summary>Groups that come and go while hosts run.</summary>
[Trait("Size", "Large")]
public sealed class GroupChangesTests
{
    private static readonly GroupDefinition New = new("new", GroupKind.KeyValueStore);

    [Fact]
    public async Task A_group_of_any_kind_runs_once_every_node_has_it_and_is_there_after_a_restart()
    {
        await using TestCluster cluster = await TestCluster.StartAsync(
            define: definition => definition.StateMachineTypes.Add("counter", _ => new CountingMachine()));
        await cluster.CreateAsync(New);
        await cluster.CreateAsync(new GroupDefinition("journal", GroupKind.ReplicatedLog));
        await cluster.CreateAsync(
            new GroupDefinition("count", GroupKind.StateMachine) { StateMachineType = "counter" });
        ReplicaHost host = cluster.Hosts.First();
        await host.KeyValueStore("new").PutAsync(Bytes("k"), Bytes("v"));
        await host.ReplicatedLog("journal").AppendAsync(Bytes("r"));
        await host.StateMachine<CountingMachine>("count").ProposeAsync(Bytes("c"));

        await cluster.StopNodeAsync(host);
        host = await cluster.StartNodeAsync(host.NodeId.Value);

        Assert.Equal("v", Text((await host.KeyValueStore("new").GetAsync(Bytes("k"))).Value));
        Assert.Equal(2, (await host.ReplicatedLog("journal").AppendAsync(Bytes("s"))).Position);
        Assert.Equal(
            1, await host.StateMachine<CountingMachine>("count").QueryAsync(machine => machine.Commands.Count));
        Assert.Equal(
            [
                ("audit", GroupKind.ReplicatedLog, ""), ("count", GroupKind.StateMachine, "counter"),
                ("journal", GroupKind.ReplicatedLog, ""), ("new", GroupKind.KeyValueStore, ""),
                (Store, GroupKind.KeyValueStore, ""),
            ],
            host.ListGroups().Select(group => (group.Status.Name, group.Kind, group.StateMachineType)));
        Assert.Equal(["audit", "count", "journal", "new", Store], host.Groups);
    }

    [Fact]
    public async Task A_host_may_be_defined_without_groups()
    {
        InMemoryFileSystem disk = OptionsTests.NewDisk();
        await using (ReplicaHost host = await ReplicaHost.StartAsync(OptionsTests.Define(disk, _ => { })))
        {
            Assert.Empty(host.ListGroups());
            await host.CreateGroupAsync(New);
            await WriteAsync(host.KeyValueStore("new"));
        }

        await using ReplicaHost again = await ReplicaHost.StartAsync(OptionsTests.Define(disk, _ => { }));
        Assert.Equal("v", Text((await again.KeyValueStore("new").GetAsync(Bytes("k"))).Value));
    }

    [Fact]
    public async Task A_defined_group_that_is_created_too_needs_its_definition_no_more()
    {
        InMemoryFileSystem disk = OptionsTests.NewDisk();
        ReplicaHostDefinition definition = OptionsTests.Define(disk, _ => { });
        definition.KeyValueStores.Add("new");
        await using (ReplicaHost host = await ReplicaHost.StartAsync(definition))
        {
            await host.CreateGroupAsync(New);
            await WriteAsync(host.KeyValueStore("new"));
        }

        await using ReplicaHost again = await ReplicaHost.StartAsync(OptionsTests.Define(disk, _ => { }));
        Assert.Equal("v", Text((await again.KeyValueStore("new").GetAsync(Bytes("k"))).Value));
    }

    [Fact]
    public async Task A_name_that_leads_to_the_identity_of_another_group_is_refused_also_once_that_is_removed()
    {
        // Its end reads as the members that the other was given.
        GroupDefinition twin = New with { Name = "new\0\u0001\0\0\0" };
        InMemoryFileSystem disk = OptionsTests.NewDisk();
        await using (ReplicaHost host = await ReplicaHost.StartAsync(OptionsTests.Define(disk, _ => { })))
        {
            await host.CreateGroupAsync(New with { Members = [Member(1)] });
            await AssertRefusedAsync(host);
            await WriteAsync(host.KeyValueStore("new"));
            await host.RemoveGroupAsync("new");
            await AssertRefusedAsync(host);
        }

        await using ReplicaHost again = await ReplicaHost.StartAsync(OptionsTests.Define(disk, _ => { }));
        await AssertRefusedAsync(again);

        async Task AssertRefusedAsync(ReplicaHost host) => Assert.Contains(
            "same identity",
            (await Assert.ThrowsAsync<ArgumentException>(() => host.CreateGroupAsync(twin))).Message,
            StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_group_has_a_leader_as_soon_as_a_majority_has_it()
    {
        await using TestCluster cluster = await TestCluster.StartAsync(options =>
            options.ReadTimeout = TimeSpan.FromMilliseconds(200));
        ReplicaHost[] hosts = [.. cluster.Hosts];
        await hosts[0].CreateGroupAsync(New);
        await Assert.ThrowsAsync<QuorumUnavailableException>(async () =>
            await hosts[0].KeyValueStore("new").GetAsync(Bytes("k")));

        await hosts[1].CreateGroupAsync(New);

        await WriteAsync(hosts[0].KeyValueStore("new"));
        await hosts[2].CreateGroupAsync(New);
        await WriteAsync(hosts[2].KeyValueStore("new"));
    }

    [Fact]
    public async Task The_same_call_again_does_nothing_and_one_that_contradicts_is_refused()
    {
        await using TestCluster cluster = await TestCluster.StartAsync();
        ReplicaHost host = cluster.Hosts.First();
        await Task.WhenAll(Enumerable.Range(0, 9).Select(_ => host.CreateGroupAsync(New)));
        await host.CreateGroupAsync(new GroupDefinition(Store, GroupKind.KeyValueStore));

        Assert.Contains("as KeyValueStore", await RefusalAsync(New with { Kind = GroupKind.ReplicatedLog }),
            StringComparison.Ordinal);
        Assert.Contains("as KeyValueStore", await RefusalAsync(new GroupDefinition(Store, GroupKind.ReplicatedLog)),
            StringComparison.Ordinal);
        Assert.Contains("different initial members", await RefusalAsync(New with { Members = [Member(1)] }),
            StringComparison.Ordinal);
        Assert.Contains("'x', which is not in", await RefusalAsync(
            new GroupDefinition("m", GroupKind.StateMachine) { StateMachineType = "x" }), StringComparison.Ordinal);
        Assert.Contains("type is required", await RefusalAsync(new GroupDefinition("m", GroupKind.StateMachine)),
            StringComparison.Ordinal);
        Assert.Contains("1 to 128", await RefusalAsync(new GroupDefinition("", GroupKind.KeyValueStore)),
            StringComparison.Ordinal);
        Assert.Equal(["audit", "new", Store], host.Groups);
        Assert.Null(host.Fault);

        async Task<string> RefusalAsync(GroupDefinition group) =>
            (await Assert.ThrowsAsync<ArgumentException>(() => host.CreateGroupAsync(group))).Message;
    }

    [Fact]
    public async Task A_group_lives_on_the_members_that_it_was_given_and_takes_others_in_later()
    {
        await using TestCluster cluster = await TestCluster.StartAsync();
        ReplicaHost[] hosts = [.. cluster.Hosts.OrderBy(host => host.NodeId)];
        GroupDefinition pair = New with { Members = [Member(1), Member(2)] };
        await cluster.CreateAsync(pair);
        await WriteAsync(hosts[0].KeyValueStore("new"));
        Assert.Equal([1, 2], Members(hosts[0]));
        Assert.Empty(Members(hosts[2]));

        using CancellationTokenSource patience = new(Patience);
        await hosts[0].ChangeMembershipAsync("new", new MembershipChange { Voters = [Member(3)] }, patience.Token);

        await WriteAsync(hosts[2].KeyValueStore("new"));
        Assert.Equal([1, 2, 3], Members(hosts[2]));

        static IEnumerable<int> Members(ReplicaHost host) =>
            host.Status("new").Raft.Membership.Members.Select(member => member.Id.Value);
    }

    [Fact]
    public async Task Nodes_that_were_given_different_members_never_mix_their_logs()
    {
        await using TestCluster cluster = await TestCluster.StartAsync();
        ReplicaHost[] hosts = [.. cluster.Hosts.OrderBy(host => host.NodeId)];
        await hosts[0].CreateGroupAsync(New with { Members = [Member(1)] });
        await hosts[1].CreateGroupAsync(New with { Members = [Member(1), Member(2), Member(3)] });
        await hosts[2].CreateGroupAsync(New with { Members = [Member(1), Member(2), Member(3)] });

        await WriteAsync(hosts[0].KeyValueStore("new"), "a");
        await WriteAsync(hosts[1].KeyValueStore("new"), "b");

        Assert.Equal("a", Text((await hosts[0].KeyValueStore("new").GetAsync(Bytes("k"))).Value));
        Assert.Equal("b", Text((await hosts[2].KeyValueStore("new").GetAsync(Bytes("k"))).Value));
        Assert.All(hosts, host => Assert.Null(host.Fault));
    }

    [Fact]
    public async Task Groups_come_and_go_while_others_are_written()
    {
        await using TestCluster cluster = await TestCluster.StartAsync();
        await cluster.LeaderAsync();
        ReplicaHost host = cluster.Hosts.First();
        using CancellationTokenSource done = new();
        Task<int>[] writers = [.. Enumerable.Range(0, 4).Select(_ => WriteUntilAsync(done.Token))];
        for (int i = 0; i < 10; i++)
        {
            GroupDefinition group = new($"g{i}", i % 2 == 0 ? GroupKind.KeyValueStore : GroupKind.ReplicatedLog);
            await cluster.CreateAsync(group);
            Task[] calls = [.. cluster.Hosts.Select(other => UseAsync(other, group))];
            await calls[0];
            bool[] removed = await Task.WhenAll(cluster.Hosts.Select(other => other.RemoveGroupAsync(group.Name)));
            Assert.All(removed, Assert.True);
            await Task.WhenAll(calls).WaitAsync(Patience);
        }

        await done.CancelAsync();
        Assert.All(await Task.WhenAll(writers), count => Assert.True(count > 0));
        Assert.All(cluster.Hosts, other => Assert.Null(other.Fault));
        Assert.Equal(["audit", Store], host.Groups);

        async Task<int> WriteUntilAsync(CancellationToken end)
        {
            int count = 0;
            for (; !end.IsCancellationRequested || count == 0; count++)
            {
                // A machine that stands still for a second may get another leader, which leaves writes in doubt; groups
                // that come and go never do.
                Term term = host.Status(Store).Raft.CurrentTerm;
                KeyValueWriteResult written = await host.KeyValueStore(Store)
                    .TryPutAsync(Bytes("k"), Bytes("v"), default, CancellationToken.None);
                Term after = host.Status(Store).Raft.CurrentTerm;
                Assert.True(
                    written.Outcome == WriteOutcome.Committed || after > term, $"{written} in terms {term} to {after}");
            }

            return count;
        }
    }

    [Fact]
    public async Task Many_groups_are_created_while_hosts_run_and_each_is_written_and_there_after_a_restart()
    {
        // After the restart, the reads need seconds of CPU time. They still must not wait for an idle heartbeat.
        await using TestCluster cluster = await TestCluster.StartAsync(options =>
        {
            options.IdleHeartbeatInterval = TimeSpan.FromSeconds(30);
            options.ReadTimeout = TimeSpan.FromSeconds(20);
        });
        int count = TestSize.Of(200, 1000);
        GroupDefinition[] groups =
            [.. Enumerable.Range(0, count).Select(i => new GroupDefinition($"g{i}", GroupKind.KeyValueStore))];
        await Task.WhenAll(groups.Select(cluster.CreateAsync));
        ReplicaHost host = cluster.Hosts.First();

        await Task.WhenAll(groups.Select(group => WriteAsync(host.KeyValueStore(group.Name), group.Name)));

        await cluster.StopNodeAsync(host);
        host = await cluster.StartNodeAsync(host.NodeId.Value);
        Assert.Equal(groups.Length + 2, host.ListGroups().Count);
        KeyValueReadResult[] read = await Task.WhenAll(groups.Select(group =>
            host.KeyValueStore(group.Name).GetAsync(Bytes("k")).AsTask()));
        Assert.Equal(groups.Select(group => group.Name), read.Select(result => Text(result.Value)));
    }

    [Fact]
    public async Task Calls_on_a_removed_group_end_and_its_handles_say_why()
    {
        await using TestCluster cluster = await TestCluster.StartAsync();
        ReplicaHost host = cluster.Hosts.First();
        await host.CreateGroupAsync(New);
        await host.CreateGroupAsync(new GroupDefinition("journal", GroupKind.ReplicatedLog));
        KeyValueStore store = host.KeyValueStore("new");
        ReplicatedLog log = host.ReplicatedLog("journal");

        // Nobody else has them, so that nothing of this can end by itself.
        Task read = store.GetAsync(Bytes("k")).AsTask();
        Task write = store.TryPutAsync(Bytes("k"), Bytes("v")).AsTask();
        IAsyncEnumerator<LogRecord> records = log.SubscribeAsync(1).GetAsyncEnumerator();
        Task next = records.MoveNextAsync().AsTask();
        Assert.False(read.IsCompleted || write.IsCompleted || next.IsCompleted);

        Assert.True(await host.RemoveGroupAsync("new"));
        Assert.True(await host.RemoveGroupAsync("journal"));

        Assert.Equal("new", (await Assert.ThrowsAsync<GroupRemovedException>(() => read)).Group);
        await Assert.ThrowsAsync<GroupRemovedException>(() => write);
        await Assert.ThrowsAsync<GroupRemovedException>(() => next);
        await Assert.ThrowsAsync<GroupRemovedException>(async () => await store.TryPutAsync(Bytes("k"), Bytes("v")));
        await Assert.ThrowsAsync<GroupRemovedException>(async () => await store.GetAsync(Bytes("k")));
        await Assert.ThrowsAsync<GroupRemovedException>(async () =>
            await store.GetAsync(Bytes("k"), ReadConsistency.ConsistentPrefix));
        await Assert.ThrowsAsync<GroupRemovedException>(async () =>
            await store.ScanAsync(default, default, 9, ReadConsistency.ConsistentPrefix));
        await Assert.ThrowsAsync<GroupRemovedException>(async () => await log.TryAppendAsync(Bytes("r")));
        Assert.Throws<GroupNotFoundException>(() => host.KeyValueStore("new"));
        Assert.False(await host.RemoveGroupAsync("new"));
    }

    [Fact]
    public async Task A_removed_group_stays_removed_while_its_other_members_go_on()
    {
        await using TestCluster cluster = await TestCluster.StartAsync();
        await cluster.CreateAsync(New);
        ReplicaHost host = await cluster.LeaderAsync("new");
        await WriteAsync(host.KeyValueStore("new"));
        string id = GroupId.FromName("new").ToString();
        Assert.Contains(id, cluster.DiskOf(host.NodeId.Value).List("groups"));

        await host.RemoveGroupAsync("new");

        // The others elect one of them, and go on sending to this node.
        ReplicaHost other = cluster.Hosts.First(candidate => candidate != host);
        await WriteAsync(other.KeyValueStore("new"));
        await AssertGoneAsync(host);
        await cluster.StopNodeAsync(host);
        host = await cluster.StartNodeAsync(host.NodeId.Value);
        await WriteAsync(other.KeyValueStore("new"));
        await AssertGoneAsync(host);
        await WriteAsync(host.KeyValueStore(Store));

        async Task AssertGoneAsync(ReplicaHost without)
        {
            Assert.Equal(["audit", Store], without.Groups);
            Assert.DoesNotContain(id, cluster.DiskOf(without.NodeId.Value).List("groups"));
            Assert.Contains("cannot be reused", (await Assert.ThrowsAsync<GroupRemovedException>(
                () => without.CreateGroupAsync(New))).Message, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task A_defined_group_that_was_removed_is_left_out_of_the_next_start()
    {
        await using TestCluster cluster = await TestCluster.StartAsync();
        ReplicaHost host = cluster.Hosts.First();
        await WriteAsync(host.KeyValueStore(Store));
        await host.RemoveGroupAsync(Store);
        await cluster.StopNodeAsync(host);

        host = await cluster.StartNodeAsync(host.NodeId.Value);

        Assert.Equal(["audit"], host.Groups);
    }

    [Fact]
    public async Task After_the_loss_of_a_majority_a_created_group_goes_on_alone_too()
    {
        await using TestCluster cluster = await TestCluster.StartAsync();
        GroupDefinition written = New with { Members = [Member(1), Member(2), Member(3)] };
        await cluster.CreateAsync(written);
        await cluster.CreateAsync(written with { Name = "empty" });
        await WriteAsync(cluster.Hosts.First().KeyValueStore("new"));
        foreach (ReplicaHost host in cluster.Hosts.ToArray())
        {
            await cluster.StopNodeAsync(host);
        }

        QuorumRecovery recovery = QuorumRecovery.Execute(cluster.DiskOf(1), ClusterId, "today", Store, "audit");
        ReplicaHost left = await cluster.StartNodeAsync(1);

        Assert.Equal(
            ["audit", "empty", "new", Store], recovery.Found.Groups.Select(group => group.Name).Except(["(catalog)"]));
        await WriteAsync(left.KeyValueStore("new"));
        await WriteAsync(left.KeyValueStore("empty"));
    }

    private static async Task UseAsync(ReplicaHost host, GroupDefinition group)
    {
        try
        {
            for (int i = 0; i < 3; i++)
            {
                if (group.Kind == GroupKind.KeyValueStore)
                {
                    await host.KeyValueStore(group.Name).TryPutAsync(Bytes("k"), Bytes("v"));
                }
                else
                {
                    await host.ReplicatedLog(group.Name).TryAppendAsync(Bytes("r"));
                }
            }
        }
        catch (Exception error) when (error is GroupRemovedException or GroupNotFoundException)
        {
            // It was removed meanwhile, and says so.
        }
    }

    private static async Task WriteAsync(KeyValueStore store, string value = "v")
    {
        // A group that nobody leads yet rejects, and may be asked again.
        using CancellationTokenSource patience = new(Patience);
        while ((await store.TryPutAsync(Bytes("k"), Bytes(value), default, patience.Token)).Outcome
            != WriteOutcome.Committed)
        {
            patience.Token.ThrowIfCancellationRequested();
        }
    }
}
