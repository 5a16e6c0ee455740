using Replication.Storage.Engine;
using Replication.Storage.Files;
using Replication.Storage.Records;
using Replication.Testing.Conformance.Engine;

namespace Replication.Tests.Storage.Engine;

/// <summary>The model test with values of all sizes and a cache much smaller than the data.</summary>
public sealed class EngineValueSizeTests
{
    // Pool classes, sector, largest pooled value, 64 KiB, write buffer, default and highest value limit.
    private static readonly int[] Thresholds = [0, 32, 64, 512, 4096, 64 << 10, 256 << 10, 1 << 20, 2 << 20];

    // A threshold applies to the value, to its record (header and key), or to the record with its frame.
    private static readonly int[] Overheads = [0, 0, 28, 60];

    [Theory]
    [InlineData(1, 13, 0, 2500)]
    [InlineData(2, 13, 60, 2500)]
    [InlineData(3, 17, 0, 1200)]
    [InlineData(4, 19, 60, 600)]
    [InlineData(5, 22, 0, 300)]
    public void A_random_program_equals_the_model(int seed, int pageBits, int window, int steps)
    {
        int largest = Math.Min(2 << 20, (1 << pageBits) - 64 - 28);
        int[] sizes = [.. Thresholds.Where(size => size < largest), largest];
        using EngineRig rig = new(
            Factory(pageBits), KeyValueEngineSuite.Options(window, 2 * largest, 0.3), new InMemoryFileSystem(), seed)
        {
            ValueLength = random => random.Next(4) == 0
                ? random.Next(largest >> random.Next(8))
                : Math.Clamp(
                    random.GetItems(sizes, 1)[0] - random.GetItems(Overheads, 1)[0] + random.Next(-1, 2), 0, largest),
        };

        new RandomProgram(rig, seed).Run(steps, restarts: true);

        Assert.InRange(
            rig.States.Max(state => state.Keys.Values.Sum(value => value.Bytes.Length)), 6 * largest, int.MaxValue);
    }

    [Fact]
    public void An_evicted_slice_is_read_correctly_by_concurrent_readers()
    {
        using EngineRig rig = new(
            Factory(13), KeyValueEngineSuite.Options(0, 40_000, 0.3), new InMemoryFileSystem(), seed: 6)
        {
            ValueLength = _ => 5000,
        };
        rig.ApplyRandom(200);
        rig.Engine.Publish();
        rig.Checkpoint();
        using IKeyValueSnapshot snapshot = rig.Engine.CaptureSnapshot();

        Parallel.For(0, 40, _ => rig.Now.AssertEquals(snapshot, rig.Now.Keys.Keys));
    }

    private static CopyOnWriteEngineFactory Factory(int pageBits) => new(directory => new RecordLogOptions
    {
        Directory = directory,
        PageSizeBits = pageBits,
        MemorySizeBits = pageBits + 1,
        SegmentSizeBits = pageBits + 1,
        SectorBytes = 512,
    });
}
