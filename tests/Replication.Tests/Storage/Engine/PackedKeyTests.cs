using System.Collections.Immutable;
using System.Text;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Tree;
using Replication.Storage.Files;
using Replication.Testing.Conformance.Engine;

namespace Replication.Tests.Storage.Engine;

public sealed class PackedKeyTests
{
    private static readonly long[] Edges = [0, 1, 127, 128, 1L << 35, long.MaxValue, -1, long.MinValue];

    [Fact]
    public void Every_field_survives_packing()
    {
        Random random = new(1);
        for (int round = 0; round < 5000; round++)
        {
            byte[] key = new byte[random.GetItems<int>([1, 127, 128, 20_000], 1)[0]];
            random.NextBytes(key);
            long[] n = random.GetItems(Edges, 8);
            KeyVersion version = new(key, random.Next(), new LogIndex(n[0]), new HybridTimestamp(n[1]))
            {
                Address = n[2],
                BytesBefore = n[3],
                Space = (KeySpace)random.Next(3),
                Revisions = new(n[4], n[5], n[6], n[7]),
            };
            byte[] entries = new byte[3 + key.Length + PackedVersion.MaxOverheadBytes];

            int length = PackedVersion.Write(version, entries.AsSpan(3));

            Assert.Equal(Fields(version), Fields(PackedVersion.Read(entries, 3)));
            Assert.Equal(
                (length, n[2]), (PackedVersion.EntryAt(entries, 3).Length, PackedVersion.AddressAt(entries, 3)));
        }
    }

    [Theory]
    [InlineData(1, 60)]
    [InlineData(2, 3000)]
    public void A_tree_of_packed_and_unpacked_keys_matches_a_model_in_every_frozen_root(int seed, int keys)
    {
        Random random = new(seed);
        VersionTree tree = new();
        var model = ImmutableSortedDictionary.Create<string, KeyVersion>(StringComparer.Ordinal);
        SortedSet<long> packed = [];
        List<(TreeNode Root, IEnumerable<KeyVersion> Versions)> frozen = [];
        for (int step = 1; step <= 24_000; step++)
        {
            int number = random.Next(keys);
            string name = $"{number:D5}{new string('x', number % 97 == 0 ? 300 : number % 7)}";
            byte[] key = Encoding.ASCII.GetBytes(name);
            KeyVersion? before = model.GetValueOrDefault(name);
            Assert.Equal(Fields(before), Fields(tree.Find(key)));
            packed.Remove(before?.Address ?? 0);
            KeyVersion version = new(key, step, new LogIndex(step), default) { Address = random.NextInt64(1L << 50) };
            model = model.SetItem(name, version);

            // Waves of growth and shrinking make leaves split, merge and vanish.
            if (before is not null && random.Next(10) < (step / 6000 % 2 == 0 ? 1 : 10))
            {
                tree.Remove(key);
                model = model.Remove(name);
            }
            else if (step / 6000 % 2 == 1 && random.Next(10) > 0)
            {
                model = model.Remove(name);
            }
            else if (random.Next(3) > 0)
            {
                Assert.Equal(Fields(before), Fields(tree.Pack(version)));
                packed.Add(version.Address);
            }
            else
            {
                ref KeyVersion? slot = ref tree.Slot(key, KeyCache.HashOf(key), out _);
                Assert.Equal(Fields(before), Fields(slot));
                slot = version;
            }

            Assert.Equal(packed.Min, tree.OldestPacked?.Address ?? 0);
            if (random.Next(500) == 0)
            {
                frozen.Add((tree.Freeze(), model.Values));
            }
            else if (random.Next(5) == 0)
            {
                tree.Seal();
                tree.Nodes.Release(tree.Nodes.Retired);
            }
        }

        Assert.All(frozen, root => Assert.Equal(root.Versions.Select(Fields), Scan(root.Root).Select(Fields)));
        Assert.Equal(
            model.Values.Where(version => !packed.Contains(version.Address)).Sum(version => version.KeyBytes + 240),
            tree.UnpackedBytes);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(30)]
    public void Keys_beyond_the_cache_budget_are_packed_and_keep_their_values(int window)
    {
        const int Cache = 64 << 10;
        using EngineRig rig = new(
            CopyOnWriteEngineTests.SmallSegments(), KeyValueEngineSuite.Options(window, Cache, 0.3),
            new InMemoryFileSystem(), seed: 3)
        {
            Keys = 3000,
        };
        for (int round = 0; round < 60; round++)
        {
            rig.ApplyRandom(60);
            rig.Engine.Publish();
            rig.Checkpoint();
            rig.Engine.Publish();
            Assert.InRange(((CopyOnWriteEngine)rig.Engine).Ledger.UnpackedBytes, 0, Cache);
        }

        Assert.InRange(rig.Now.Keys.Count * VersionTree.ObjectBytesPerKey, 2 * Cache, int.MaxValue);
        rig.AssertNow();
        rig.Reopen();

        // Only compaction has unpacked any.
        Assert.InRange(((CopyOnWriteEngine)rig.Engine).Ledger.UnpackedBytes, 0, Cache / 4);
        rig.AssertNow();
    }

    [Fact]
    public void An_overwritten_packed_key_stays_readable_for_a_snapshot_while_the_log_is_compacted()
    {
        using EngineRig rig = new(
            CopyOnWriteEngineTests.SmallSegments(), KeyValueEngineSuite.Options(100_000, 0, 0.1),
            new InMemoryFileSystem(), seed: 4);
        rig.Apply(EngineRig.Put("a", "old"));
        rig.Checkpoint();
        ModelState old = rig.Now;
        rig.Apply(EngineRig.Put("a", "new"));
        for (int round = 0; round < 20; round++)
        {
            rig.Apply(EngineRig.Put($"b{round}", new string('v', 900)));
            rig.Engine.Publish();
            rig.Checkpoint();
        }

        using IKeyValueSnapshot earlier = rig.Engine.CaptureSnapshotAt(old.Timestamp)!;

        old.AssertEquals(earlier, []);
    }

    [Fact]
    public void A_leaf_gives_up_the_bytes_of_deleted_keys()
    {
        VersionTree tree = new();
        byte[][] keys = [.. Enumerable.Range(0, 30).Select(key => Encoding.ASCII.GetBytes($"{key:D1000}"))];
        Array.ForEach(keys, key => tree.Pack(new KeyVersion(key, 1, new LogIndex(1), default) { Address = key[^1] }));

        Array.ForEach(keys[9..], key => tree.Remove(key));

        Assert.InRange(((TreeLeaf)tree.Root).PackedCapacity, 9_000, 19_000);
        Assert.Equal(keys[..9], Scan(tree.Root).Select(version => version.Key));
    }

    private static IEnumerable<KeyVersion> Scan(TreeNode root)
    {
        TreeCursor cursor = new(root, default);
        while (cursor.MoveNext())
        {
            yield return cursor.Current;
        }
    }

    private static string? Fields(KeyVersion? v) => v is null ? null
        : $"{Convert.ToHexString(v.Key)} {v.ValueBytes} {v.Index.Value} {v.Timestamp.Value} {v.Address} "
            + $"{v.BytesBefore} {v.Space} {v.Revisions}";
}
