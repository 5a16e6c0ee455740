using Replication.Backup;
using Replication.Hosting;
using Replication.Storage.Identity;
using Replication.Tests.StateMachines;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Hosting;

[Trait("Size", "Large")]
public sealed class DormantGroupTests : IDisposable
{
    private static readonly GroupId Id = GroupId.FromName("x");
    private readonly SingleNode _node = new();
    private readonly string _folder = Directory.CreateTempSubdirectory("replication-dormant-").FullName;

    public void Dispose()
    {
        _node.Dispose();
        Directory.Delete(_folder, recursive: true);
    }

    [Fact]
    public async Task A_rolled_back_deploy_serves_its_other_groups_and_the_next_one_continues()
    {
        await _node.RunAsync(GroupKind.StateMachine, new byte[100 << 10]);
        DirectoryBackupStorage backups = new(_folder);
        await using (ReplicaHost host = await _node.StartAsync(n => n.StateMachines.Add("x", new CountingMachine())))
        {
            await host.BackupAsync(backups);
        }

        await _node.RunAsync(GroupKind.StateMachine, [1]);
        GroupInspection before = Inspect();

        await using (ReplicaHost host = await _node.StartAsync(node => node.KeyValueStores.Add(Store)))
        {
            await host.KeyValueStore(Store).PutAsync("k", "v");
            Assert.Matches("'x' is dormant", Assert.Throws<GroupNotFoundException>(() => host.Status("x")).Message);
            BackupException partial = await Assert.ThrowsAsync<BackupException>(() => host.BackupAsync(backups));
            Assert.Matches("Backup 2 is partial: it lacks x. .* is dormant", partial.Message);
        }

        Assert.False(DataDirectoryInspection.Repair(_node.Files).IsDamaged);
        Assert.Equal(before, Inspect());
        Assert.Equal(3, await _node.RunAsync(GroupKind.StateMachine, [2]));
    }

    [Fact]
    public async Task Encryption_and_a_new_key_cover_a_dormant_group()
    {
        await _node.RunAsync(GroupKind.StateMachine, new byte[100 << 10]);
        await _node.RunAsync(GroupKind.StateMachine, [1]);
        KeyFile keys = KeyFile.Create(Path.Combine(_folder, "key"));

        await using (ReplicaHost host = await _node.StartAsync(node => node.Options.KeyWrapper = keys))
        {
            string next = keys.AddKey();
            await UntilAsync(() => host.Encryption is { HasPlainText: false } status && status.KeyId == next);
            Assert.DoesNotContain("log.0", _node.Files.List(DirectoryLayout.Log));
        }

        await using ReplicaHost again = await _node.StartAsync(node =>
        {
            node.Options.KeyWrapper = keys;
            node.StateMachines.Add("x", new CountingMachine());
        });
        Assert.Equal(2, await CountAsync(again));
    }

    [Fact]
    public async Task A_quorum_recovery_covers_a_dormant_group()
    {
        bool hasCode = true;
        await using TestCluster cluster = await StartAsync(define: node =>
        {
            if (hasCode)
            {
                node.StateMachines.Add("x", new CountingMachine());
            }
        });
        ReplicaHost leader = await cluster.LeaderAsync("x");
        await leader.StateMachine<CountingMachine>("x").ProposeAsync(Bytes("kept"));
        await Task.WhenAll(cluster.Hosts.ToArray().Select(cluster.StopNodeAsync));
        QuorumRecovery.Execute(cluster.DiskOf(leader.NodeId.Value), ClusterId, "test");
        TornTailTests.LineLog log = new();

        (hasCode, cluster.Loggers) = (false, log);
        await cluster.StopNodeAsync(await cluster.StartNodeAsync(leader.NodeId.Value));
        hasCode = true;

        Assert.Contains(log.Lines, line => line.Contains("Group 'x' is dormant", StringComparison.Ordinal));
        Assert.Equal(1, await CountAsync(await cluster.StartNodeAsync(leader.NodeId.Value)));
    }

    [Fact]
    public async Task A_dormant_group_can_be_removed()
    {
        await _node.RunAsync(GroupKind.StateMachine, new byte[100 << 10]);

        await using (ReplicaHost host = await _node.StartAsync(_ => { }))
        {
            Assert.True(await host.RemoveGroupAsync("x"));
            Assert.DoesNotContain($"{Id}", _node.Files.List(DirectoryLayout.Groups));
        }

        await using ReplicaHost again = await _node.StartAsync(_ => { });
        Assert.Empty(again.Dormant.All);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_group_without_a_record_holds_the_gate_until_it_is_defined(bool isCreatedAtRunTime)
    {
        // Release 0.3 stores no record for a declared group.
        _node.RefusesRecord = true;
        await _node.RunAsync(GroupKind.ReplicatedLog, [1]);
        _node.Files.Delete($"{DirectoryLayout.Catalog}/{Id}");
        _node.RefusesRecord = false;

        await using (ReplicaHost host = await _node.StartAsync(node => node.KeyValueStores.Add(Store)))
        {
            await host.KeyValueStore(Store).PutAsync("k", "v");
            await UntilAsync(() => host.Record.WaitingFor.Contains(host.NodeId));
            Assert.Equal($"{Id}", Assert.Single(host.Dormant.All).Name);
            await Assert.ThrowsAsync<ArgumentException>(() => host.CreateGroupAsync(new("x", GroupKind.KeyValueStore)));
            if (isCreatedAtRunTime)
            {
                await host.CreateGroupAsync(new("x", GroupKind.ReplicatedLog));
                Assert.Equal(1, await host.ReplicatedLog("x").ReadAsync(1).CountAsync());
            }
        }

        Assert.Equal(2, await _node.RunAsync(GroupKind.ReplicatedLog, [2]));
        await using ReplicaHost upgraded = await _node.StartAsync(_ => { });
        await UntilAsync(() => upgraded.Placement.View.Placement.HasRecord);
    }

    private static async Task<int> CountAsync(ReplicaHost host) =>
        await host.StateMachine<CountingMachine>("x").QueryAsync(machine => machine.Commands.Count);

    private GroupInspection Inspect() =>
        Assert.Single(DataDirectoryInspection.Read(_node.Files).Groups, group => group.Name == "x");
}
