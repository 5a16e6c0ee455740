using Replication.Hosting;
using Replication.Storage.Engine;
using Replication.Storage.Manifests;
using Replication.Tests.Storage.Engine;

namespace Replication.Tests.Purging;

[Trait("Size", "Large")]
public sealed class PurgeFailureTests : PurgeTestBase
{
    private static readonly PurgeOptions Impatient = new() { StallTimeout = TimeSpan.FromSeconds(1) };

    [Fact]
    public async Task A_node_that_is_down_is_named_and_erases_its_files_when_it_is_back()
    {
        await StartAsync(3);
        await WriteAndRemoveAsync(Host.OpenStore(Store));
        await UntilAsync(() => Cluster[3].Status(Store).AppliedId == Host.Status(Store).AppliedId);
        await Cluster.StopNodeAsync(Cluster[3]);

        PurgeResult result = await ForAsync(() => PurgeAsync(Impatient, Store), each => each.Remaining.Count < 2);

        Assert.StartsWith(
            "Node 3 does not respond", Assert.Single(result.Remaining).Description, StringComparison.Ordinal);
        Assert.Equal(['3'], FindSecrets().Select(found => found[0]).Distinct());

        await Cluster.StartNodeAsync(3);
        await UntilErasedAsync();
        Assert.Equal("new", await Cluster[3].OpenStore(Store).GetStringAsync("small"));
    }

    [Theory]
    [InlineData("write groups/")]
    [InlineData("delete groups/")]
    [InlineData("delete wal/")]
    public async Task A_node_finishes_the_purge_by_itself_after_a_power_cut(string step)
    {
        InMemoryFileSystem disk = new();
        InMemoryFileSystem? image = null;
        LsmEngine? engine = null;
        await StartAsync(1, newDisk: _ => new InterceptingFileSystem(disk, change =>
        {
            if (engine?.Metadata?.PurgeIndex > 0 && change.StartsWith(step, StringComparison.Ordinal))
            {
                image ??= disk.CrashClone();
            }
        }));
        await WriteAndRemoveAsync(Host.OpenStore(Store));
        engine = (LsmEngine)Host.FindGroup(Store)!.Engine!;
        await AssertPurgesAsync(Store);
        await Cluster.StopNodeAsync(Host);

        Cluster.Disks[1] = image!;
        Assert.NotEmpty(FindSecrets());
        await Cluster.StartNodeAsync(1);

        await UntilErasedAsync();
        Assert.Equal(Markers.Padded("kept", 100_000), await Host.OpenStore(Store).GetStringAsync("kept"));
    }

    [Fact]
    public async Task A_reader_of_old_files_is_named_until_it_ends()
    {
        await StartAsync(1);
        await WriteAndRemoveAsync(Host.OpenStore(Store));
        ManifestStore tables = ((LsmEngine)Host.FindGroup(Store)!.Engine!).Store;
        await UntilAsync(() => tables.Current.AllTables.Any());

        using (tables.Pin())
        {
            await ForAsync(
                () => PurgeAsync(Impatient, Store),
                result => result.Remaining.Any(copy => copy.Description.Contains("keeps old files")));
        }

        Assert.Empty((await PurgeAsync(Store)).Remaining);
        Assert.Empty(FindSecrets());
    }

    [Fact]
    public async Task A_snapshot_in_transfer_is_replaced_by_a_purged_one()
    {
        using ManualResetEventSlim mayWrite = new();
        InMemoryFileSystem slow = new();
        await StartAsync(
            3, newDisk: node => node < 3 ? new InMemoryFileSystem() : new InterceptingFileSystem(slow, Hold));
        await Cluster.StopNodeAsync(Cluster[3]);
        IKeyValueStore store = Host.OpenStore(Store);
        await PutAsync(store, "k", Markers.Padded(NewSecret(), 5000));

        // The first purge drops the entries that node 3 lacks.
        await ForAsync(() => PurgeAsync(Impatient, Store), result => result.Remaining.Count == 1);
        await Cluster.StartNodeAsync(3);
        await UntilAsync(() => slow.List("snapshots").Any(group => slow.List($"snapshots/{group}").Count > 0));
        await DeleteAsync(store, "k");
        try
        {
            Assert.False((await PurgeAsync(Impatient, Store)).IsComplete);
        }
        finally
        {
            mayWrite.Set();
        }

        Assert.Empty((await PurgeAsync(Store)).Remaining);
        Assert.Empty(FindSecrets());

        void Hold(string change)
        {
            if (change.StartsWith("sync snapshots/", StringComparison.Ordinal))
            {
                mayWrite.Wait(Patience);
            }
        }
    }
}
