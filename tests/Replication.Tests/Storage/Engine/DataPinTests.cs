using System.Security.Cryptography;
using Replication.Hosting;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Tables;
using Replication.Testing.Conformance.Engine;

namespace Replication.Tests.Storage.Engine;

public sealed class DataPinTests
{
    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Every_state_since_the_pin_stays_exact_through_pruning_eviction_and_checkpoints(int seed)
    {
        using EngineRig rig = Rig(seed);
        Advance(rig, rounds: 10);
        int first = rig.States.Count - 1;
        using DataPin pin = new(rig.Engine);

        Advance(rig, rounds: 30);

        var engine = (LsmEngine)rig.Engine;
        Assert.Null(engine.CaptureSnapshotAt(rig.States[first].Timestamp));
        foreach (ModelState state in rig.States.Skip(first))
        {
            using EngineSnapshot past = engine.Published.CaptureAt(state.Timestamp, isPinned: true)!;
            state.AssertEquals(past, rig.SomeKeys(3));
        }

        Assert.Null(HashOf(pin, rig.States[first - 1].Timestamp));
        Assert.Null(HashOf(pin, new(rig.Now.Timestamp.Value + 1)));
    }

    [Fact]
    public void What_a_pin_retains_is_released_after_it()
    {
        using EngineRig rig = Rig(1);
        Advance(rig, rounds: 1);
        var engine = (LsmEngine)rig.Engine;
        using (DataPin pin = new(engine))
        {
            for (int i = 0; i < 66; i++)
            {
                Assert.True(i > 63 || !pin.HoldsTooMuch);
                rig.Apply(new KeyValueMutation("big"u8.ToArray(), new byte[1 << 20], IsDelete: false));
                engine.Publish();
            }

            Assert.True(pin.HoldsTooMuch);
        }

        Advance(rig, rounds: 5);
        Assert.False(engine.Store.HasOldPins);
    }

    [Fact]
    public void A_pin_lacks_the_states_that_an_installation_skipped_and_survives_a_swap()
    {
        using EngineRig rig = Rig(1);
        Advance(rig, rounds: 2);
        using (DataPin pin = new(rig.Engine))
        {
            byte[] pinned = HashOf(pin, pin.Start.Timestamp)!.Hash;
            rig.MissRandom(10);
            rig.Install();
            Assert.Equal(pinned, HashOf(pin, pin.Start.Timestamp)!.Hash);
            Assert.Null(HashOf(pin, new(rig.Now.Timestamp.Value - 1)));
        }

        using DataPin later = new(rig.Engine);
        Advance(rig, rounds: 1);
        HybridTimestamp beforeSwap = rig.Now.Timestamp;
        byte[] unswapped = HashOf(later, beforeSwap)!.Hash;
        rig.Apply();
        ((LsmEngine)rig.Engine).SwapStaging();
        rig.Engine.Publish();
        Assert.Equal(unswapped, HashOf(later, beforeSwap)!.Hash);
    }

    [Fact]
    public void Pages_cover_each_key_once_and_the_hash_format_does_not_change()
    {
        using EngineRig rig = Rig(1);
        rig.Apply(EngineRig.Put("a", "1"), EngineRig.Put("b", ""), EngineRig.Put("c", "3"));
        rig.Engine.Publish();
        using DataPin pin = new(rig.Engine);

        PageHash first = pin.Hash(rig.Now.Timestamp, default, 2, () => false)!;
        PageHash last = pin.Hash(rig.Now.Timestamp, first.Next, 2, () => false)!;

        Assert.Equal((2, 1, 0), (first.Keys, last.Keys, last.Next.Length));
        byte[] record = [1, 0, 0, 0, 1, 0, 0, 0, (byte)rig.Now.Id.Index.Value, .. new byte[7 + 32], .. "c3"u8];
        Assert.Equal(SHA256.HashData(record), last.Hash);
        Assert.Null(pin.Hash(rig.Now.Timestamp, default, 2, () => true));
    }

    private static PageHash? HashOf(DataPin pin, HybridTimestamp time) =>
        pin.Hash(time, default, DataPin.MaxPageKeys, () => false);

    private static EngineRig Rig(int seed) => new(
        new LsmEngineFactory(TableSizes.Tiny),
        new() { ValueCacheBytesMax = 2000 }, new InMemoryFileSystem(), seed);

    private static void Advance(EngineRig rig, int rounds)
    {
        for (int round = 0; round < rounds; round++)
        {
            rig.ApplyRandom(20);
            rig.Engine.Publish();
            if (round % 3 == 0)
            {
                rig.Checkpoint();
            }
        }
    }
}
