using Replication.Kv.Machine;
using Replication.Tests.StateMachines;
using static Replication.Tests.StateMachines.TestReplica;

namespace Replication.Tests.Kv;

/// <summary>Conditions compare every byte of keys and values: within a batch, in memory and on disk.</summary>
public sealed class NearlyEqualConditionTests
{
    [Theory]
    [InlineData(2, 1)]
    [InlineData(9, 32)]
    [InlineData(256, 255)]
    [InlineData(1023, 4096)]
    [InlineData(4096, 4097)]
    [InlineData(65_535, 65_536)]
    [InlineData(1023, (1 << 20) - 1)]
    public void One_different_byte_decides_a_condition(int keyBytes, int valueBytes)
    {
        using var replica = new TestReplica();
        string key = new('k', keyBytes);
        string value = new('v', valueBytes);

        // A batch with many changes finds them by hash, one with few by a linear search.
        Check(Put(key, value));
        Check([.. Enumerable.Range(0, 13).Select(other => Put($"{other}", "")), Put(key, value)]);
        Check();
        replica.Checkpoint();
        replica.Restart();
        Check();

        void Check(params KeyValueOperation[] before)
        {
            Assert.True(Holds(replica, [.. before, Get(KeyValueOperationKind.RequireValue, key, value)]));
            Assert.False(Holds(replica, [.. before, Get(KeyValueOperationKind.RequireAbsent, key)]));
            foreach (string other in Neighbors(value))
            {
                Assert.False(Holds(replica, [.. before, Get(KeyValueOperationKind.RequireValue, key, other)]));
            }

            foreach (string other in Neighbors(key))
            {
                Assert.False(Holds(replica, [.. before, Get(KeyValueOperationKind.RequireValue, other, value)]));
                Assert.True(Holds(replica, [.. before, Get(KeyValueOperationKind.RequireAbsent, other)]));
            }
        }
    }

    [Fact]
    public void Nearly_equal_keys_keep_their_own_versions_across_a_restart()
    {
        using var replica = new TestReplica();
        string[] keys = [.. Neighbors(new string('k', 1000)), new('k', 1000)];
        Assert.All(keys, key => Assert.True(Holds(replica, Put(key, "same"))));
        replica.Checkpoint();
        replica.Restart();

        for (int version = 1; version <= keys.Length; version++)
        {
            Assert.Equal(
                [keys[version - 1]],
                keys.Where(key => Holds(replica, Get(KeyValueOperationKind.RequireVersion, key, version: version))));
        }
    }

    private static IEnumerable<string> Neighbors(string text) =>
        new[] { 0, text.Length / 2, text.Length - 1 }
            .Select(at => text.Remove(at, 1).Insert(at, "w"))
            .Concat([text[..^1], text + '\0']);

    private static bool Holds(TestReplica replica, params KeyValueOperation[] batch)
    {
        KeyValueStatus status = KeyValueResultCodec.Read(replica.Apply(1, Command(batch)).Body, out _, out _);
        Assert.True(status is KeyValueStatus.Done or KeyValueStatus.ConditionFailed, $"{status}");
        return status == KeyValueStatus.Done;
    }
}
