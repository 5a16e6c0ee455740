using Replication.Geo.Shell;
using Replication.Groups.Resources;
using Replication.Tests.Geo.Merging;

namespace Replication.Tests.Geo;

[Trait("Size", "Large")]
public sealed class LinkMemoryTests
{
    [Theory, InlineData(false), InlineData(true)]
    public async Task A_snapshot_and_a_backlog_wait_for_memory(bool atSource)
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        MemoryLane lane = (atSource ? east.Host.Memory.LinkSending : west.Host.Memory.LinkReceiving).Total;
        await WriteAsync(east);
        await WaitsAsync(lane, () => west.Links.CreateAsync(west.From(east)));
        await west.CatchUpAsync(east);
        Assert.Equal(await east.DumpAsync(), await west.DumpAsync());

        await west.Links.PauseAsync(Site.Link);
        await WriteAsync(east);
        await WaitsAsync(lane, () => west.Links.ResumeAsync(Site.Link));
        await west.CatchUpAsync(east);

        Assert.Equal(await east.DumpAsync(), await west.DumpAsync());
        await UntilAsync(() => lane.UsedBytes == 0);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task An_active_active_pull_waits_for_memory(bool atSource)
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        MemoryLane lane = (atSource ? east.Host.Memory.LinkSending : west.Host.Memory.LinkReceiving).Total;
        await ActiveActiveTests.JoinAsync(west, east);

        await WaitsAsync(lane, () => WriteAsync(east));

        await UntilAsync(async () => (await west.DumpAsync()).Length == 5 && lane.UsedBytes == 0);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task A_link_that_has_caught_up_waits_for_memory_only_for_a_large_change(bool isActiveActive)
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await (isActiveActive ? ActiveActiveTests.JoinAsync(west, east) : west.FollowAsync(east));
        MemoryLane lane = west.Host.Memory.LinkArriving.Total;

        await WaitsAsync(lane, async () =>
        {
            await east.Store.PutAsync("r1", new byte[100]);
            await UntilAsync(async () => (await west.DumpAsync()).Length == 1);
            await east.Store.PutAsync("r2", new byte[500_000]);
        });

        await UntilAsync(async () => (await west.DumpAsync()).Length == 2 && lane.UsedBytes == 0);
    }

    [Fact]
    public async Task A_long_copy_yields_its_turn_and_then_completes()
    {
        await using Sites sites = new();
        (Site east, Site west) = (await sites.AddAsync("east"), await sites.AddAsync("west"));
        await WriteAsync(east);
        using LinkReservation other = west.Host.Memory.LinkReceiving.For(east.Cluster.Id);
        Task? turn = null;
        west.OnMessage = async _ =>
        {
            if (turn is null)
            {
                turn = other.WaitAsync(long.MaxValue, default);
                await Task.Delay(CopyTurn.Duration * 1.02);
            }
        };

        await west.Links.CreateAsync(west.From(east));
        await UntilAsync(() => turn is { IsCompleted: true } && other.KeepsOthersWaiting);
        Assert.True(west.Status.IsSeeding);
        other.Dispose();

        await west.CatchUpAsync(east);
        Assert.Equal(await east.DumpAsync(), await west.DumpAsync());
    }

    [Fact]
    public async Task A_slow_cluster_leaves_room_for_others_and_its_streams_take_turns()
    {
        LinkBudget budget = new(4 << 20, 1 << 20);
        Guid slow = Guid.NewGuid();
        using LinkReservation first = budget.For(slow), second = budget.For(slow), other = budget.For(Guid.NewGuid());
        Assert.True(first.TryRenew(64 << 20));
        Task waiting = second.WaitAsync(100_000, default);

        Assert.True(other.TryRenew(1 << 20));
        Assert.False(first.TryRenew(64 << 20));
        await waiting;
        Assert.Equal((1 << 20) + 100_000, budget.Total.UsedBytes);
    }

    private static async Task WriteAsync(Site site)
    {
        for (int i = 0; i < 5; i++)
        {
            await site.Store.PutAsync($"r{i}", new byte[100_000]);
        }
    }

    private static async Task WaitsAsync(MemoryLane lane, Func<Task> start)
    {
        lane.Add(lane.LimitBytes);
        await start();
        await UntilAsync(() => lane.Waiting > 0);
        lane.Add(-lane.LimitBytes);
    }
}
