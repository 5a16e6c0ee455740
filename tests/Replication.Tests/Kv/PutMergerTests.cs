using Replication.Kv.Machine;
using Replication.StateMachines;
using Replication.Tests.StateMachines;
using static Replication.Tests.StateMachines.TestReplica;

namespace Replication.Tests.Kv;

public sealed class PutMergerTests
{
    private static readonly PutMerger Merger = PutMerger.Instance;

    [Theory]
    [InlineData(2)]
    [InlineData(16)]
    [InlineData(PutMerger.PutsMax)]
    public void Merged_puts_are_their_batch_and_each_is_answered_as_if_alone(int count)
    {
        KeyValueOperation[] puts = [.. Enumerable.Range(0, count).Select(i => Put($"{i}", new string('v', 3 * i)))];
        ReadOnlyMemory<byte>[] payloads = [.. puts.Select(put => Command(put))];
        using TestReplica replica = new();
        byte[] alone = replica.Apply(Entry(1, 1, Command(puts[0]))).ToArray();

        byte[] merged = Merger.Merge(payloads);

        Assert.Equal(count, Merger.CountMergeable(payloads, int.MaxValue));
        Assert.Equal(Command(puts), merged);
        Assert.Equal(alone, Merger.ResultOfEach(replica.Apply(Entry(2, 2, merged))).ToArray());
    }

    [Fact]
    public void A_key_that_comes_again_begins_the_next_entry() =>
        Assert.Equal(2, Count(Single("a"), Single("b"), Single("a"), Single("c")));

    [Fact]
    public void An_entry_is_bounded_in_bytes_and_in_puts()
    {
        ReadOnlyMemory<byte>[] payloads = [.. Enumerable.Range(100, 200).Select(key => Single($"{key}"))];

        Assert.Equal(PutMerger.PutsMax, Merger.CountMergeable(payloads, int.MaxValue));
        Assert.Equal(3, Merger.CountMergeable(payloads, 3 * payloads[0].Length));
        Assert.Equal(2, Merger.CountMergeable(payloads, (3 * payloads[0].Length) - 1));
        Assert.Equal(1, Merger.CountMergeable(payloads, 0));
    }

    [Fact]
    public void Nothing_but_a_single_put_without_a_request_id_is_merged()
    {
        byte[][] others =
        [
            Command(new RequestId(1, 1, 0), Put("x", "v")), Command(Append("x", "v")),
            Command(Put("x", "v"), Put("y", "v")), Command(Get(KeyValueOperationKind.Delete, "x")),
            Command(Get(KeyValueOperationKind.RequireValue, "x", "v")), Single(""), [.. Single("x"), 0],
            Single("x")[..^1], [],
        ];

        Assert.All(others, other =>
        {
            Assert.Equal(2, Count(Single("a"), Single("b"), other, Single("c")));
            Assert.Equal(1, Count(other, Single("c")));
        });
    }

    [Fact]
    public void No_byte_of_a_put_can_make_its_neighbour_fail()
    {
        using TestReplica replica = new();
        int merged = 0;
        for (int change = 0; change < 256 * Single("key").Length; change++)
        {
            byte[] changed = Single("key");
            changed[change / 256] = (byte)change;
            ReadOnlyMemory<byte>[] payloads = [changed, Command(Put("neighbour", $"{change}"))];
            if (Count(payloads) == 2)
            {
                replica.Apply(++merged, Merger.Merge(payloads));
                Assert.Equal($"{change}", replica.Get("neighbour"));
            }
        }

        Assert.True(merged >= 4 * 256);
    }

    [Fact]
    public void What_was_not_done_is_not_answered_as_done()
    {
        byte[] failed = [(byte)CommandResultCode.Applied, (byte)KeyValueStatus.Malformed, 0];

        Assert.Equal(failed, Merger.ResultOfEach(failed).ToArray());
        Assert.True(Merger.ResultOfEach(default).IsEmpty);
    }

    private static byte[] Single(string key) => Command(Put(key, "v"));

    private static int Count(params ReadOnlyMemory<byte>[] payloads) => Merger.CountMergeable(payloads, int.MaxValue);
}
