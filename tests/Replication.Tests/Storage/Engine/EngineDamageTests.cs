using System.Buffers.Binary;
using Replication.Errors;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Checkpoints;
using Replication.Storage.Files;
using Replication.Storage.Records;
using Replication.Testing.Conformance.Engine;

namespace Replication.Tests.Storage.Engine;

public sealed class EngineDamageTests
{
    private const string Values = EngineRig.Directory + "/values";

    [Fact]
    public void Every_flipped_byte_of_the_newest_checkpoint_is_refused_with_its_file()
    {
        InMemoryFileSystem disk = WrittenDisk();
        string path = NewestCheckpoint(disk);
        int length = (int)LengthOf(disk, path);
        for (int offset = 0; offset < length; offset++)
        {
            InMemoryFileSystem damaged = disk.CrashClone();
            Flip(damaged, path, offset);
            StorageCorruptedException error = Assert.Throws<StorageCorruptedException>(() => Open(damaged));
            Assert.Equal(path, error.File);

            // What can't be done in this version is no advice: a member is not replaced, nor started from a copy.
            Assert.Contains(StorageCorruptedException.WhatToDo, error.Message, StringComparison.Ordinal);
        }
    }

    [Fact]
    public void A_checkpoint_of_another_release_is_no_damage_and_says_what_reads_it()
    {
        InMemoryFileSystem disk = WrittenDisk();
        string path = NewestCheckpoint(disk);
        byte[] bytes = new byte[LengthOf(disk, path)];
        using (IFile file = disk.Open(path, FileOpenMode.Existing))
        {
            file.Read(0, bytes);
            BinaryPrimitives.WriteUInt32LittleEndian(bytes, CheckpointForm.NewestVersion + 1);
            uint sum = ~Crc32C.Append(Crc32C.Append(~0u, bytes.AsSpan(0, 4)), bytes.AsSpan(8));
            BinaryPrimitives.WriteUInt32LittleEndian(bytes.AsSpan(4), sum);
            file.Write(0, bytes);
        }

        string message = Assert.Throws<DataDirectoryException>(() => Open(disk)).Message;

        Assert.StartsWith($"{path} has format version 5; this release reads versions up to 4.", message,
            StringComparison.Ordinal);
    }

    [Fact]
    public void A_checkpoint_cut_short_at_any_length_is_refused()
    {
        InMemoryFileSystem disk = WrittenDisk();
        string path = NewestCheckpoint(disk);
        for (int length = 0; length < LengthOf(disk, path); length++)
        {
            InMemoryFileSystem damaged = disk.CrashClone();
            using (IFile file = damaged.Open(path, FileOpenMode.Existing))
            {
                file.SetLength(length);
            }

            Assert.Throws<StorageCorruptedException>(() => Open(damaged));
        }
    }

    [Fact]
    public void Every_flipped_byte_of_the_value_log_is_refused_with_file_and_offset_or_changes_nothing()
    {
        InMemoryFileSystem disk = WrittenDisk();
        int refused = 0;
        int harmless = 0;
        foreach (string name in disk.List(Values).Where(name => name.StartsWith("log.", StringComparison.Ordinal)))
        {
            string path = $"{Values}/{name}";
            for (int offset = 0; offset < LengthOf(disk, path); offset += 7)
            {
                InMemoryFileSystem damaged = disk.CrashClone();
                Flip(damaged, path, offset);
                try
                {
                    using IKeyValueEngine engine = Open(damaged);
                    Assert.Equal(Content(disk), Content(damaged));
                    harmless++;
                }
                catch (StorageCorruptedException error)
                {
                    Assert.StartsWith(Values, error.File, StringComparison.Ordinal);
                    refused++;
                }
            }
        }

        // Harmless are only bytes before the first record and past the last.
        Assert.True(refused > harmless, $"{refused} refused, {harmless} harmless");
        Assert.True(refused > 500, $"{refused} refused");
    }

    [Fact]
    public void A_value_that_rots_while_the_engine_runs_is_refused_when_it_is_read()
    {
        InMemoryFileSystem disk = new();
        using EngineRig rig = NewRig(disk, cacheBytes: 0);
        rig.Apply(EngineRig.Put("a", new string('x', 600)));
        rig.Engine.Publish();
        rig.Checkpoint();
        using IKeyValueSnapshot snapshot = rig.Engine.CaptureSnapshot();
        Assert.True(snapshot.TryGet("a"u8, out _));
        Flip(disk, $"{Values}/log.0", 300);
        StorageCorruptedException error = Assert.Throws<StorageCorruptedException>(() => snapshot.TryGet("a"u8, out _));
        Assert.Equal($"{Values}/log.0", error.File);
    }

    [Fact]
    public void A_value_log_without_a_checkpoint_is_refused()
    {
        InMemoryFileSystem disk = WrittenDisk();
        foreach (string name in disk.List(EngineRig.Directory).Where(name =>
            name.StartsWith("checkpoint-", StringComparison.Ordinal)))
        {
            disk.Delete($"{EngineRig.Directory}/{name}");
        }

        Assert.Throws<StorageCorruptedException>(() => Open(disk));
    }

    [Fact]
    public void A_checkpoint_without_its_value_log_is_refused()
    {
        InMemoryFileSystem disk = WrittenDisk();
        foreach (string name in disk.List(Values))
        {
            disk.Delete($"{Values}/{name}");
        }

        Assert.Throws<StorageCorruptedException>(() => Open(disk));
    }

    [Fact]
    public void An_older_checkpoint_may_be_damaged()
    {
        InMemoryFileSystem disk = WrittenDisk();
        string[] checkpoints = [.. disk.List(EngineRig.Directory).Where(name =>
            name.StartsWith("checkpoint-", StringComparison.Ordinal))];
        Assert.True(checkpoints.Length >= 2);
        Flip(disk, $"{EngineRig.Directory}/{checkpoints[^2]}", 20);
        using IKeyValueEngine engine = Open(disk);
    }

    private static InMemoryFileSystem WrittenDisk()
    {
        InMemoryFileSystem disk = new();
        EngineRig rig = NewRig(disk, 2000);
        for (int round = 0; round < 3; round++)
        {
            rig.ApplyRandom(25);
            rig.Engine.Publish();
            rig.Checkpoint();
        }

        return disk.CrashClone();
    }

    private static EngineRig NewRig(InMemoryFileSystem disk, long cacheBytes) =>
        new(CopyOnWriteEngineTests.SmallSegments(), KeyValueEngineSuite.Options(30, cacheBytes, 0.3), disk, 41);

    private static IKeyValueEngine Open(InMemoryFileSystem disk) => CopyOnWriteEngineTests.SmallSegments().Open(
        disk, new Replication.Storage.Records.SegmentRecordLogFactory(), EngineRig.Directory,
            KeyValueEngineSuite.Options(30, 2000, 0.3));

    private static List<(string, ModelValue)> Content(InMemoryFileSystem disk)
    {
        using IKeyValueEngine engine = Open(disk.CrashClone());
        using IKeyValueSnapshot snapshot = engine.CaptureSnapshot();
        return [.. snapshot.Scan(default, default).Select(ModelState.Of)];
    }

    private static string NewestCheckpoint(InMemoryFileSystem disk) =>
        EngineRig.Directory + "/"
        + disk.List(EngineRig.Directory).Last(name => name.StartsWith('c') && !name.EndsWith('p'));

    private static long LengthOf(InMemoryFileSystem disk, string path)
    {
        using IFile file = disk.Open(path, FileOpenMode.Existing);
        return file.Length;
    }

    private static void Flip(InMemoryFileSystem disk, string path, long offset)
    {
        using IFile file = disk.Open(path, FileOpenMode.Existing);
        byte[] one = new byte[1];
        file.Read(offset, one);
        one[0] ^= 0x10;
        file.Write(offset, one);
        file.Sync();
    }
}
