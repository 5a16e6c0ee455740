using System.Collections.Concurrent;
using Replication.Hosting;
using Replication.Tests.Storage.Engine;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Hosting;

/// <summary>The power goes before each change of the disk that a creation or a removal makes.</summary>
[Trait("Size", "Large")]
public sealed class GroupCrashTests
{
    private static readonly GroupDefinition New = new("new", GroupKind.KeyValueStore);
    private static readonly string Id = GroupId.FromName("new").ToString();
    private readonly InMemoryFileSystem _disk = OptionsTests.NewDisk();
    private readonly ConcurrentQueue<InMemoryFileSystem> _crashes = [];

    [Fact]
    public async Task A_group_is_created_as_a_whole_or_not_at_all()
    {
        await using (ReplicaHost host = await StartAsync(Watched()))
        {
            await WriteAsync(host, Store);
            _crashes.Clear();
            await host.CreateGroupAsync(New);
            _crashes.Enqueue(_disk.CrashClone());
        }

        InMemoryFileSystem[] crashes = [.. _crashes];
        int created = 0;
        foreach (InMemoryFileSystem crash in crashes)
        {
            bool isNoted = Inspect(crash).Contains("new");
            await using ReplicaHost host = await StartAsync(crash);
            Assert.Equal(isNoted, host.Groups.Contains("new"));
            created += isNoted ? 1 : 0;
            await host.CreateGroupAsync(New);
            await WriteAsync(host, "new");
        }

        Assert.InRange(created, 1, crashes.Length - 1);
        Assert.Contains("new", Inspect(crashes[^1]));
    }

    [Fact]
    public async Task A_group_is_removed_as_a_whole_or_not_at_all_and_its_files_go_with_the_next_start()
    {
        await using (ReplicaHost host = await StartAsync(Watched()))
        {
            await host.CreateGroupAsync(New);
            await WriteAsync(host, Store);
            await WriteAsync(host, "new");
            while (host.Status("new").CheckpointId == LogId.Zero)
            {
                await host.KeyValueStore("new").TryPutAsync(Bytes("large"), new byte[10_000]);
            }

            _crashes.Clear();
            Assert.True(await host.RemoveGroupAsync("new"));
            _crashes.Enqueue(_disk.CrashClone());
        }

        InMemoryFileSystem[] crashes = [.. _crashes];
        int removed = 0;
        foreach (InMemoryFileSystem crash in crashes)
        {
            bool isThere = Inspect(crash).Contains("new");
            await using ReplicaHost host = await StartAsync(crash);
            Assert.Equal(isThere, host.Groups.Contains("new"));
            Assert.Equal(isThere, crash.List("groups").Contains(Id));
            Assert.Equal("v", Text((await host.KeyValueStore(Store).GetAsync(Bytes("k"))).Value));
            if (isThere)
            {
                Assert.Equal("v", Text((await host.KeyValueStore("new").GetAsync(Bytes("k"))).Value));
                continue;
            }

            removed++;
            await Assert.ThrowsAsync<GroupRemovedException>(() => host.CreateGroupAsync(New));
        }

        Assert.InRange(removed, 1, crashes.Length - 1);
        Assert.DoesNotContain("new", Inspect(crashes[^1]));
    }

    [Theory]
    [InlineData("catalog/", false)]
    [InlineData("groups/", true)]
    public async Task A_creation_that_the_disk_fails_faults_the_host_and_the_next_start_tells(
        string where, bool isCreated)
    {
        string failing = "";
        InterceptingFileSystem disk = new(_disk, change =>
        {
            if (failing.Length > 0 && change.Contains(failing, StringComparison.Ordinal))
            {
                throw new StorageFailedException($"Could not {change}.");
            }
        });
        await using (ReplicaHost host = await StartAsync(disk))
        {
            failing = where + Id;
            await Assert.ThrowsAsync<StorageFailedException>(() => host.CreateGroupAsync(New));
            Assert.IsType<StorageFailedException>(host.Fault);
            await Assert.ThrowsAsync<StorageFailedException>(() => host.CreateGroupAsync(New with { Name = "other" }));
        }

        await using ReplicaHost next = await StartAsync(_disk);
        Assert.Equal(isCreated ? ["new", Store] : [Store], next.Groups);
    }

    [Fact]
    public async Task Subscriptions_of_a_log_that_is_created_while_the_host_fails_end_too()
    {
        using ManualResetEventSlim hasFailed = new();
        bool fails = false;
        InterceptingFileSystem disk = new(_disk, change =>
        {
            if (change.Contains("groups/" + Id, StringComparison.Ordinal))
            {
                hasFailed.Wait(Patience);
            }
            else if (fails && change.Contains("wal/", StringComparison.Ordinal))
            {
                throw new StorageFailedException($"Could not {change}.");
            }
        });
        await using ReplicaHost host = await StartAsync(disk);
        await host.CreateGroupAsync(new GroupDefinition("journal", GroupKind.ReplicatedLog));
        Task early = NextRecordAsync(host, "journal");
        Task created = host.CreateGroupAsync(New with { Kind = GroupKind.ReplicatedLog });
        await Wait.UntilAsync(() => _disk.List("catalog").Contains(Id));

        fails = true;
        _ = host.KeyValueStore(Store).TryPutAsync(Bytes("k"), Bytes("v")).AsTask();
        await Assert.ThrowsAsync<StorageFailedException>(() => early);
        hasFailed.Set();
        await created;

        await Assert.ThrowsAsync<StorageFailedException>(() => NextRecordAsync(host, "new"));
    }

    private static string[] Inspect(InMemoryFileSystem crash)
    {
        DataDirectoryInspection found = DataDirectoryInspection.Read(crash, Store);
        Assert.DoesNotContain(found.Findings, finding => finding.Kind == FileFindingKind.Damage);
        return [.. found.Groups.Select(group => group.Name)];
    }

    private static Task<bool> NextRecordAsync(ReplicaHost host, string log) =>
        host.ReplicatedLog(log).SubscribeAsync(1).GetAsyncEnumerator().MoveNextAsync().AsTask().WaitAsync(Patience);

    private static async Task WriteAsync(ReplicaHost host, string group)
    {
        KeyValueWriteResult written = await host.KeyValueStore(group).TryPutAsync(Bytes("k"), Bytes("v"));
        Assert.Equal(WriteOutcome.Committed, written.Outcome);
    }

    private static Task<ReplicaHost> StartAsync(IFileSystem disk) => new TestCluster
    {
        Id = OptionsTests.Cluster,
        Configure = options => options.CheckpointLogBytes = 64 << 10,
        Define = node => node.ReplicatedLogs.Clear(),
    }.StartNodeAsync(1, disk);

    private InterceptingFileSystem Watched() => new(_disk, _ => _crashes.Enqueue(_disk.CrashClone()));
}
