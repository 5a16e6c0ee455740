using System.Collections.Concurrent;
using System.Globalization;
using System.Text;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Files;
using Replication.Storage.Records;
using Replication.Testing.Conformance.Engine;

namespace Replication.Tests.Storage.Engine;

/// <summary>Readers on threads of their own against an applier and a checkpoint worker: production's threads, bounded
/// by entries, not by time.</summary>
public sealed class EngineConcurrencyTests
{
    private const int Entries = 12_000;
    private const int Keys = 64;

    // Entry i sets key i % 64 to i, and each 5th entry deletes the key instead: so the state at any index is known
    // without a model.
    private static bool TryExpect(int key, long index, out long value)
    {
        value = index - ((index - key) % Keys + Keys) % Keys;
        return value > 0 && value % 5 != 0;
    }

    [Theory]
    [InlineData(0)]
    [InlineData(20)]
    public void Every_snapshot_read_beside_applies_checkpoints_eviction_and_compaction_equals_the_state_at_its_index(
        int window)
    {
        InMemoryFileSystem disk = new();
        using IKeyValueEngine engine = CopyOnWriteEngineTests.SmallSegments().Open(
            disk, new SegmentRecordLogFactory(), EngineRig.Directory, KeyValueEngineSuite.Options(window, 500, 0.3));
        ConcurrentQueue<Exception> failures = [];
        long published = 0;
        long[] rounds = new long[3];
        int checks = 0;
        bool stop = false;
        Thread[] readers = [.. Enumerable.Range(0, rounds.Length).Select(number => new Thread(() => Guard(() =>
        {
            Random random = new(number);
            while (!Volatile.Read(ref stop))
            {
                Interlocked.Add(ref checks, CheckOne(engine, random, Volatile.Read(ref published)));
                Interlocked.Increment(ref rounds[number]);
            }
        })))];
        foreach (Thread reader in readers)
        {
            reader.Start();
        }

        Guard(() => Apply(engine, index => Volatile.Write(ref published, index), WaitForReaders));
        Volatile.Write(ref stop, true);
        foreach (Thread reader in readers)
        {
            Assert.True(reader.Join(TimeSpan.FromSeconds(60)));
        }

        Assert.Empty(failures);
        Assert.True(checks > 100, $"{checks} snapshots checked");
        Assert.True(((CopyOnWriteEngine)engine).ValueLogBegin > 1 << 14, "the log was compacted and truncated");

        // A reader that gets no processor time holds on to what it had captured, and with it to the log.
        void WaitForReaders()
        {
            long[] before = [.. rounds];
            Assert.True(SpinWait.SpinUntil(
                () => Volatile.Read(ref stop) || rounds.Zip(before).All(pair => pair.First > pair.Second),
                TimeSpan.FromSeconds(60)));
        }

        void Guard(Action action)
        {
            try
            {
                action();
            }
            catch (Exception failure)
            {
                failures.Enqueue(failure);
                Volatile.Write(ref stop, true);
            }
        }
    }

    [Fact]
    public void A_scan_whose_snapshot_is_disposed_meanwhile_fails_and_never_ends_early()
    {
        using IKeyValueEngine engine = new CopyOnWriteEngineFactory().Open(
            new InMemoryFileSystem(), new SegmentRecordLogFactory(), EngineRig.Directory, new KeyValueEngineOptions());
        KeyValueMutation[] near = [.. Enumerable.Range(0, Keys).Select(
            key => new KeyValueMutation(KeyOf(key), new byte[20], IsDelete: false))];
        KeyValueMutation[] far = [.. near.Select(put => put with { Key = (byte[])[.. "z"u8, .. put.Key.Span] })];
        long index = 0;
        Write([.. near, .. far]);
        IKeyValueSnapshot?[] open = new IKeyValueSnapshot?[4];
        bool stop = false;
        int early = 0;
        int failed = 0;
        Thread[] readers = [.. Enumerable.Range(0, open.Length).Select(number => new Thread(() => Read(number)))];
        Array.ForEach(readers, reader => reader.Start());
        for (int round = 0; round < 20_000 && Volatile.Read(ref early) == 0; round++)
        {
            open[round % open.Length]?.Dispose();

            // The far keys get what was the near ones'.
            Write(near);
            Write(far);
        }

        Volatile.Write(ref stop, true);
        Assert.All(readers, reader => Assert.True(reader.Join(TimeSpan.FromSeconds(60))));
        Assert.Equal(0, early);
        Assert.True(failed > 10, $"{failed} scans lost their snapshot");

        void Write(KeyValueMutation[] mutations)
        {
            engine.Apply(ContextOf(++index), mutations);
            engine.Publish();
        }

        void Read(int number)
        {
            while (!Volatile.Read(ref stop))
            {
                using IKeyValueSnapshot snapshot = engine.CaptureSnapshot();
                Volatile.Write(ref open[number], snapshot);
                try
                {
                    while (!Volatile.Read(ref stop))
                    {
                        if (snapshot.Scan(default, "z"u8.ToArray()).Count() != Keys)
                        {
                            Interlocked.Increment(ref early);
                            return;
                        }
                    }
                }
                catch (ObjectDisposedException)
                {
                    Interlocked.Increment(ref failed);
                }
            }
        }
    }

    private static void Apply(IKeyValueEngine engine, Action<long> published, Action waitForReaders)
    {
        IBackgroundWork? work = null;
        Task? running = null;
        for (long index = 1; index <= Entries; index++)
        {
            byte[] value = Encoding.ASCII.GetBytes($"{index} {new string('v', (int)(index % 90))}");
            engine.Apply(ContextOf(index), [new KeyValueMutation(KeyOf((int)(index % Keys)), value, index % 5 == 0)]);
            if (index % 7 == 0)
            {
                engine.Publish();
                published(index);
            }

            if (running is { IsCompleted: true })
            {
                running.GetAwaiter().GetResult();
                work!.Completed();
                running = null;
            }

            if (running is null && index % 50 == 0)
            {
                work = engine.CaptureCheckpoint(ContextOf(index).Id, default);
                running = Task.Run(work.Run);
            }

            if (index % 400 == 0)
            {
                running?.Wait(TimeSpan.FromSeconds(60));
                waitForReaders();
            }
        }

        running?.Wait(TimeSpan.FromSeconds(60));
    }

    private static int CheckOne(IKeyValueEngine engine, Random random, long publishedBefore)
    {
        using IKeyValueSnapshot? snapshot = random.Next(2) == 0
            ? engine.CaptureSnapshot()
            : engine.CaptureSnapshotAt(ContextOf(Math.Max(0, publishedBefore - random.Next(25))).Timestamp);
        if (snapshot is null)
        {
            return 0;
        }

        for (int round = 0; round < 3; round++)
        {
            int key = random.Next(Keys);
            bool expected = TryExpect(key, snapshot.Id.Index.Value, out long value);
            Assert.Equal(expected, snapshot.TryGet(KeyOf(key), out KeyValueRecord record));
            if (expected)
            {
                AssertIs(value, record);
            }
        }

        int found = 0;
        foreach (KeyValueRecord record in snapshot.Scan(default, default))
        {
            int key = int.Parse(Encoding.ASCII.GetString(record.Key.Span[1..]), CultureInfo.InvariantCulture);
            Assert.True(TryExpect(key, snapshot.Id.Index.Value, out long value));
            AssertIs(value, record);
            found++;
        }

        Assert.Equal(Enumerable.Range(0, Keys).Count(key => TryExpect(key, snapshot.Id.Index.Value, out _)), found);
        return 1;
    }

    private static void AssertIs(long index, KeyValueRecord record)
    {
        Assert.Equal(index, record.Version.Value);
        Assert.Equal($"{index} {new string('v', (int)(index % 90))}", Encoding.ASCII.GetString(record.Value.Span));
    }

    private static byte[] KeyOf(int key) => Encoding.ASCII.GetBytes($"k{key:D2}");

    private static ApplyContext ContextOf(long index) =>
        new(new LogId(new Term(index == 0 ? 0 : 1), new LogIndex(index)), HybridTimestamp.FromUnixMilliseconds(index));
}
