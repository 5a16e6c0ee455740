using Replication.Geo.Merging;
using Replication.Hosting;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Testing.Conformance.Stores;
using static Replication.TxnOperation;
using static Replication.Tests.Geo.Merging.ActiveActiveTests;
using static Replication.TestSupport.TestCluster;

namespace Replication.Tests.Geo.Merging;

/// <summary>A cluster of an active-active link whose disk goes back to a snapshot.</summary>
public sealed class RollbackTests
{
    [Theory]
    [InlineData(false, 2)]
    [InlineData(true, 2)]
    [InlineData(false, 3)]
    public async Task Later_writes_do_not_replace_the_lost_ones_that_a_peer_has(bool isCutOff, int epoch)
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await JoinAsync(west, east);
        await east.Store.RunAsync(Increment("c1", 1), Increment("c2", 2), Put("r", "old"), Put("s", ""));
        InMemoryFileSystem snapshot = east.Cluster.DiskOf(1).CrashClone();
        await east.Store.RunAsync(Increment("c1", 100), Increment("c2", 200), Put("r", "lost"), Put("s", ""));
        await ExpectAsync("c1=101 c2=202 r=lost s=", west);
        if (epoch > 2)
        {
            await east.Links.RaiseEpochAsync(epoch - 1);
            await east.Store.RunAsync(Put("s2", ""));
            await ExpectAsync("c1=101 c2=202 r=lost s= s2=", west);
        }

        await east.Cluster.StopNodeAsync(east.Host);
        east.IsCutOff = isCutOff;
        await east.Cluster.StartNodeAsync(1, snapshot);
        await east.Cluster.LeaderAsync();
        await east.Store.RunAsync(Increment("c1", 10), Delete("c2"), Put("r", "new"), Delete("s"));
        east.IsCutOff = false;
        await east.UntilAsync(status =>
            status.Links[0].Error?.Contains($"--epoch {epoch}'", StringComparison.Ordinal) == true);
        await east.Links.RaiseEpochAsync(epoch);

        await ExpectAsync("c1=111 c2=200 r=new s=" + (epoch > 2 ? " s2=" : ""), east, west);
        Assert.Contains(
            await east.Links.ReadConflictsAsync().Concat(west.Links.ReadConflictsAsync()).ToArrayAsync(),
            conflict => Text(conflict.Loser.Value) == "lost");
    }

    [Fact]
    public async Task A_counter_grows_only_in_a_term_that_cannot_reach_a_peer()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await JoinAsync(west, east);
        List<int> sizes = [];
        foreach (bool isCutOff in (bool[])[false, false, false, true, false])
        {
            west.IsCutOff = isCutOff;
            await east.RestartAsync();
            await east.Store.RunAsync(Increment("c"));
            using var state = (EngineSnapshot)east.Host.FindGroup(Store)!.Engine!.CaptureSnapshot();
            sizes.Add(state.Find(KeySpace.System, MergeRows.StateKeyOf("c"u8))!.Value.ValueBytes);
        }

        Assert.Equal([56, 56, 56, 112, 112], sizes);
        await ExpectAsync("c=5", east, west);
    }
}
