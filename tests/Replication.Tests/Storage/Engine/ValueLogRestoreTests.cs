using System.Text;
using Replication.Errors;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Storage.Engine.Checkpoints;
using Replication.Storage.Engine.Tree;
using Replication.Storage.Engine.Values;

namespace Replication.Tests.Storage.Engine;

public sealed class ValueLogRestoreTests
{
    // More than one batch, so that a second thread fills the tree while records are read.
    private const int Records = 300_000;

    [Fact]
    public void The_last_record_of_each_key_counts_however_many_there_are()
    {
        Random random = new(1);
        ValueLogRestore restore = NewRestore();
        SortedDictionary<string, long> expected = new(StringComparer.Ordinal);
        for (long index = 1; index <= Records; index++)
        {
            string key = $"key{random.Next(Records / 4)}";
            bool isDelete = random.Next(5) == 0;
            Visit(restore, key, index, isDelete);
            if (isDelete)
            {
                expected.Remove(key);
            }
            else
            {
                expected[key] = index;
            }
        }

        restore.TakeRest();

        Assert.Equal(expected.Count, restore.LiveKeys);
        TreeCursor cursor = new(restore.Tree.Root, default);
        foreach ((string key, long index) in expected)
        {
            Assert.True(cursor.MoveNext());
            Assert.Equal((key, index, 1000 + index), (Encoding.ASCII.GetString(cursor.Current.Key),
                cursor.Current.Index.Value, cursor.Current.Address));
        }

        Assert.False(cursor.MoveNext());
        Assert.Equal(1000 + expected.Values.Min(), restore.Tree.OldestPacked!.Address);
        Assert.Equal(expected.Keys.Sum(key => ValueRecord.HeaderBytes + key.Length + 2), restore.LiveBytes);
    }

    [Fact]
    public void A_record_that_follows_a_later_one_is_damage_in_whichever_batch_it_lies()
    {
        ValueLogRestore restore = NewRestore();
        Visit(restore, "twice", 5, isDelete: false);
        Visit(restore, "twice", 4, isDelete: false);

        StorageCorruptedException error = Assert.Throws<StorageCorruptedException>(() =>
        {
            for (long index = 6; index < Records; index++)
            {
                Visit(restore, $"{index}", index, isDelete: false);
            }

            restore.TakeRest();
        });

        Assert.Contains("a version of entry 4 follows one of entry 5", error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("")]
    [InlineData("a long beginning that all of them share ")]
    public void A_batch_is_sorted_by_whole_keys_and_within_one_by_address(string shared)
    {
        Random random = new(2);
        RestoredBatch batch = new();
        List<byte[]> keys = [];
        for (int at = 0; at < 2000; at++)
        {
            byte[] end = new byte[random.Next(1, 12)];
            for (int i = 0; i < end.Length; i++)
            {
                end[i] = (byte)random.Next(3);
            }

            keys.Add([.. Encoding.ASCII.GetBytes(shared), .. end]);
            batch.Add(new ValueRecord(false, keys[at].Length, new LogIndex(at + 1), default), keys[at], 0, at);
        }

        batch.SortByKeys();

        int[] expected = [.. Enumerable.Range(0, keys.Count).Order(Comparer<int>.Create((one, other) =>
            keys[one].AsSpan().SequenceCompareTo(keys[other]) is not 0 and var order ? order : one - other))];
        Assert.Equal(expected, batch.InOrderOfKeys.ToArray());
    }

    private static ValueLogRestore NewRestore() =>
        new(new Checkpoint { Sequence = 1, Id = new LogId(new Term(1), new LogIndex(Records)),
            EndAddress = long.MaxValue }, "values", DiskWork.Begin);

    private static void Visit(ValueLogRestore restore, string key, long index, bool isDelete)
    {
        KeyVersion version = new(
            Encoding.ASCII.GetBytes(key), isDelete ? default : new ArraySegment<byte>([1, 2]), new LogIndex(index),
            new HybridTimestamp(index));
        byte[] payload = new byte[ValueRecord.SizeOf(version)];
        ValueRecord.WriteHead(version, payload);
        restore.Visit(1000 + index, payload);
    }
}
