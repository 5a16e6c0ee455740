using System.Globalization;
using Replication.Hosting;
using Replication.Salvage;
using Replication.Storage.Files;
using Replication.Tests.Encrypting;
using static Replication.TestSupport.TestCluster;
using static Replication.Tests.Salvage.SalvageNode;

namespace Replication.Tests.Salvage;

/// <summary>Whatever is damaged, the salvaged node serves, and differs only where the report says so.</summary>
[Trait("Size", "Large")]
public sealed class SalvagePropertyTests
{
    public static TheoryData<int> Seeds => [.. Enumerable.Range(
        1, int.Parse(Environment.GetEnvironmentVariable("SALVAGE_SEEDS") ?? "2", CultureInfo.InvariantCulture))];

    [Theory]
    [MemberData(nameof(Seeds))]
    public async Task Every_difference_lies_in_a_reported_range(int seed)
    {
        Random random = new(seed);
        await using SalvageNode node = new(seed % 2 == 0 ? new TestKeys() : null);
        await FillAsync(node, random);
        Dictionary<string, string> keys = await node.ReadKeysAsync();
        Dictionary<long, string> records = await ReadRecordsAsync(node);

        // Damage in the last flush looks like a torn write.
        await node.Host.ReplicatedLog(Audit).TryTrimAsync(1);
        await node.CrashAsync();
        InMemoryFileSystem original = node.Disk;
        string[] folders = [FolderOf(Store), FolderOf(Store), FolderOf(Store), FolderOf(Audit), "wal", "catalog", ""];
        foreach (string folder in TestSize.Of(folders, [.. folders, .. folders]))
        {
            node.Disk = original.CrashClone();
            string damage = Damage(node, folder, random);
            SalvageReport report = await node.SalvageAsync();
            await node.StartAsync();

            List<Loss> lost = report.Groups.Single(group => group.Name == Store).Losses;
            Assert.All(Differences(keys, await node.ReadKeysAsync()), key => Assert.True(
                lost.Exists(loss => loss.Keys?.Contains(Bytes(key).Span) ?? loss.Kind == LossKind.Writes), damage));
            lost = report.Groups.Single(group => group.Name == Audit).Losses;
            Assert.All(Differences(records, await ReadRecordsAsync(node)), at => Assert.True(
                lost.Exists(loss => !(at < loss.Positions?.First || at > loss.Positions?.Last)), damage));

            foreach (LeaseSummary lease in await node.Orders.ListLeasesAsync())
            {
                Assert.True(await node.Orders.RevokeLeaseAsync(lease.Lease.Id), damage);
            }

            Assert.Empty(await node.Orders.ListLeasesAsync());
            await node.Orders.PutAsync("after", "salvage");
            Assert.Null(node.Host.Fault);
            await node.StopAsync();
        }
    }

    [Fact]
    public void Any_one_bit_of_a_small_file_is_corrected_and_no_two_are()
    {
        InMemoryFileSystem disk = new();
        AtomicFile.Write(disk, "file", 1, Marker.Value(100));
        byte[] whole = Marker.TryRead(disk, "file");
        for (int bit = 0; bit < 8 * whole.Length; bit++)
        {
            (byte[] bytes, InMemoryFileSystem copy) = ([.. whole], new());
            bytes[bit / 8] ^= (byte)(1 << (bit % 8));
            AtomicFile.Replace(disk, "file", bytes);
            Assert.True(DamagedFiles.TryCopySmall(disk, copy, "file", []));
            Assert.Equal(whole, Marker.TryRead(copy, "file"));

            bytes[((bit / 8) + 17) % bytes.Length] ^= 4;
            AtomicFile.Replace(disk, "file", bytes);
            Assert.False(DamagedFiles.TryCopySmall(disk, copy, "file", []));
        }
    }

    private static IEnumerable<T> Differences<T>(Dictionary<T, string> expected, Dictionary<T, string> found)
        where T : notnull =>
        expected.Keys.Union(found.Keys).Where(key => expected.GetValueOrDefault(key) != found.GetValueOrDefault(key));

    private static async Task<Dictionary<long, string>> ReadRecordsAsync(SalvageNode node) =>
        await node.Host.ReplicatedLog(Audit).ReadAsync(1)
            .ToDictionaryAsync(record => record.Position, (LogRecord record) => Text(record.Value));

    private static string Damage(SalvageNode node, string folder, Random random)
    {
        string[] paths = [.. node.Disk.List(folder).Select(name => FilePath.Combine(folder, name))
            .Where(path => Marker.TryRead(node.Disk, path).Length > 0)];
        string path = paths[random.Next(paths.Length)];
        int length = Marker.TryRead(node.Disk, path).AsSpan().LastIndexOfAnyExcept((byte)0) + 1;
        (int kind, int offset) = (path == "encryption" ? 3 : random.Next(6), random.Next(length));
        if (kind == 0)
        {
            node.Disk.Delete(path);
        }
        else if (kind == 1)
        {
            using IFile file = node.Disk.Open(path, FileOpenMode.Existing);
            file.Write(offset, Marker.Value(512, offset).AsSpan(0, Math.Min(512, length - offset)));
        }
        else
        {
            node.Flip(path, offset, kind == 2 ? 255 : 1);
        }

        return $"damage {kind} in {path} at {offset}";
    }

    private static async Task FillAsync(SalvageNode node, Random random)
    {
        await node.StartAsync();
        long lease = (await node.Orders.GrantLeaseAsync(TimeSpan.FromHours(1))).Id;
        for (int round = 0; round < 4; round++)
        {
            for (int i = 0; i < 100; i++)
            {
                string value = random.GetHexString(random.Next(8) == 0 ? 300 : 20);
                await WriteAsync(node.Orders, random, value, lease);
                await node.Host.ReplicatedLog(Audit).TryAppendAsync(Bytes(value));
            }

            if (round < 3)
            {
                await node.CheckpointAsync(Store);
                await node.CheckpointAsync(Audit);
            }

            if (round == 1)
            {
                // This drops the start of the write-ahead log, as time does.
                await node.StopAsync();
                Assert.Empty((await node.SalvageAsync()).Groups.SelectMany(group => group.Losses));
                await node.StartAsync();
            }
        }
    }

    private static async Task WriteAsync(KeyValueStore store, Random random, string value, long lease)
    {
        (string key, string other) = ($"k{random.Next(150):000}", $"k{random.Next(150):000}");
        long revision = (await store.GetAsync(Bytes(other))).ModRevision;
        KeyValueTransaction write = new();
        await (random.Next(10) switch
        {
            0 => store.TryDeleteAsync(Bytes(key)).AsTask(),
            1 => store.TryAppendAsync(Bytes(key), Bytes(value)).AsTask(),
            2 => Commit(write.If(TxnCondition.ModRevision(other, TxnComparison.Equal, revision))
                .Then(TxnOperation.Put(key, value)).Else(TxnOperation.Delete(other))),
            3 => Commit(write.If(TxnCondition.Value(other, TxnComparison.Less, "8"))
                .Then(TxnOperation.Put(key, value))),
            4 => Commit(write.Then(TxnOperation.Put(key, value, leaseId: lease))),
            5 => Commit(write.Then(TxnOperation.Put(key, value, TimeSpan.FromHours(1)))),
            _ => store.TryPutAsync(Bytes(key), Bytes(value)).AsTask(),
        });

        Task Commit(KeyValueTransaction transaction) => store.TryCommitAsync(transaction).AsTask();
    }
}
