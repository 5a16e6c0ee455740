using Replication.Hosting;
using Replication.StateMachines;
using Replication.Testing.Simulation;
using static Replication.Testing.Conformance.SnapshotStoreSuite;

namespace Replication.Testing.Conformance.Snapshots;

/// <summary>What a snapshot store promises when a state goes from one node to another.</summary>
/// <param name="open">Opens a store on a disk.</param>
internal sealed class TravelCases(Func<IStateMachine, IFileSystem, ICheckpointedStateMachine> open)
{
    private const int AttachmentBytes = 8;
    private const string Directory = "received";
    private const string Path = Directory + "/state";

    public void Exports()
    {
        InMemoryFileSystem disk = new();
        disk.CreateDirectory(Directory);
        using ICheckpointedStateMachine store = open(new CommandLog(), disk);
        Apply(store, 1);
        Checkpoint(store, 1);
        Apply(store, 2);
        IBackgroundWork work = store.CaptureExport(Id(2), Attachment(2, AttachmentBytes), Path, reserveBytes: 0);
        Apply(store, 3);
        Expect.Throws<InvalidOperationException>(work.Completed);
        work.Run();
        Apply(store, 4);
        work.Completed();
        Expect.Throws<InvalidOperationException>(work.Completed);
        Expect.Equal(Id(1), store.CheckpointId);
        Checkpoint(store, 4);

        CommandLog machine = new();
        using ICheckpointedStateMachine other = open(machine, Received(disk));
        Install(other);
        ExpectAt(other, machine, 2, AttachmentBytes);
    }

    public void LeavesTheReserve()
    {
        InMemoryFileSystem disk = new();
        disk.CreateDirectory(Directory);
        using ICheckpointedStateMachine store = open(new CommandLog(), disk);
        Apply(store, 1);
        foreach ((long reserveBytes, string[] written) in new (long, string[])[] { (1L << 60, []), (1, ["state"]) })
        {
            IBackgroundWork work = store.CaptureExport(Id(1), Attachment(1, AttachmentBytes), Path, reserveBytes);
            work.Run();
            work.Completed();
            Expect.Sequence(written, disk.List(Directory));
        }
    }

    public void ReplacesAll()
    {
        int[] sizes = [4, 70_000, 150_000, 64 << 10];
        foreach (int had in (int[])[0, 1, 3])
        {
            InMemoryFileSystem disk = Received(Sent(sizes));
            using ICheckpointedStateMachine store = open(new CommandLog(), disk);
            for (int i = 1; i <= had; i++)
            {
                Apply(store, i);
                Checkpoint(store, i);
            }

            Install(store);
            CommandLog machine = new();
            using (ICheckpointedStateMachine restarted = open(machine, disk.CrashClone()))
            {
                ExpectAt(restarted, machine, sizes.Length, AttachmentBytes);
                Expect.Sequence(sizes, machine.Commands.Select(command => command.Length));
            }

            Expect.Equal(Id(sizes.Length), store.CheckpointId);
            Expect.Bytes(Attachment(sizes.Length, AttachmentBytes), store.CheckpointAttachment.Span);
            Apply(store, sizes.Length + 1);
            Checkpoint(store, sizes.Length + 1);
            CommandLog later = new();
            using ICheckpointedStateMachine last = open(later, disk.CrashClone());
            ExpectAt(last, later, sizes.Length + 1, AttachmentBytes);
        }
    }

    public void WholeOrNot()
    {
        InMemoryFileSystem sent = Sent([10, 70_000, 10]);
        bool isHit = true;
        for (int step = 0; isHit; step++)
        {
            InMemoryFileSystem disk = Received(sent);
            FaultyFileSystem files = new(disk);
            using ICheckpointedStateMachine store = open(new CommandLog(), files);
            Apply(store, 1);
            Checkpoint(store, 1);
            FileFault fault = files.FailOn(
                call => call.Operation != FileOperation.Read, step, DiskError.InputOutput);
            try
            {
                Install(store);
            }
            catch (StorageFailedException)
            {
                // As if the process had ended there.
            }

            isHit = fault.Hit is not null;
            foreach (InMemoryFileSystem end in (InMemoryFileSystem[])[disk.CrashClone(), disk])
            {
                RestartAndRepeat(end, isDone: !isHit);
            }
        }
    }

    public void Refused()
    {
        InMemoryFileSystem sent = Sent([10, 70_000, 10]);
        long length = LengthOf(sent);
        foreach (long at in (long[])[0, 9, 25, 30, length / 2, length - 30, length - 1])
        {
            ExpectRefused<StorageCorruptedException>(sent, file => Flip(file, at));
            ExpectRefused<StorageCorruptedException>(sent, file => file.SetLength(at));
        }

        ExpectRefused<FormatException>(sent, _ => { }, (id, attachment) =>
        {
            Expect.Equal(Id(3), id);
            Expect.Bytes(Attachment(3, AttachmentBytes), attachment.Span);
            throw new FormatException("Nobody can read this.");
        });
    }

    public void NeverGoesBack()
    {
        InMemoryFileSystem sent = Sent([10, 10, 10]);
        for (int had = 3; had <= 4; had++)
        {
            InMemoryFileSystem disk = Received(sent);
            using ICheckpointedStateMachine store = open(new CommandLog(), disk);
            for (int i = 1; i <= had; i++)
            {
                Apply(store, i);
                if (i == 2)
                {
                    Checkpoint(store, i);
                }
            }

            Expect.Throws<ArgumentException>(store.CaptureInstall(Path).Run);
            CommandLog machine = new();
            using ICheckpointedStateMachine restarted = open(machine, disk.CrashClone());
            ExpectAt(restarted, machine, 2, AttachmentBytes);
        }
    }

    private static void Install(ICheckpointedStateMachine store)
    {
        LogId seen = default;
        IBackgroundWork work = store.CaptureInstall(Path, (id, _) => seen = id);
        Expect.Throws<InvalidOperationException>(work.Completed);
        work.Run();
        Expect.That(seen != default, "the check was asked");
        work.Completed();
        Expect.Equal(seen, store.CheckpointId);
    }

    private static void Flip(IFile file, long at)
    {
        byte[] one = new byte[1];
        file.Read(at, one);
        one[0] ^= 0x10;
        file.Write(at, one);
    }

    private static long LengthOf(InMemoryFileSystem disk)
    {
        using IFile file = disk.Open(Path, FileOpenMode.Existing);
        return file.Length;
    }

    /// <summary>Gets a disk that holds only the file that another node sent.</summary>
    private static InMemoryFileSystem Received(InMemoryFileSystem sent)
    {
        byte[] bytes = new byte[LengthOf(sent)];
        using (IFile file = sent.Open(Path, FileOpenMode.Existing))
        {
            file.Read(0, bytes);
        }

        InMemoryFileSystem disk = new();
        disk.CreateDirectory(Directory);
        disk.SyncDirectory(string.Empty);
        using (IFile file = disk.Open(Path, FileOpenMode.New))
        {
            file.Write(0, bytes);
            file.Sync();
        }

        disk.SyncDirectory(Directory);
        return disk;
    }

    /// <summary>Exports the state after commands of some sizes.</summary>
    private InMemoryFileSystem Sent(int[] sizes)
    {
        InMemoryFileSystem disk = new();
        disk.CreateDirectory(Directory);
        using ICheckpointedStateMachine store = open(new CommandLog(), disk);
        for (int i = 0; i < sizes.Length; i++)
        {
            Apply(store, i + 1, sizes[i]);
        }

        IBackgroundWork work = store.CaptureExport(
            Id(sizes.Length), Attachment(sizes.Length, AttachmentBytes), Path, reserveBytes: 0);
        work.Run();
        work.Completed();
        return disk;
    }

    // The file is still there: the next start does the same again, unless the state is in place already.
    private void RestartAndRepeat(InMemoryFileSystem disk, bool isDone)
    {
        CommandLog machine = new();
        using (ICheckpointedStateMachine restarted = open(machine, disk))
        {
            long found = restarted.CheckpointId.Index.Value;
            Expect.That(found == 3 || (!isDone && found == 1), $"{found} is the old state or the new");
            ExpectAt(restarted, machine, found, AttachmentBytes);
            if (found == 1)
            {
                Install(restarted);
                ExpectAt(restarted, machine, 3, AttachmentBytes);
            }
        }

        CommandLog last = new();
        using ICheckpointedStateMachine again = open(last, disk.CrashClone());
        ExpectAt(again, last, 3, AttachmentBytes);
    }

    private void ExpectRefused<T>(
        InMemoryFileSystem sent, Action<IFile> damage, Action<LogId, ReadOnlyMemory<byte>>? check = null)
        where T : Exception
    {
        InMemoryFileSystem disk = Received(sent);
        using (IFile file = disk.Open(Path, FileOpenMode.Existing))
        {
            damage(file);
            file.Sync();
        }

        using ICheckpointedStateMachine store = open(new CommandLog(), disk);
        Apply(store, 1);
        Checkpoint(store, 1);
        IBackgroundWork work = store.CaptureInstall(Path, check);
        Expect.Throws<T>(work.Run);
        Expect.Throws<InvalidOperationException>(work.Completed);
        foreach (InMemoryFileSystem end in (InMemoryFileSystem[])[disk.CrashClone(), disk])
        {
            CommandLog machine = new();
            using ICheckpointedStateMachine restarted = open(machine, end);
            ExpectAt(restarted, machine, 1, AttachmentBytes);
        }
    }
}
