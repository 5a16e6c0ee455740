using System.Text.Json;
using KvProcesses.Clients;
using KvProcesses.Processes;
using KvProcesses.Verification;
using KvProcesses.Workloads;
using Replication.ProcessTests.Support;

namespace Replication.ProcessTests.Clusters;

/// <summary>Members that change while clients write, by the command <c>members</c>.</summary>
public sealed class ReplacementTests : IDisposable
{
    private const int Clients = 8;
    private const int Newcomer = 4;
    private readonly TemporaryDirectory _directory = new("replication-replacement");
    private readonly WriteLedger _ledger = new(keys: 200);

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task A_node_whose_disk_is_lost_is_replaced_and_nothing_acknowledged_is_lost()
    {
        await using NodeCluster cluster = await NodeCluster.StartAsync();
        await using Writing writing = await Writing.StartAsync(cluster, _ledger);
        int lost = await cluster.FollowerAsync();
        await KillAsync(cluster, lost);
        Directory.Delete(cluster.DataDirectory(lost), recursive: true);

        await using NodeProcess newcomer = await NewNode.StartAsync(cluster, Newcomer, _directory.Path);
        string address = newcomer.Address.GetLeftPart(UriPartial.Authority);
        string[] change = ["--add", $"{Newcomer}={address}", "--remove", $"{lost}"];
        await AreMembersAsync(cluster, [.. cluster.NodeIds.Where(id => id != lost), Newcomer], change);
        await writing.GoesOnAsync();

        // One of two old members is gone: nothing commits without the new one.
        await KillAsync(cluster, cluster.NodeIds.First(id => id != lost));
        await writing.GoesOnAsync();
        await writing.EndAsync();
        VerificationReport report = await new ReadBack(cluster.Client, _ledger, StampedLoad.KeyName).RunAsync(Clients);
        Assert.True(report.IsClean, string.Join(", ", report.Findings));
        Assert.Equal(_ledger.Keys, report.KeysChecked);

        // The same command again finds it done.
        await AreMembersAsync(cluster, [.. cluster.NodeIds.Where(id => id != lost), Newcomer], change);
    }

    [Fact]
    [Trait("Size", "Full")]
    public async Task A_wiped_node_is_not_taken_in_again_under_its_old_number()
    {
        await using NodeCluster cluster = await NodeCluster.StartAsync();
        await cluster.PutAsync("key", "value");
        int lost = await cluster.FollowerAsync();
        await cluster.CatchUpAsync(lost);
        await KillAsync(cluster, lost);
        await AreMembersAsync(
            cluster, [.. cluster.NodeIds.Where(id => id != lost)], ["--remove", $"{lost}"]);

        await using NodeProcess wiped = await NewNode.StartAsync(cluster, lost, _directory.Path);
        string address = wiped.Address.GetLeftPart(UriPartial.Authority);
        ProgramResult result = await NewNode.MembersAsync(cluster, "--add", $"{lost}={address}");

        Assert.Equal(9, result.ExitCode);
        Assert.Contains($"The handshake with node {lost}", result.Error, StringComparison.Ordinal);
        await wiped.Log.WaitForAsync("but was known with directory");
        using NodeApi api = new(lost, wiped.Address, ClusterClient.Group);
        Assert.Equal(0, (await api.TryViewAsync())!.AppliedIndex);
        await cluster.PutAsync("key", "value2");
    }

    [Fact]
    [Trait("Size", "Full")]
    public async Task A_leader_that_is_removed_hands_over_and_disturbs_nobody()
    {
        await using NodeCluster cluster = await NodeCluster.StartAsync();
        await using Writing writing = await Writing.StartAsync(cluster, _ledger);
        int leader = await cluster.LeaderAsync();

        await AreMembersAsync(cluster, [.. cluster.NodeIds.Where(id => id != leader)], ["--remove", $"{leader}"]);

        await writing.GoesOnAsync();
        int next = await cluster.LeaderAsync();
        Assert.NotEqual(leader, next);
        long term = (await cluster.Client.ViewAsync(next))!.Term;

        // Longer than any election timeout: it had its chances.
        await Task.Delay(TimeSpan.FromSeconds(2));
        Assert.Equal(term, (await cluster.Client.ViewAsync(next))!.Term);
        await writing.EndAsync();
        VerificationReport report = await new ReadBack(cluster.Client, _ledger, StampedLoad.KeyName).RunAsync(Clients);
        Assert.True(report.IsClean, string.Join(", ", report.Findings));
    }

    private static async Task KillAsync(NodeCluster cluster, int node)
    {
        cluster[node].Kill();
        await cluster[node].WaitForExitAsync(Wait.Patience);
    }

    private static async Task AreMembersAsync(NodeCluster cluster, int[] expected, string[] change)
    {
        ProgramResult result = await NewNode.MembersAsync(cluster, change);
        Assert.True(result.ExitCode == 0, result.Error);
        JsonElement group = JsonElement.Parse(result.Output);
        Assert.Equal("kv", group.GetProperty("group").GetString());
        Assert.False(group.GetProperty("changing").GetBoolean());
        JsonElement[] members = [.. group.GetProperty("members").EnumerateArray()];
        Assert.All(members, member => Assert.Equal("voter", member.GetProperty("role").GetString()));
        Assert.Equal(expected, members.Select(member => member.GetProperty("node").GetInt32()));
    }

    /// <summary>Clients that write until they are stopped.</summary>
    private sealed class Writing(StampedLoad load, WriteLedger ledger) : IAsyncDisposable
    {
        private readonly CancellationTokenSource _stop = new();
        private Task _clients = Task.CompletedTask;

        public static async Task<Writing> StartAsync(NodeCluster cluster, WriteLedger ledger)
        {
            Writing writing = new(new StampedLoad(cluster.Client, ledger, valueBytes: 200), ledger);
            await writing.BeginAsync();
            return writing;
        }

        public Task GoesOnAsync()
        {
            long before = ledger.Acknowledged;
            return Wait.UntilAsync(
                "a hundred more writes", () => ledger.Acknowledged > before + 100);
        }

        public async Task EndAsync()
        {
            await _stop.CancelAsync();
            await _clients;
            Assert.Equal(0, load.Counters.StaleReads);
        }

        public async ValueTask DisposeAsync()
        {
            await _stop.CancelAsync();
            await _clients;
            _stop.Dispose();
        }

        private async Task BeginAsync()
        {
            await load.WriteAllAsync(Clients, CancellationToken.None);
            _clients = load.RunAsync(Clients, 0.3, r => r.Next(0, ledger.Keys), seed: 4, _stop.Token);
        }
    }
}
