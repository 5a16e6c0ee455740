using Harness.Guards;
using Harness.Nemeses;
using Harness.Snapshots;
using KvProcesses.Workloads;
using Replication.Testing.Checkers;

namespace Replication.ProcessTests.Harness;

public sealed class SnapshotNemesisTests
{
    private const string Prefix = "info: Replication[1047] Group kv: ";

    [Fact]
    public async Task The_receiver_the_sender_and_all_are_hit_in_the_transfer_and_again_in_the_installation()
    {
        static async Task<string> FirstVictimsAsync(int seed)
        {
            await using FakeCluster cluster = new();
            Outage outage = new(cluster);
            SnapshotNemesis nemesis = new(cluster, outage, _ => outage.FallBehindAsync());
            SplitMix64 random = new((ulong)seed);
            await nemesis.PrepareAsync(random);
            await nemesis.BeginAsync(random);
            Assert.True(await nemesis.EndAsync());
            Assert.Equal([SnapshotStage.Transfer, SnapshotStage.Installation], nemesis.Hits.Select(hit => hit.Stage));
            Assert.Equal(outage.Struck, nemesis.Hits.Select(hit => hit.Victims));
            Assert.Empty(cluster.Broken);
            return outage.Struck[0];
        }

        string[] victims = await Task.WhenAll(Enumerable.Range(1, 12).Select(FirstVictimsAsync));
        Assert.Equal(["all", "the receiver", "the sender"], victims.Distinct().Order());
    }

    [Fact]
    public async Task A_member_that_catches_up_without_a_snapshot_is_not_hit_in_one()
    {
        await using FakeCluster cluster = new();
        SnapshotNemesis nemesis = new(cluster, new KillNemesis(cluster), _ => Task.CompletedTask);
        await nemesis.PrepareAsync(new SplitMix64(1));
        await nemesis.BeginAsync(new SplitMix64(1));
        await nemesis.EndAsync();
        Assert.Equal([SnapshotStage.None, SnapshotStage.None], nemesis.Hits.Select(hit => hit.Stage));
        Assert.Empty(cluster.Broken);
    }

    [Fact]
    public async Task The_member_comes_back_also_if_no_ballast_can_be_written()
    {
        await using FakeCluster cluster = new();
        SnapshotNemesis nemesis = new(cluster, new KillNemesis(cluster), _ => throw new TimeoutException());
        await Assert.ThrowsAsync<TimeoutException>(() => nemesis.PrepareAsync(new SplitMix64(1)));
        Assert.Empty(cluster.Broken);
    }

    [Fact]
    public void A_snapshot_that_a_node_tells_of_twice_is_counted_once()
    {
        using FakeCluster cluster = new();
        static string Line(int index) => $"{Prefix}the state is that of a snapshot now, up to entry {index}.";
        File.WriteAllLines(cluster.LogOf(1), [Line(7), Line(7), Line(70)]);
        File.WriteAllLines(cluster.LogOf(2), [Line(7)]);
        Assert.Equal(3, new SnapshotTraces(cluster).CountInstalled());
    }

    [Theory]
    [InlineData(true, 1, Validity.Valid)]
    [InlineData(true, 0, Validity.Unknown)]
    [InlineData(false, 1, Validity.Unknown)]
    public void A_run_needs_an_installed_snapshot_and_of_each_nemesis_a_hit_in_a_transfer(
        bool isInTransfer, int installed, Validity expected)
    {
        static FaultRecord Fault(string name, SnapshotStage stage) =>
            new(name, "", 0, 1, HadEffect: true) { Hits = [new SnapshotHit("all", stage)] };
        FaultRecord[] faults =
        [
            Fault("snapshot-kill", SnapshotStage.Transfer),
            Fault("snapshot-power-loss", isInTransfer ? SnapshotStage.Transfer : SnapshotStage.Installation),
        ];
        Assert.Equal(expected, SnapshotGuard.Check(
            ["partition", "snapshot-kill", "snapshot-power-loss"], faults, SnapshotCount.Of(installed, faults))
            .Validity);
    }

    // Leaves the traces of a member whose snapshot gets one stage further with each hit.
    private sealed class Outage(FakeCluster cluster) : IOutage
    {
        private readonly KillNemesis _kill = new(cluster);
        private int _receiver;

        public string Name => _kill.Name;

        public List<string> Struck { get; } = [];

        private int Sender => (_receiver % cluster.Nodes.Count) + 1;

        public async Task FallBehindAsync()
        {
            cluster.Lagging = _receiver = cluster.Nodes.Single(node => !cluster.IsRunning(node));
            Directory.CreateDirectory(PathOf(""));
            await File.WriteAllBytesAsync(PathOf("receiving"), [1]);
            await File.WriteAllTextAsync(
                cluster.LogOf(_receiver), $"{Prefix}takes a snapshot up to entry 5 with 9 bytes from member {Sender}.");
        }

        public Task<string> BeginAsync(SplitMix64 random) => throw new NotSupportedException();

        public Task<string> StrikeAsync(IReadOnlyList<int> victims)
        {
            Assert.Equal([$"paused {_receiver}"], cluster.Broken);
            Struck.Add(victims.SequenceEqual(cluster.Nodes) ? "all"
                : victims.Single() == _receiver ? "the receiver" : victims.Single() == Sender ? "the sender" : "other");
            if (Struck.Count == 1)
            {
                File.Move(PathOf("receiving"), PathOf("received"));
            }
            else
            {
                cluster.Lagging = 0;
            }

            return _kill.StrikeAsync(victims);
        }

        public Task<bool> EndAsync() => _kill.EndAsync();

        private string PathOf(string name) => Path.Combine(cluster.DataOf(_receiver), "snapshots", "group", name);
    }
}
