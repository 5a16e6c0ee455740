using System.Runtime.InteropServices;
using System.Text;
using Replication.Grpc.Doctor;
using Replication.Grpc.Tests.Stores;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Testing.Simulation;
using static Replication.Grpc.Doctor.FindingKind;
using static Replication.Grpc.Doctor.Severity;

namespace Replication.Grpc.Tests.Doctor;

[Trait("Size", "Large")]
public sealed class DataFindingTests : DoctorTest
{
    private const int Keys = 4000;

    [Fact]
    public async Task A_healthy_cluster_under_load_has_no_findings_and_one_flipped_bit_is_found()
    {
        Define = definition => definition.ReplicatedLogs.Add("log");
        await StartAsync();
        await FillAsync();

        // The writers change keys on every page, and the set of keys, so hashes of different positions differ.
        for (int writer = 0; writer < 4; writer++)
        {
            StartWriter(i => Store.TryWriteAsync(new KeyValueBatch()
                .Put(Key(2 * (i % (Keys / 2))), Key(i)).Put(Key(0), Key(i)).Put(Key(Keys - 2), Key(i))
                .Put(Key(Keys + (i % 2)), Key(i)).Delete(Key(Keys + 1 - (i % 2)))).AsTask());
        }

        StartWriter(async i =>
        {
            long position = (await Cluster[1].ReplicatedLog("log").AppendAsync(Key(i))).Position;
            await Cluster[1].ReplicatedLog("log").TryTrimAsync(Math.Max(1, position - 10));
        });

        DoctorOptions options = Checkup.Quick with { Horizon = TimeSpan.FromSeconds(10) };
        long before = Cluster[1].Status("kv").AppliedId.Index.Value;
        for (int run = 0; run < 5; run++)
        {
            Diagnosis healthy = await Client.ExpectHealthyAsync(options);
            Assert.Equal([1, 2, 3, 1, 2, 3], healthy.Comparisons.SelectMany(comparison => comparison.Equal));
            Assert.InRange(healthy.Comparisons[0].Keys, Keys + 1, Keys + 2);
        }

        Assert.True(Cluster[1].Status("kv").AppliedId.Index.Value > before);
        await FlipAsync(node: 2, key: 2001, bit: 1);

        Diagnosis diagnosis = await Client.ExpectAsync([DataMismatch], d => d.IsComplete, options);
        Finding finding = diagnosis.Only(DataMismatch);
        Assert.True(diagnosis.Has(DataMismatch, Critical, 2));
        Assert.Equal(["kv"], finding.Groups);
        Assert.Matches(@"^At revision \d+ .* on nodes 1, 3; .* on node 2\.$", finding.Evidence);
        Assert.StartsWith("Stop node 2,", finding.Remedy, StringComparison.Ordinal);
        Assert.Equal([1, 3], diagnosis.Comparisons[0].Equal);
        await Client.ExpectHealthyAsync(options with { Group = "log" });
        await Client.ExpectHealthyAsync(options with { ComparesData = false });

        await FlipAsync(node: 3, key: 2001, bit: 2);
        Diagnosis undecided =
            await Client.ExpectAsync([DataMismatch], d => d.Has(DataMismatch, Critical, 1, 2, 3), options);
        Assert.StartsWith("No majority agrees.", undecided.Only(DataMismatch).Remedy, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Replicas_agree_after_a_snapshot_and_after_a_restart()
    {
        Define = definition =>
        {
            (definition.Options.CheckpointLogBytes, definition.Options.LogBytesMax) = (64 << 10, 1 << 20);
            definition.ReplicatedLogs.Add("log");
        };
        await StartAsync();
        await FillAsync();
        await Store.TryCommitAsync(new KeyValueTransaction().Then(TxnOperation.Put("ttl", "v", TimeSpan.FromHours(1))));
        await RestartBehindTheLogAsync(
            async () =>
            {
                await Store.FillAsync("big", 128 << 10);
                await Cluster[1].ReplicatedLog("log").TryAppendAsync(new byte[128 << 10]);
            },
            "kv", "log");
        await Client.ExpectHealthyAsync();

        await Cluster[1].DisposeAsync();
        await Cluster.StartNodesAsync(1);

        Assert.All((await Client.ExpectHealthyAsync()).Comparisons, group => Assert.Equal([1, 2, 3], group.Equal));
    }

    [Fact]
    public async Task A_disk_too_slow_for_a_whole_page_is_compared_in_smaller_ones()
    {
        Define = definition => definition.Options.CheckpointLogBytes = 64 << 10;
        await StartAsync();
        await FillAsync(keys: 510);
        await RestartWithValuesOnDiskAsync();

        BeforeEach(FileOperation.Read, 3, () => Thread.Sleep(10));

        Assert.Equal([1, 2, 3], Assert.Single((await Client.ExpectHealthyAsync()).Comparisons).Equal);
    }

    private static byte[] Key(int number) => Encoding.ASCII.GetBytes($"key{number:D6}");

    private async Task RestartWithValuesOnDiskAsync()
    {
        var written = Cluster[1].Status("kv").Raft.CommitIndex;
        await Wait.UntilAsync(async () =>
        {
            await Store.FillAsync("padding", 32 << 10);
            return Cluster[3].Status("kv").CheckpointId.Index > written;
        });
        await Cluster[3].DisposeAsync();
        await Cluster.StartNodesAsync(3);
    }

    private async Task FillAsync(int keys = Keys)
    {
        foreach (int[] numbers in Enumerable.Range(0, keys).Chunk(1000))
        {
            KeyValueBatch batch = numbers.Aggregate(new KeyValueBatch(), (all, i) => all.Put(Key(i), Key(i)));
            await Wait.UntilAsync(async () => (await Store.WriteAsync(batch)).Revision > 0);
        }
    }

    // As faulty memory would: afterwards the node serves the wrong value.
    private async Task FlipAsync(int node, int key, byte bit)
    {
        using (var state = (EngineSnapshot)Cluster[node].FindGroup("kv")!.Engine!.CaptureSnapshot())
        {
            Row row = state.Find(KeySpace.User, Key(key))!.Value;
            Assert.True(row.IsBorrowed);
            ReadOnlyMemory<byte> value = row.Stored;
            MemoryMarshal.AsMemory(value).Span[0] ^= bit;
        }

        KeyValueReadResult read = await Cluster[node].KeyValueStore("kv").GetAsync(Key(key), ReadConsistency.Eventual);
        Assert.NotEqual(Key(key), read.Value.ToArray());
    }
}
