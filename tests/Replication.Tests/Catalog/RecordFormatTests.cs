using MessagePack;
using Replication.Cluster.Record;
using Replication.Cluster.Recovery;
using Replication.Hosting;
using Replication.Storage.Files;

namespace Replication.Tests.Catalog;

public sealed class RecordFormatTests
{
    private const long MaxAllocatedBytes = 1 << 20;

    // Headers of empty, nil and huge values.
    private static readonly byte[][] Markers =
    [
        [0], [0x90], [0xc0], [0xff], [0xdd, 0x7f, 0xff, 0xff, 0xff], [0xc6, 0x7f, 0xff, 0xff, 0xff],
        [0xdb, 0x7f, 0xff, 0xff, 0xff], [0xd3, 0x7f, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff],
    ];

    public static TheoryData<string> Names => [.. RecordSamples.All.Keys];

    [Fact]
    public void The_formats_are_the_ones_that_were_committed() => GoldenFile.AssertEqual(
        "Catalog", "record.golden.txt",
        RecordSamples.All.Select(sample => $"{sample.Key} {Convert.ToHexStringLower(sample.Value.Bytes)}"));

    [Theory]
    [MemberData(nameof(Names))]
    public void A_value_is_read_whole_or_refused(string name)
    {
        byte[] whole = RecordSamples.All[name].Bytes;

        Assert.Equal(whole, TryRewrite(name, whole));
        Assert.Null(TryRewrite(name, [.. whole, 0]));
        for (int length = 0; length < whole.Length; length++)
        {
            // Where the new fields begin, the rest is a value that an earlier release wrote.
            if (TryRewrite(name, whole[..length]) is { } older)
            {
                Assert.Equal(whole[1..length], older[1..length]);
            }
        }
    }

    [Theory]
    [MemberData(nameof(Names))]
    public void Damaged_bytes_are_refused_or_give_a_value_that_can_be_stored(string name)
    {
        byte[] whole = RecordSamples.All[name].Bytes;
        Random random = new(4);
        for (int round = 0; round < TestSize.Of(2, 10) * whole.Length; round++)
        {
            int at = round % whole.Length;
            byte[] damage = random.Next(3) switch
            {
                0 => Markers[random.Next(Markers.Length)],
                1 => [(byte)random.Next(6)],
                _ => [(byte)random.Next(256)],
            };

            if (TryRewrite(name, [.. whole.AsSpan(0, at), .. damage, .. whole.AsSpan(at + 1)]) is { } accepted)
            {
                Assert.Equal(accepted, TryRewrite(name, accepted));
            }
        }
    }

    [Fact]
    public void A_damaged_record_file_is_ignored_and_damage_to_the_lost_nodes_is_reported()
    {
        InMemoryFileSystem files = new();
        RecordSamples.Saved.Write(files, incarnation: 1);
        RecordSamples.Progress.Write(files, incarnation: 1);
        Assert.Equivalent(RecordSamples.Saved.Catalog.Changes, SavedRecord.Read(files, 1).Catalog.Changes);
        Assert.Equivalent(RecordSamples.Progress, RecoveryProgress.Read(files, 1));
        Assert.Same(SavedRecord.None, SavedRecord.Read(files, 2));

        Damage(files, SavedRecord.FileName, () => Assert.Same(SavedRecord.None, SavedRecord.Read(files, 1)));
        Damage(
            files, "lost-nodes", () => Assert.Throws<StorageCorruptedException>(() => RecoveryProgress.Read(files, 1)));
    }

    private static void Damage(InMemoryFileSystem files, string path, Action check)
    {
        byte[] whole;
        using (IFile file = files.Open(path, FileOpenMode.Existing))
        {
            whole = new byte[file.Length];
            file.Read(0, whole);
        }

        Random random = new(4);
        for (int at = 0; at < whole.Length; at++)
        {
            byte[] changed = [.. whole];
            changed[at] ^= (byte)random.Next(1, 256);
            AtomicFile.Replace(files, path, changed);
            check();
            AtomicFile.Replace(files, path, whole.AsSpan(0, at));
            check();
        }
    }

    private static byte[]? TryRewrite(string name, byte[] bytes)
    {
        byte[]? result = null;
        long before = GC.GetAllocatedBytesForCurrentThread();
        Exception? error = Record.Exception(() => result = RecordSamples.All[name].Rewrite(bytes));
        long allocated = GC.GetAllocatedBytesForCurrentThread() - before;

        if (error is not (null or MessagePackSerializationException or NewerFormatException)
            || allocated > MaxAllocatedBytes)
        {
            Assert.Fail($"{Convert.ToHexString(bytes)} allocated {allocated} bytes. {error}");
        }

        return result;
    }
}
