using System.Diagnostics;
using Harness.Campaigns;
using Harness.Drivers;
using Harness.Nemeses;
using KvProcesses.Clients;

namespace Replication.HarnessTests;

/// <summary>Short runs on containers, on a machine that was made ready by the one command that the README
/// names.</summary>
[Collection("Clusters")]
public sealed class ContainerTests(ITestOutputHelper output) : IClassFixture<ContainerTests.PreparedMachine>
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);
    private static readonly byte[] Key = [7];
    private static readonly IReadOnlyList<PlannedRun> Plan = ShortRun.PlanOf("containers.json");

    public static TheoryData<int, string> Runs(bool inCi) => ShortRun.NamesOf(Plan, inCi);

    [Theory]
    [MemberData(nameof(Runs), true)]
    public Task A_run_on_containers_ends_with_the_verdict_that_it_must_have(int number, string what) =>
        ShortRun.AssertVerdictAsync(Plan[number], what, output);

    [Theory]
    [Trait("Size", "Full")]
    [MemberData(nameof(Runs), false)]
    public Task Each_further_run_ends_with_its_verdict(int number, string what) =>
        ShortRun.AssertVerdictAsync(Plan[number], what, output);

    [Fact]
    public async Task A_partitioned_leader_cannot_commit_and_adopts_the_majority_value_after_healing()
    {
        using TemporaryDirectory directory = new("replication-containers");
        await using IClusterDriver cluster =
            DriverTable.Make("docker", new ClusterSpec(3, directory.Path, NodeProgram.KeyValue));
        await cluster.SetUpAsync();
        await Task.WhenAll(cluster.Nodes.Select(cluster.StartAsync));
        int leader = await WaitForLeaderAsync(cluster, cluster.Nodes);
        int[] others = [.. cluster.Nodes.Where(node => node != leader)];
        foreach (int other in others)
        {
            cluster.Network.Cut(leader, other);
            cluster.Network.Cut(other, leader);
        }

        await AssertUnavailableAsync(cluster, leader);

        // The container and its partition outlive the process.
        Assert.True(await cluster.KillAsync(leader));
        Assert.Equal(137, await cluster.ExitCodeAsync(leader, Limit));
        await cluster.StartAsync(leader);
        await AssertUnavailableAsync(cluster, leader);

        using ReplicationClient majority = Connect(cluster, await WaitForLeaderAsync(cluster, others), Limit);
        Assert.Equal(WriteOutcome.Committed,
            (await majority.KeyValueStore(cluster.Program.Group).PutAsync(Key, new byte[] { 2 })).Outcome);
        foreach (int other in others)
        {
            cluster.Network.Heal(leader, other);
            cluster.Network.Heal(other, leader);
        }

        Assert.True(await ClusterView.CatchesUpAsync(cluster, Limit));
        using NodeApi replica = new(leader, cluster.AddressOf(leader), cluster.Program.Group);
        Assert.Equal([2], Assert.Single(await replica.ScanAsync().ToListAsync()).Value.ToArray());
        Assert.Equal(0, await cluster.StopAsync(leader));
    }

    private static async Task AssertUnavailableAsync(IClusterDriver cluster, int node)
    {
        using ReplicationClient client = Connect(cluster, node, TimeSpan.FromSeconds(2));
        RemoteKeyValueStore store = client.KeyValueStore(cluster.Program.Group);
        Assert.NotEqual(WriteOutcome.Committed, (await store.TryPutAsync(Key, new byte[] { 1 })).Outcome);
        await Assert.ThrowsAnyAsync<ReplicationException>(async () => await store.GetAsync(Key));
    }

    private static ReplicationClient Connect(IClusterDriver cluster, int node, TimeSpan timeout) =>
        new(new ReplicationClientOptions
        {
            Endpoints = { cluster.AddressOf(node) },
            DiscoverMembers = false,
            CallTimeout = timeout,
            AttemptTimeout = timeout,
            AllowPlaintextBeyondLoopback = true,
        });

    private static Task<int> WaitForLeaderAsync(IClusterDriver cluster, IReadOnlyList<int> candidates) =>
        Wait.ForAsync(() => ClusterView.LeaderAsync(cluster), candidates.Contains);

    /// <summary>Runs <c>jepsen/docker/prepare</c>.</summary>
    public sealed class PreparedMachine : IAsyncLifetime
    {
        public async ValueTask InitializeAsync()
        {
            // Its output is not read: what it starts would hold the pipe open.
            using Process process = Process.Start(Path.Combine(AppContext.BaseDirectory, "docker", "prepare"))!;
            using CancellationTokenSource limit = new(TimeSpan.FromMinutes(10));
            await process.WaitForExitAsync(limit.Token);
            Assert.Equal(0, process.ExitCode);
        }

        public ValueTask DisposeAsync() => ValueTask.CompletedTask;
    }
}
