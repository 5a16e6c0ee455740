using Replication.Cli.Runtime;

namespace Replication.ProcessTests.Nodes;

/// <summary>When a node collects before the runtime would; alone, since other tests would cause collections.</summary>
[CollectionDefinition(nameof(EarlyCollectionsTests), DisableParallelization = true)]
[Collection(nameof(EarlyCollectionsTests))]
public sealed class EarlyCollectionsTests
{
    private const long MiB = 1 << 20;
    private readonly EarlyCollections _early;
    private YoungCollection _last;
    private long _allocated;
    private long _aging;
    private int _pause;
    private int _collections;

    public EarlyCollectionsTests() => _early = new(() => _last, () => _allocated, () =>
    {
        _collections++;
        _last = new(_last.Index + 1, TimeSpan.FromMilliseconds(_pause), 2 * MiB, _aging);
    });

    [Theory]
    [InlineData(20, 4, 3)]
    [InlineData(19, 4, 0)]
    [InlineData(500, 3, 0)]
    public void Only_a_long_pause_for_many_survivors_brings_early_collections(int pause, int survived, int collections)
    {
        _last = new(1, TimeSpan.FromMilliseconds(pause), survived * MiB, 0);

        Look(times: 13, bytesBetween: MiB);

        Assert.Equal(collections, _collections);
    }

    [Theory]
    [InlineData(MiB, 5, (4 * EarlyCollections.CloseLooks) - 1)]
    [InlineData(MiB, 4, EarlyCollections.CloseLooks)]
    [InlineData(MiB / 2, 5, EarlyCollections.CloseLooks)]
    public void They_go_on_while_much_gets_old_and_that_takes_time(long aging, int pause, int collections)
    {
        (_last, _aging, _pause) = (new(1, TimeSpan.FromSeconds(1), 10 * MiB, 0), aging, pause);

        Look(times: 4 * EarlyCollections.CloseLooks, bytesBetween: 4 * MiB);

        Assert.Equal(collections, _collections);
    }

    [Theory]
    [InlineData(6, 0)]
    [InlineData(7, 1)]
    public void What_short_pauses_have_left_young_is_moved_before_it_is_much(int stillYoung, int collections)
    {
        _last = new(1, TimeSpan.FromMilliseconds(5), MiB, 0, stillYoung * MiB);

        Look(times: 13, bytesBetween: MiB);

        Assert.Equal(collections, _collections);
    }

    [Fact]
    public void An_idle_node_comes_to_rest_though_its_last_pause_was_long()
    {
        TimeSpan calm = _early.Look();
        _last = new(1, TimeSpan.FromSeconds(1), 10 * MiB, 0);
        Assert.True(_early.Look() < calm);

        Look(times: EarlyCollections.CloseLooks, bytesBetween: 0);

        Assert.Equal((calm, 0), (_early.Look(), _collections));
    }

    [Fact]
    public void The_runtime_tells_what_has_got_old()
    {
        GC.Collect();
        GC.Collect();
        byte[][] kept = [.. Enumerable.Range(0, 4096).Select(_ => new byte[1024])];
        (long aged, long stillYoung) = (0, 0);
        for (int tries = 0; tries < 10 && GC.GetGeneration(kept[^1]) < GC.MaxGeneration; tries++)
        {
            GC.Collect(1);
            aged += YoungCollection.Last().AgedBytes;
            stillYoung = Math.Max(stillYoung, YoungCollection.Last().StillYoungBytes);
        }

        Assert.InRange(stillYoung, 3 * MiB, 8 * MiB);
        Assert.InRange(aged, 3 * MiB, 8 * MiB);
        GC.KeepAlive(kept);
    }

    private void Look(int times, long bytesBetween)
    {
        for (int look = 0; look < times; look++, _allocated += bytesBetween)
        {
            _early.Look();
        }
    }
}
