using System.Buffers.Binary;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Testing.Simulation;
using static Replication.Tests.StateMachines.TestReplica;

namespace Replication.Tests.StateMachines;

/// <summary>Stores and logs whose state is replaced by that of another replica, client sessions included.</summary>
public sealed class StateInstallationTests
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    [Fact]
    public void Without_power_or_process_at_any_call_to_the_disk_a_replica_has_the_old_state_or_the_new_one()
    {
        int olds = 0;
        int news = 0;
        bool isHit = true;
        for (int step = 0; isHit; step++)
        {
            using TestReplica sender = Sender();
            var disk = new InMemoryFileSystem();
            var files = new FaultyFileSystem(disk);
            using var replica = new TestReplica(files: files);
            replica.Apply(1, Command(Put("old", "1")));
            replica.Checkpoint();
            string before = replica.StateHash();
            sender.SendTo(replica);
            FileFault fault = files.FailOn(
                call => call.Operation != FileOperation.Read, step, step % 2 == 0 ? DiskError.InputOutput
                    : DiskError.NoSpace);
            Exception? error = Record.Exception(replica.Install);
            isHit = fault.Hit is not null;
            Assert.Equal(isHit, error is StorageFailedException);

            foreach (InMemoryFileSystem end in (InMemoryFileSystem[])[disk.CrashClone(), disk])
            {
                using var restarted = new TestReplica(files: end);
                bool isOld = restarted.StateHash() == before;
                Assert.Equal(isOld ? 1 : sender.AppliedId.Index.Value, restarted.AppliedId.Index.Value);
                (olds, news) = isOld ? (olds + 1, news) : (olds, news + 1);
                if (isOld)
                {
                    Assert.True(isHit, "What was installed is durable.");
                    restarted.Install();
                }

                Assert.Equal(sender.StateHash(), restarted.StateHash());
            }
        }

        Assert.True(olds > 8 && news > 2, $"{olds} old, {news} new");
    }

    [Fact]
    public void An_export_that_fails_at_any_call_to_the_disk_says_so_and_the_file_is_never_taken_for_whole()
    {
        int failures = 0;
        bool isHit = true;
        for (int step = 0; isHit; step++)
        {
            var disk = new InMemoryFileSystem();
            var files = new FaultyFileSystem(disk);
            using var replica = new TestReplica(files: files);
            replica.Apply(1, Command(Put("k", new string('v', 100_000))));
            IBackgroundWork work = replica.Machine.CaptureExport(replica.AppliedId, default, "sent", 0);
            FileFault fault = files.FailOn(_ => true, step, DiskError.NoSpace);
            Exception? error = Record.Exception(work.Run);
            isHit = fault.Hit is not null;
            Assert.Equal(isHit, error is StorageFailedException);
            disk.SyncDirectory(string.Empty);
            InMemoryFileSystem after = disk.CrashClone();
            if (!isHit)
            {
                SnapshotFile.Read(after, "sent", (id, _, _) => Assert.Equal(replica.AppliedId, id));
                break;
            }

            failures++;
            Assert.ThrowsAny<ReplicationException>(() => SnapshotFile.Read(after, "sent", (_, _, _) => { }));
        }

        Assert.True(failures >= 5, $"{failures} failures");
    }

    [Fact]
    public void An_empty_state_replaces_a_full_one()
    {
        using var sender = new TestReplica();
        using var replica = new TestReplica();
        sender.Apply(1, Command(Put("old", "1")));
        replica.Apply(1, Command(Put("old", "1")));
        sender.Apply(2, Command(Get(KeyValueOperationKind.Delete, "old")));
        sender.OpenSession(2, Timeout);
        sender.SendTo(replica);
        replica.Install();
        Assert.Null(replica.Get("old"));
        replica.Restart();
        Assert.Null(replica.Get("old"));
        Assert.Equal(1, replica.Machine.Sessions.Count);
        replica.Apply(3, Command(Put("new", "1")));
        Assert.Equal("1", replica.Get("new"));
    }

    [Fact]
    public void The_state_of_a_log_is_none_of_a_store_and_that_of_a_users_machine_is_neither()
    {
        using var log = new TestReplica(isLog: true);
        log.OpenSession(1, Timeout);
        log.OpenSession(2, Timeout);
        using TestReplica sender = Sender();
        AssertRefused<StorageCorruptedException>(new TestReplica(), log.SendTo, "it is the state of a Log");
        AssertRefused<StorageCorruptedException>(new TestReplica(isLog: true), sender.SendTo, "the state of a Store");
        AssertRefused<StorageCorruptedException>(
            new TestReplica(), to => to.Receive(FileOf([1, .. new byte[90]])),
            "does not start with a store or log header");
    }

    [Fact]
    public void What_only_a_newer_release_can_read_is_refused_before_anything_is_changed()
    {
        byte[] state = StateOf(0);
        state[8] = 8;
        AssertRefused<NewerFormatException>(new TestReplica(), to => to.Receive(FileOf(state)), "format 8");
        AssertRefused<NewerFormatException>(
            new TestReplica(), to => to.Receive(FileOf(StateOf(0), [2, 0xc4, 0, 0x90])), "attachment format 2");
    }

    [Fact]
    public void A_state_whose_keys_can_not_be_is_refused()
    {
        byte[] one = StateOf(1);
        (byte[] State, string Why)[] states =
        [
            (StateOf(1, 1), "its keys are not in order"),
            (StateOf(2, 1), "its keys are not in order"),
            (one[..^1], "it is truncated"),
            ([.. one, 0], "it has trailing bytes"),
            (With(one, 24, -1), "is invalid in the state of entry"),
            (With(one, 24, int.MaxValue), "is invalid in the state of entry"),
            (With(one, 28, -1), "is invalid in the state of entry"),
            (With(one, 32, 100), "is invalid in the state of entry"),
            (With(one, 40, 100), "is invalid in the state of entry"),
        ];
        foreach ((byte[] state, string why) in states)
        {
            AssertRefused<StorageCorruptedException>(new TestReplica(), to => to.Receive(FileOf(state)), why);
        }

        using var replica = new TestReplica();
        replica.Receive(FileOf(StateOf(1, 2, 200)));
        replica.Install();
        Assert.Equal(string.Empty, replica.Get("\u0001"));
    }

    [Fact]
    public async Task Readers_of_a_store_see_the_old_state_until_the_new_one_is_in_place()
    {
        using TestReplica sender = Sender();
        using var replica = new TestReplica();
        replica.Apply(1, Command(Put("a", "old"), Put("b", "old")));
        var store = new KeyValueStore(
            new FakeGroupClient(replica), replica.Engine, new KeyValueLimits(), new NodeId(1), Timeout);
        sender.SendTo(replica);
        using IKeyValueSnapshot before = replica.Engine.CaptureSnapshot();
        using IEnumerator<KeyValueRecord> scan = before.Scan(default, default).GetEnumerator();
        Assert.True(scan.MoveNext());
        IBackgroundWork work = replica.Machine.CaptureInstall(ReceivedPath);
        work.Run();
        Assert.Equal("old", Text((await store.GetAsync(Bytes("a"))).Value));
        Assert.Throws<InvalidOperationException>(() => replica.Apply(2, Command(Put("a", "lost"))));
        work.Completed();

        KeyValueReadResult read = await store.GetAsync(Bytes("a"));
        Assert.Equal(("new", 3L), (Text(read.Value), read.Version.Value));
        Assert.False((await store.GetAsync(Bytes("b"))).Found);
        Assert.True(scan.MoveNext());
        Assert.Equal("old", Text(scan.Current.Value));
        Assert.False(scan.MoveNext());
    }

    /// <summary>A replica with a session, values that were overwritten and deleted, and a few more keys.</summary>
    private static TestReplica Sender()
    {
        var sender = new TestReplica();
        long session = sender.OpenSession(1, Timeout);
        sender.Apply(2, Command(new RequestId(session, 1, 1), Append("a", "first"), Put("b", "gone")));
        sender.Apply(3, Command(Put("a", "new"), Get(KeyValueOperationKind.Delete, "b")));
        sender.Apply(4, Command(Put("large", new string('x', 80_000))));
        return sender;
    }

    private static byte[] With(byte[] state, int at, int number)
    {
        byte[] changed = [.. state];
        BinaryPrimitives.WriteInt32LittleEndian(changed.AsSpan(at), number);
        return changed;
    }

    /// <summary>Gets a state at log time 50 with keys of one byte and empty values, all written by entry 5.</summary>
    private static byte[] StateOf(params byte[] keys)
    {
        using var state = new MemoryStream();
        using var writer = new BinaryWriter(state);
        writer.Write("KeyValue"u8);
        writer.Write(1);
        writer.Write(1);
        writer.Write(50L);
        foreach (byte key in keys)
        {
            writer.Write(1);
            writer.Write(0);
            writer.Write(5L);
            writer.Write(50L);
            writer.Write(key);
        }

        writer.Write(new byte[24]);
        return state.ToArray();
    }

    private static byte[] FileOf(byte[] state, byte[]? attachment = null)
    {
        InMemoryFileSystem disk = new();
        SnapshotFile.Write(
            disk, "file", new LogId(new Term(1), new LogIndex(9)), attachment ?? [1, 0xc4, 0, 0x90],
            stream => stream.Write(state));
        using IFile file = disk.Open("file", FileOpenMode.Existing);
        byte[] bytes = new byte[file.Length];
        file.Read(0, bytes);
        return bytes;
    }

    private static void AssertRefused<T>(TestReplica replica, Action<TestReplica> send, string why)
        where T : Exception
    {
        using (replica)
        {
            replica.OpenSession(1, Timeout);
            replica.Checkpoint();
            string before = replica.StateHash();
            send(replica);
            Assert.Contains(why, Assert.Throws<T>(replica.Install).Message, StringComparison.Ordinal);
            replica.Restart();
            Assert.Equal(before, replica.StateHash());
        }
    }
}
