using System.Collections.Immutable;
using System.Text;
using Replication.Raft.Primitives;
using Replication.Storage.Engine.Tree;

namespace Replication.Tests.Storage.Engine;

public sealed class VersionTreeTests
{
    [Theory]
    [InlineData(1, 400)]
    [InlineData(2, 5000)]
    [InlineData(3, 60)]
    public void Every_frozen_root_keeps_what_it_held(int seed, int keySpace)
    {
        Random random = new(seed);
        VersionTree tree = new();
        var model = ImmutableSortedDictionary.Create<string, KeyVersion>(StringComparer.Ordinal);
        List<(TreeNode Root, ImmutableSortedDictionary<string, KeyVersion> Model)> frozenRoots = [];
        for (int step = 0; step < 12_000; step++)
        {
            // Waves of growth and shrinking, so that leaves split, merge and vanish.
            bool grows = step / 2000 % 2 == 0;
            string key = $"{random.Next(keySpace):D5}";
            if (random.Next(10) < (grows ? 8 : 2))
            {
                model = model.SetItem(key, Put(tree, key, step));
            }
            else if (model.ContainsKey(key))
            {
                tree.Remove(Encoding.Latin1.GetBytes(key));
                model = model.Remove(key);
            }

            if (random.Next(300) == 0)
            {
                frozenRoots.Add((tree.Freeze(), model));
            }
        }

        Assert.True(frozenRoots.Count > 10);
        foreach ((TreeNode root, ImmutableSortedDictionary<string, KeyVersion> expected) in frozenRoots)
        {
            AssertHolds(root, expected, random.Next(keySpace));
        }
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public void Keys_that_differ_late_or_only_by_zeros_at_the_end_keep_their_order(int seed)
    {
        string[] parts = ["\0", "\0\0\0\0", "\u00ff", "\u0080", "a", "a long way together"];
        Random random = new(seed);
        VersionTree tree = new();
        var model = ImmutableSortedDictionary.Create<string, KeyVersion>(StringComparer.Ordinal);
        for (int wave = 0; wave < 4; wave++)
        {
            for (int step = 0; step < 6000; step++)
            {
                string key = string.Concat(random.GetItems(parts, random.Next(1, 8)));
                Assert.Same(model.GetValueOrDefault(key), VersionTree.Find(tree.Root, Encoding.Latin1.GetBytes(key)));
                model = model.SetItem(key, Put(tree, key, step));
            }

            TreeNode full = tree.Freeze();
            string[] gone = [.. model.Keys.Where((_, rank) => rank < 1000 || random.Next(10) > 0)];
            random.Shuffle(gone);
            Array.ForEach(gone, key => tree.Remove(Encoding.Latin1.GetBytes(key)));

            Assert.True(Depth(full) > 2, "branches were split");
            AssertHolds(full, model, 0);
            model = model.RemoveRange(gone);
            AssertHolds(tree.Root, model, 0);
        }
    }

    [Fact]
    public void Removing_every_key_leaves_an_empty_leaf()
    {
        VersionTree tree = new();
        for (int i = 0; i < 3000; i++)
        {
            Put(tree, $"{i:D5}", i);
        }

        TreeNode full = tree.Seal();
        for (int i = 0; i < 3000; i++)
        {
            tree.Remove(Encoding.Latin1.GetBytes($"{i * 7 % 3000:D5}"));
        }

        Assert.Equal(0, Assert.IsType<TreeLeaf>(tree.Root).Count);
        Assert.Equal(3000, KeysFrom(full, string.Empty).Count());
        Assert.Throws<InvalidOperationException>(() => tree.Remove("x"u8));
    }

    [Fact]
    public void Keys_that_come_in_rising_order_fill_their_leaves()
    {
        VersionTree tree = new();
        for (int i = 0; i < 10_000; i++)
        {
            Put(tree, $"{i:D5}", i);
        }

        (int leaves, int keys) = Count(tree.Root);
        Assert.Equal(10_000, keys);
        Assert.True(leaves <= (keys / (TreeNode.Capacity - 1)) + 2, $"{leaves} leaves");
    }

    [Fact]
    public void An_update_copies_the_path_to_a_frozen_leaf_once_and_nothing_else()
    {
        VersionTree tree = new();
        for (int i = 0; i < 10_000; i++)
        {
            Put(tree, $"{i:D5}", i);
        }

        TreeNode before = tree.Freeze();
        Put(tree, "00500", 1);
        TreeNode after = tree.Seal();
        Put(tree, "00500", 2);
        Assert.Same(after, tree.Root);
        HashSet<TreeNode> old = [.. Nodes(before)];
        Assert.Equal(Depth(after), Nodes(after).Count(node => !old.Contains(node)));
    }

    [Fact]
    public void A_sealed_root_keeps_its_keys_and_shows_newer_versions()
    {
        VersionTree tree = new();
        for (int i = 0; i < 1000; i++)
        {
            Put(tree, $"{i:D5}", i);
        }

        TreeNode root = tree.Seal();
        KeyVersion newer = Put(tree, "00500", 1000);
        Assert.Same(root, tree.Root);
        Assert.Same(newer, VersionTree.Find(root, "00500"u8));
        Put(tree, "00500x", 1001);
        tree.Remove("00501"u8);
        Assert.Equal(Enumerable.Range(0, 1000).Select(i => $"{i:D5}"),
            KeysFrom(root, string.Empty).Select(version => Encoding.Latin1.GetString(version.Key)));
    }

    private static KeyVersion Put(VersionTree tree, string key, int step)
    {
        byte[] bytes = Encoding.Latin1.GetBytes(key);
        ref KeyVersion? slot = ref tree.Slot(bytes, KeyCache.HashOf(bytes), out byte[] stored);
        slot = new KeyVersion(stored, Array.Empty<byte>(), new LogIndex(step), default);
        return slot;
    }

    private static void AssertHolds(TreeNode root, ImmutableSortedDictionary<string, KeyVersion> expected, int from)
    {
        Assert.Equal(expected.Values, KeysFrom(root, string.Empty));
        string bound = $"{from:D5}x";
        Assert.Equal(
            expected.Where(pair => string.CompareOrdinal(pair.Key, bound) >= 0).Select(pair => pair.Value),
                KeysFrom(root, bound));
        Assert.All(expected, pair =>
            Assert.Same(pair.Value, VersionTree.Find(root, Encoding.Latin1.GetBytes(pair.Key))));
        Assert.Null(VersionTree.Find(root, Encoding.Latin1.GetBytes(bound)));
    }

    private static IEnumerable<KeyVersion> KeysFrom(TreeNode root, string from)
    {
        TreeCursor cursor = new(root, Encoding.Latin1.GetBytes(from));
        while (cursor.MoveNext())
        {
            yield return cursor.Current;
        }
    }

    private static IEnumerable<TreeNode> Nodes(TreeNode node) => node is TreeBranch branch
        ? Enumerable.Range(0, branch.Count).SelectMany(index => Nodes(branch[index])).Append(node)
        : [node];

    private static int Depth(TreeNode node) => node is TreeBranch branch ? 1 + Depth(branch[0]) : 1;

    private static (int Leaves, int Keys) Count(TreeNode root)
    {
        TreeLeaf[] leaves = [.. Nodes(root).OfType<TreeLeaf>()];
        return (leaves.Length, leaves.Sum(leaf => leaf.Count));
    }
}
