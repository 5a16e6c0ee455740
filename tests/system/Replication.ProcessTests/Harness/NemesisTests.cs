using Harness.Histories;
using Harness.Nemeses;
using KvProcesses.Processes;
using KvProcesses.Workloads;

namespace Replication.ProcessTests.Harness;

public sealed class NemesisTests
{
    // Those of disks and clocks need real processes; those of snapshots have tests of their own.
    public static TheoryData<string> Names()
    {
        TheoryData<string> names = [];
        foreach (string name in NemesisTable.Names.Where(
            name => !name.Contains("disk", StringComparison.Ordinal) && !NemesisTable.NeedsDisks(name)
                && !NemesisTable.SetsClocks(name) && !NemesisTable.NeedsSnapshots(name)))
        {
            names.Add(name);
        }

        return names;
    }

    [Theory]
    [MemberData(nameof(Names))]
    public async Task Every_nemesis_heals_what_it_broke_and_saw_its_effect(string name)
    {
        await using FakeCluster cluster = new();
        INemesis nemesis = NemesisTable.Make(name, cluster);
        foreach (ulong seed in Enumerable.Range(1, 20).Select(i => (ulong)i))
        {
            string what = await nemesis.BeginAsync(new SplitMix64(seed));
            Assert.NotEmpty(what);
            Assert.True(await nemesis.EndAsync(), what);
            Assert.Empty(cluster.Broken);
        }
    }

    [Fact]
    public async Task A_node_that_does_not_start_again_ends_the_faults_and_is_told()
    {
        CancellationToken interrupted = new(canceled: true);
        NemesisLoop sound = await RunAsync([new Refused()], stop: interrupted, interrupted: interrupted);
        Assert.Null(sound.Refusal);

        NemesisLoop loop = await RunAsync([new Refused()]);
        Assert.Equal("Node 1 is damaged.", loop.Refusal);
    }

    [Fact]
    public async Task Each_nemesis_strikes_once_at_least_also_when_the_time_is_over()
    {
        await using FakeCluster cluster = new();
        INemesis[] nemeses = [NemesisTable.Make("pause", cluster), NemesisTable.Make("kill", cluster)];
        NemesisLoop loop = await RunAsync(nemeses, stop: new CancellationToken(canceled: true));
        Assert.Equal(["kill", "pause"], loop.Faults.Select(fault => fault.Nemesis).Order());
        Assert.Empty(cluster.Broken);
    }

    [Fact]
    public async Task Broken_ways_and_broken_nodes_overlap()
    {
        await using FakeCluster cluster = new();
        INemesis[] nemeses = [NemesisTable.Make("partition", cluster), NemesisTable.Make("kill", cluster)];
        NemesisLoop loop = await RunAsync(nemeses, seed: 2, new CancellationToken(canceled: true));
        Assert.Contains(loop.Faults, cut => cut.Nemesis == "partition" && loop.Faults.Any(
            fault => fault.Nemesis == "kill" && fault.Begin > cut.Begin && fault.Begin < cut.End));
        Assert.All(loop.Faults, fault => Assert.True(fault.HadEffect));
        Assert.Empty(cluster.Broken);
    }

    [Fact]
    public async Task A_fault_is_prepared_before_ways_break_and_lasts_from_then_on()
    {
        await using FakeCluster cluster = new();
        INemesis[] nemeses = [NemesisTable.Make("partition", cluster), new Prepared(cluster)];
        NemesisLoop loop = await RunAsync(nemeses, seed: 2, new CancellationToken(canceled: true));
        Assert.Null(loop.Failure);
        Assert.Contains(loop.Faults, cut => cut.Nemesis == "partition" && loop.Faults.Any(
            fault => fault.What == "cut off" && fault.Begin <= cut.Begin && fault.End > cut.Begin));
    }

    [Fact]
    public async Task Ways_are_healed_if_no_fault_of_nodes_can_be_made_meanwhile()
    {
        await using FakeCluster cluster = new();
        Broken broken = new();
        NemesisLoop loop = await RunAsync([NemesisTable.Make("partition", cluster), broken], seed: 2);
        Assert.Contains("No such cable", loop.Failure, StringComparison.Ordinal);
        Assert.True(broken.IsHealed);
        Assert.Empty(cluster.Broken);
        Assert.Contains(loop.Faults, fault => fault.Nemesis == "partition");
    }

    [Fact]
    public async Task Every_second_partition_deposes_the_leader_and_all_kinds_occur()
    {
        await using FakeCluster cluster = new();
        PartitionNemesis nemesis = new(cluster);
        SplitMix64 random = new(1);
        HashSet<string> kinds = [];
        for (int i = 0; i < 100; i++)
        {
            string kind = (await nemesis.BeginAsync(random)).Split(' ')[0];
            await nemesis.EndAsync();
            Assert.Equal(i % 2 == 0, kind is "isolate-leader" or "halves");
            kinds.Add(kind);
        }

        Assert.Empty(Grudge.Kinds.Except(kinds));
    }

    [Fact]
    public async Task A_node_that_lags_has_not_caught_up()
    {
        await using FakeCluster cluster = new();
        Assert.True(await ClusterView.CatchesUpAsync(cluster, TimeSpan.FromSeconds(30)));
        cluster.Lagging = 3;
        Assert.False(await ClusterView.CatchesUpAsync(cluster, TimeSpan.FromMilliseconds(100)));
    }

    [Theory]
    [InlineData("partition")]
    [InlineData("flap")]
    [InlineData("slow")]
    [InlineData("lossy")]
    [InlineData("reset")]
    [InlineData("pause")]
    [InlineData("unplug")]
    [InlineData("members")]
    public async Task A_fault_that_nobody_met_had_no_effect(string name)
    {
        await using FakeCluster cluster = new() { IsUnmoved = true };
        INemesis nemesis = NemesisTable.Make(name, cluster);
        await nemesis.BeginAsync(new SplitMix64(1));
        Assert.False(await nemesis.EndAsync());
    }

    [Fact]
    public async Task A_damaged_log_must_be_refused_as_such()
    {
        await using FakeCluster cluster = new() { DamageCode = 134 };
        INemesis nemesis = NemesisTable.Make("corrupt", cluster);
        await nemesis.BeginAsync(new SplitMix64(1));
        Assert.False(await nemesis.EndAsync());
        Assert.Contains("With a damaged log", nemesis.Objection, StringComparison.Ordinal);
        Assert.Empty(cluster.Broken);
    }

    [Fact]
    public async Task A_fault_that_can_not_be_made_is_healed_and_told_and_ends_the_others()
    {
        Broken broken = new();
        NemesisLoop loop = await RunAsync([broken]);
        Assert.Contains("No such cable", loop.Failure, StringComparison.Ordinal);
        Assert.Contains("Neither can it be healed", loop.Failure, StringComparison.Ordinal);
        Assert.True(broken.IsHealed);
        Assert.Null(loop.Refusal);
    }

    [Theory]
    [InlineData("partition")]
    [InlineData("slow")]
    [InlineData("kill")]
    [InlineData("pause")]
    [InlineData("corrupt")]
    [InlineData("unplug")]
    [InlineData("lossy")]
    public async Task A_nemesis_breaks_something(string name)
    {
        await using FakeCluster cluster = new();
        INemesis nemesis = NemesisTable.Make(name, cluster);
        await nemesis.BeginAsync(new SplitMix64(1));
        Assert.NotEmpty(cluster.Broken);
        await nemesis.EndAsync();
    }

    private static async Task<NemesisLoop> RunAsync(
        IReadOnlyList<INemesis> nemeses,
        ulong seed = 1,
        CancellationToken stop = default,
        CancellationToken interrupted = default)
    {
        using TemporaryDirectory directory = new("replication-loop");
        using Recorder recorder = new(Path.Combine(directory.Path, "history.jsonl"));
        NemesisLoop loop = new(nemeses, recorder, new SplitMix64(seed));
        await loop.RunAsync(stop, interrupted);
        return loop;
    }

    private sealed class Broken : INemesis
    {
        public string Name => "broken";

        public bool IsHealed { get; private set; }

        public Task<string> BeginAsync(SplitMix64 random) => throw new IOException("No such cable.");

        public Task<bool> EndAsync()
        {
            IsHealed = true;
            throw new InvalidOperationException("Neither can it be healed.");
        }
    }

    private sealed class Prepared(FakeCluster cluster) : INemesis
    {
        public string Name => "prepared";

        public Task<bool> PrepareAsync(SplitMix64 random)
        {
            Assert.Empty(cluster.Broken);
            return Task.FromResult(true);
        }

        public Task<string> BeginAsync(SplitMix64 random) =>
            Task.FromResult(cluster.Broken.Count > 0 ? "cut off" : "alone");

        public Task<bool> EndAsync() => Task.FromResult(true);
    }

    private sealed class Refused : INemesis
    {
        public string Name => "refused";

        public Task<string> BeginAsync(SplitMix64 random) => throw new NodeStartException("Node 1 is damaged.", 6, []);

        public Task<bool> EndAsync() => Task.FromResult(false);
    }
}
