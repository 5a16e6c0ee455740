using System.Runtime.CompilerServices;
using Replication.Groups.Snapshots;
using Replication.Hosting;
using Replication.Patterns.Transfer;
using Replication.Storage.Encrypting;
using Replication.Storage.Files;
using Replication.Storage.Records;
using Replication.Testing.Simulation;
using Replication.Transport;

namespace Replication.Tests.Encrypting;

public sealed class EncryptedFileTests
{
    private const string Folder = "groups/0000000000000001";
    private const string First = Folder + "/a";
    private const string Second = Folder + "/b";
    private const string Foreign = "groups/0000000000000002/a";
    private const int Page0 = EncryptedFile.HeaderBytes;
    private const int Page1 = Page0 + EncryptedFile.StoredPageBytes;
    private const int Page2 = Page1 + EncryptedFile.StoredPageBytes;

    private readonly SimulatedDisk _disk = new(1);
    private readonly TestKeys _keys = new();

    [Fact]
    public void Writes_in_any_order_and_size_read_back_like_a_plain_file()
    {
        EncryptedFileSystem files = _keys.Open(_disk);
        files.CreateDirectory(Folder);
        for (int seed = 0; seed < 20; seed++)
        {
            Random random = new(seed);
            using MemoryStream model = new();
            files.Delete(First);
            for (int step = 0; step < 15; step++)
            {
                using IFile file = files.Open(First, FileOpenMode.ExistingOrNew);
                (byte[] bytes, int offset) = (new byte[Math.Max(1, Size())], Size());
                random.NextBytes(bytes);
                file.Write(model.Position = offset, bytes);
                model.Write(bytes);

                byte[] read = new byte[Size()];
                byte[] expected = new byte[read.Length];
                model.Position = offset = Size();
                Assert.Equal((model.Length, model.Read(expected)), (file.Length, file.Read(offset, read)));
                Assert.True(expected.AsSpan().SequenceEqual(read), $"seed {seed}, step {step}");
            }

            int Size() => random.Next(2) == 0 ? random.Next(1 << random.Next(21))
                : Math.Max(0, (random.Next(4) * EncryptedFile.PageBytes) + random.Next(-1, 2));
        }
    }

    [Fact]
    public void Altered_swapped_foreign_and_plain_pages_are_damage()
    {
        EncryptedFileSystem files = _keys.Open(_disk);
        byte[] plain = Marker.Value(9000);
        Array.ForEach([First, Second, Foreign], path => Write(files, path, plain));
        (byte[] good, byte[] other) = (Marker.TryRead(_disk, First), Marker.TryRead(_disk, Second));
        byte[][] forged =
        [
            [.. good[..Page0], .. good[Page1..Page2], .. good[Page0..Page1], .. good[Page2..]],
            [.. good[..Page1], .. other[Page1..Page2], .. good[Page2..]],
            [.. good[..Page1], .. new byte[Page2 - Page1], .. good[Page2..]],
            good[..^1], Marker.TryRead(_disk, Foreign), plain,
            .. Enumerable.Range(0, 50).Concat(Enumerable.Range(Page1 - 20, 40)).Append(good.Length - 1)
                .Select(at => (byte[])[.. good[..at], (byte)(good[at] ^ 1), .. good[(at + 1)..]]),
        ];

        Assert.Equal(plain, Marker.TryRead(files, First));
        foreach (byte[] bytes in forged)
        {
            Write(_disk, First, bytes);
            Assert.Equal(First, Assert.Throws<StorageCorruptedException>(() => Marker.TryRead(files, First)).File);
        }
    }

    [Theory]
    [InlineData("altered")]
    [InlineData("swapped")]
    [InlineData("plain")]
    public void A_forged_last_record_with_a_valid_checksum_is_refused_and_not_truncated(string forgery)
    {
        RecordLogOptions options = new() { Directory = "wal" };
        using IRecordLog log = Open(_disk);
        long[] addresses = [log.Append(Marker.Value(100, 1), default), log.Append(Marker.Value(100, 2), default)];
        log.Flush();
        SimulatedDisk image = _disk.DurableImage();
        byte[] segment = Marker.TryRead(image, "wal/log.0");
        Assert.True(RecordFrame.TryReadHeader(segment.AsSpan((int)addresses[1]), out RecordFrame frame));
        int from = (int)addresses[forgery == "swapped" ? 0 : 1] + RecordFrame.HeaderBytes;
        byte[] data = forgery == "plain" ? Marker.Value(frame.DataBytes) : segment[from..(from + frame.DataBytes)];
        data[50] ^= (byte)(forgery == "altered" ? 1 : 0);
        frame.WriteTo(segment.AsSpan((int)addresses[1]), addresses[1], data, default);
        Write(image, "wal/log.0", segment);

        Assert.Equal(addresses[1], Assert.Throws<StorageCorruptedException>(() => Open(image)).Offset);
        Assert.Equal(segment, Marker.TryRead(image, "wal/log.0"));

        IRecordLog Open(IFileSystem disk) =>
            EncryptedRecordLog.Open(new SegmentRecordLogFactory(), _keys.Open(disk), options, new NoVisitor(), out _);
    }

    [Fact]
    public void A_directory_cannot_be_made_to_accept_plain_files_again()
    {
        _keys.Open(_disk);
        byte[] content = AtomicFile.Read(_disk, KeyRing.FileName, 1);
        content[^33] = 1;
        AtomicFile.Write(_disk, KeyRing.FileName, 1, content);

        Assert.Throws<EncryptionKeyException>(() => _keys.Open(_disk));
    }

    [Theory]
    [InlineData("replaced", false)]
    [InlineData("renamed", false)]
    [InlineData("deleted", false)]
    [InlineData("removed", false)]
    [InlineData("replaced", true)]
    [InlineData("renamed", true)]
    [InlineData("deleted", true)]
    [InlineData("removed", true)]
    public void A_file_that_changes_at_any_step_of_the_sweep_keeps_that_change(string change, bool isWindows)
    {
        for (int at = 0; at < 8; at++)
        {
            SimulatedDisk disk = new(1, isWindows);
            (byte[] old, byte[] next) = (Marker.Value(3000, 1), Marker.Value(3000, 2));
            Array.ForEach([First, Second], path => Write(disk, path, old));
            Array.ForEach(["wal", Folder + "/empty"], disk.CreateDirectory);
            EncryptedFileSystem files = _keys.Open(disk);
            using IFile? reader = isWindows ? null : files.Open(Second, FileOpenMode.Existing);
            Action act = change switch
            {
                "replaced" => () => Write(files, Second, next),
                "renamed" => () => files.Rename(Second, First),
                "deleted" => () => files.Delete(Second),
                _ => () => files.DeleteDirectory(Folder),
            };
            foreach ((int step, _) in new PlainTextSweep(files, 0, stepBytes: 900).Run().Take(100).Index())
            {
                (step == at ? act : null)?.Invoke();
            }

            Assert.False(files.Keys.State.HasPlainText);
            Assert.Empty(Marker.Find(disk.DurableImage()));
            Assert.Equal(change == "replaced" ? next : [], Marker.TryRead(files, Second));
            Assert.Equal(change == "removed" ? [] : old, Marker.TryRead(files, First));
        }
    }

    [Fact]
    public async Task A_plain_file_closes_while_a_change_that_waits_for_it_holds_the_lock()
    {
        InMemoryFileSystem disk = new(hasWindowsRules: true);
        Write(disk, First, Marker.Value(100));
        EncryptedFileSystem files = _keys.Open(disk);
        IFile reader = files.Open(First, FileOpenMode.Existing);
        Task closed;

        lock (files.Names)
        {
            closed = Task.Factory.StartNew(reader.Dispose, TaskCreationOptions.LongRunning);
            Assert.True(SpinWait.SpinUntil(
                () => Record.Exception(() => files.DeleteDirectory(Folder)) is null, TimeSpan.FromMinutes(1)));
        }

        await closed;
    }

    [Fact]
    public void The_sweep_waits_for_space_and_moves_open_readers_to_the_copy()
    {
        Write(_disk, First, Marker.Value(9000));
        _disk.CreateDirectory("wal");
        EncryptedFileSystem files = _keys.Open(_disk);
        using IFile reader = files.Open(First, FileOpenMode.Existing);
        PlainTextSweep sweep = new(files, reserveBytes: _disk.GetFreeBytes() - 5000);

        Assert.All(sweep.Run().Take(5), Assert.True);
        Assert.Matches($"Cannot encrypt {First}.*Add space", sweep.Problem);
        _disk.CapacityBytes += 50_000;
        Assert.All(sweep.Run().Take(100), Assert.False);

        Assert.Equal((false, null), (files.Keys.State.HasPlainText, sweep.Problem));
        Assert.Equal(9000, reader.Read(0, new byte[10_000]));
        Assert.True(_disk.FlipBit(First, 100, 0));
        Assert.Throws<StorageCorruptedException>(() => reader.Read(0, new byte[1]));
    }

    [Fact]
    public void A_plain_transfer_starts_again_and_an_encrypted_one_resumes()
    {
        SnapshotFileId id = new(default, 9000, 1);
        Receive(_disk, expectedOffset: 0);
        Receive(_keys.Open(_disk), expectedOffset: 0);
        Receive(_keys.Open(_disk), expectedOffset: 1000);
        Assert.Empty(Marker.Find(_disk));

        void Receive(IFileSystem files, long expectedOffset)
        {
            SnapshotFolder folder = new(files, "snapshots/0000000000000001");
            Assert.Equal(expectedOffset, folder.BeginReceiving(id, 0));
            folder.WriteReceiving(expectedOffset, Marker.Value(1000));
            folder.NoteProgress(id, expectedOffset + 1000);
        }
    }

    [Fact]
    public void The_temporary_file_of_an_import_holds_no_plain_text()
    {
        using Spool spool = new();
        spool.Write(new byte[4 << 20]);
        Spool.Block block = spool.Write(Marker.Value(100));
        byte[] buffer = new byte[200];

        Assert.InRange(RandomAccess.Read(FileOf(spool).SafeFileHandle, buffer, 0), 100, 200);
        Assert.False(Marker.IsIn(buffer));
        Assert.Equal(Marker.Value(100), spool.Read(block, ref buffer).ToArray());
    }

    // The file has no name.
    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_file")]
    private static extern ref FileStream FileOf(Spool spool);

    private static void Write(IFileSystem files, string path, byte[] bytes)
    {
        FilePath.CreateDurableDirectory(files, FilePath.Parent(path));
        AtomicFile.Replace(files, path, bytes);
    }

    private sealed class NoVisitor : IRecordVisitor
    {
        public void Visit(long address, ReadOnlySpan<byte> payload)
        {
        }
    }
}
