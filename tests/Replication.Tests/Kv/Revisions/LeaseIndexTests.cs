using Microsoft.Extensions.Time.Testing;
using Replication.Hosting;
using Replication.Kv.History;
using Replication.Kv.Leases;
using Replication.Kv.Machine;
using Replication.Kv.Transactions;
using Replication.Raft.Primitives;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Tables;
using Replication.Testing.Conformance.Stores;
using Replication.Tests.StateMachines;
using static Replication.Kv.Machine.StoreCommandKind;
using static Replication.TxnOperation;
using static Replication.Testing.Conformance.Stores.StoreSteps;

namespace Replication.Tests.Kv.Revisions;

/// <summary>Stores with more leases than timers.</summary>
public sealed class LeaseIndexTests : IDisposable
{
    private const int Capacity = 8;
    private const long Due = 4_000_000_000_000;

    private InMemoryFileSystem _files = new();
    private KvStateMachine _machine = null!;
    private TestReplica _replica = null!;
    private Instant _now;
    private long _index;

    public LeaseIndexTests()
    {
        Open();
        Apply(Upgrade, 77, 1, 1024, 20_000, 80_000, 40_000, 100_000);
    }

    private LeaseTimers Timers => _machine.Timers;

    private IRevisionEngine Engine => _machine.RevisionEngine!;

    public void Dispose() => _replica.Dispose();

    [Fact]
    public void Leases_on_disk_keep_their_time_and_expire_when_it_is_over()
    {
        for (int lease = 1; lease <= 100; lease++)
        {
            Pass(10);
            Apply(Grant, 5000);
        }

        Assert.Equal(Capacity, Timers.Count);
        Assert.All(Leases(), lease =>
        {
            Assert.Equal(4000 + (10 * lease.Id), Timers.Remaining(lease, 0, _now).TotalMilliseconds);
            Assert.Equal(4001 + (10 * lease.Id), Timers.AtMost(lease), tolerance: 1.0);
        });
        Pass(4000);
        for (long lease = 1; lease <= 100; lease++)
        {
            Pass(9);
            Assert.Empty(ExpireDue());
            Pass(1);
            Assert.Equal([lease], ExpireDue());
        }
    }

    [Fact]
    public void A_restart_loads_few_leases_and_the_others_still_keep_their_used_time()
    {
        PutKeys(100, key => Put(key, "", TimeSpan.FromSeconds(10)));
        Apply(AdvanceLeaseClock, 0, 250, 5000);
        Apply(AdvanceLeaseClock, 250, 4000, 100);
        Restart();

        Assert.Equal(0, Timers.Count);
        Assert.Empty(ExpireDue());
        Assert.Equal((Capacity, 0), (Timers.Count, Engine.UnwrittenBytes));

        // The lease clock stands still from here on, so its old reading must not shorten a new lease.
        Pass(5999);
        Apply(Grant, 7000);
        Assert.Empty(ExpireDue());
        Pass(1);
        Assert.Equal(100, ExpireDue().Count);
        Pass(6998);
        Assert.Empty(ExpireDue());
        Pass(1);
        Assert.Single(ExpireDue());
    }

    [Fact]
    public void A_rebuild_continues_after_a_restart_and_hides_no_deadline_meanwhile()
    {
        PutKeys(99, key => Put(key, "", Hour));
        Apply(PutUntil("last", "", DateTimeOffset.FromUnixTimeMilliseconds(Due)));
        InstallElsewhere();
        for (int page = 1; page <= 25; page++)
        {
            Load(mayWrite: false);
            Assert.True(Timers.MayHaveDeadlineBy(Due));
            Assert.Equal(page * Capacity / 2, Indexed().Length);
            Restart();
        }

        Load();
        Assert.Equal(Leases(), Indexed());
        Assert.Equal((false, true), (Timers.MayHaveDeadlineBy(Due - 1), Timers.MayHaveDeadlineBy(Due)));
    }

    [Fact]
    public void A_page_that_was_planned_before_an_eviction_loses_no_lease()
    {
        PutKeys(20, key => Put(key, "", Hour));
        PutKeys(4, key => Delete(key));
        Action load = Timers.PlanLoad(Engine, mayWrite: true)!;
        PutKeys(6, key => Put("near" + key, "", Hour / 2));
        PutKeys(6, key => Delete("near" + key));
        load();

        Pass(3_600_000);
        Assert.Equal(16, ExpireDue().Count);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void The_index_and_the_timers_follow_any_mix_of_changes(int seed)
    {
        Random random = new(seed);
        Action? load = null;
        for (int step = 1; step <= 1000; step++)
        {
            string key = $"{random.Next(80)}";
            long lease = _machine.PublishedHead!.LastLeaseId - random.Next(40);
            Action change = random.Next(100) switch
            {
                < 30 => () => Apply(Put(key, "", TimeSpan.FromSeconds(random.Next(1, 100)))),
                < 50 => () => Apply(PutUntil(key, "", DateTimeOffset.FromUnixTimeMilliseconds(Due + random.Next(99)))),
                < 60 => () => Apply(Revoke, lease),
                < 75 => () => Apply(KeepAlive, lease),
                < 80 => () => Apply(AdvanceLeaseClock, _machine.PublishedHead.LeaseClock),
                < 81 => () => Apply(Upgrade, 5, step),
                < 82 when load is null => InstallElsewhere,
                < 84 when load is null => Restart,
                _ => () => load = load is null ? Timers.PlanLoad(Engine, mayWrite: true) : Finish(load),
            };
            change();
            Assert.InRange(Timers.Count, 0, 2 * Capacity);
        }

        Load();
        Assert.Equal(Leases(), Indexed());
        Pass(100_000);
        ExpireDue();
        foreach (LeaseRow lease in Leases().OrderBy(lease => lease.Deadline))
        {
            Assert.Equal([lease.Id, lease.RenewedBy], Timers.Deadlines.DueAt(long.MaxValue, 1));
            Apply(Revoke, lease.Id);
            Load();
        }

        Assert.Empty(Indexed());

        static Action? Finish(Action load)
        {
            load();
            return null;
        }
    }

    [Fact]
    public void The_times_of_many_entries_take_little_memory_and_are_never_early()
    {
        const long Entries = 500_000;
        const long Step = 1_000_000;
        RenewalTimes times = new();
        for (long index = 1; index <= Entries; index++)
        {
            times.Add(index, new(index * Step));
        }

        Assert.InRange(times.Count, 1, 16_000);
        Assert.Null(times.TimeOf(Entries + 1));
        for (long index = 1; index <= Entries; index += 37)
        {
            Assert.InRange(times.TimeOf(index)!.Value.Nanoseconds - (index * Step), 0, (Entries - index) * Step / 1000);
        }
    }

    [Fact]
    public async Task A_node_deletes_the_keys_whose_leases_are_on_disk()
    {
        SkippingClock clock = new();
        await using TestCluster cluster =
            await StoreClusters.StartAsync(1, options => options.StoreDefaults.LeasesInMemory = Capacity, clock);
        KeyValueStore store = await cluster.KvAsync();
        DateTimeOffset due = clock.GetUtcNow() + Hour;
        await store.RunAsync([.. Enumerable.Range(0, 100).Select(i => PutUntil($"until/{i}", "", due))]);
        await store.RunAsync([.. Enumerable.Range(0, 100).Select(i => Put($"ttl/{i}", "", TimeSpan.FromSeconds(1)))]);
        await store.RunAsync(Put("kept", "", 4 * Hour));
        await cluster.StopAllAsync();
        clock.Shift(2 * Hour);
        store = (await cluster.StartNodeAsync(1)).Kv();

        Assert.DoesNotContain("until", await store.DumpAsync(), StringComparison.Ordinal);
        await Wait.UntilAsync(async () => await store.DumpAsync() == "kept=");
    }

    [Fact]
    public async Task A_test_clock_expires_exactly_the_due_leases_after_a_restart()
    {
        FakeTimeProvider clock = new(DateTimeOffset.UtcNow);
        await using TestCluster cluster = await StoreClusters.StartAsync(1, options =>
            (options.TestClock, options.CheckpointLogBytes) = (new(clock), 64 << 10));
        KeyValueStore store = await cluster.KvAsync();
        for (int batch = 0; batch < 6; batch++)
        {
            await store.RunAsync([.. Enumerable.Range(0, 500).Select(i => Put($"{batch}/{i}", new byte[140], Hour))]);
        }

        await store.RunAsync(Put("kept", "", 3 * Hour));
        store = await cluster.RestartAllAsync();
        Assert.Equal(3001, await store.CountAsync(""));
        clock.Advance(2 * Hour);

        Assert.Equal("kept=", await store.DumpAsync());
    }

    private void Open()
    {
        _machine = new(
            new LsmEngineFactory(TableSizes.Tiny).Open(_files, new SegmentRecordLogFactory(), "group", new()), _files);
        _replica = new(_machine);
        Timers.Capacity = Capacity;
        Timers.Update(_now);
        Timers.Clock.RunUntil(Instant.Never);
    }

    private void Restart()
    {
        Apply(Tick);
        _replica.Checkpoint();
        _replica.Dispose();
        Open();
    }

    private void InstallElsewhere()
    {
        Apply(Tick);
        _replica.Machine.CaptureExport(_replica.AppliedId, new byte[1], "sent", 0).Run();
        using IFile sent = _files.Open("sent", FileOpenMode.Existing);
        byte[] bytes = new byte[sent.Length];
        sent.Read(0, bytes);
        _replica.Dispose();
        _files = new();
        using (IFile received = _files.Open(TestReplica.ReceivedPath, FileOpenMode.New))
        {
            received.Write(0, bytes);
        }

        Open();
        _replica.Install();
    }

    private void Pass(int milliseconds)
    {
        _now += TimeSpan.FromMilliseconds(milliseconds);
        Timers.Update(_now);
    }

    private void Load(bool mayWrite = true)
    {
        for (Pass(0); Timers.PlanLoad(Engine, mayWrite) is { } load; Pass(0))
        {
            load();
        }
    }

    private List<long> ExpireDue()
    {
        List<long> expired = [];
        for (Load(); Timers.TakeExpired(_machine.PublishedHead!, Timers.Clock.Now, Instant.Never, 3) is { } due; Load())
        {
            Apply(Expire, [.. due]);
            expired.AddRange(due.Chunk(2).Select(pair => pair[0]).Except(expired).ToArray());
        }

        return expired;
    }

    private LeaseRow[] Leases()
    {
        using EngineSnapshot state = Engine.CaptureApplied();
        return [.. state.Rows(SystemTable.Leases).Select(LeaseRow.Of)];
    }

    private LeaseRow[] Indexed() =>
    [
        .. Enum.GetValues<LeaseOrder>().SelectMany(order => LeaseIndex.Read(Engine, order, LeaseEnd.Min, int.MaxValue))
            .OrderBy(lease => lease.Id),
    ];

    private void PutKeys(int count, Func<string, TxnOperation> write) =>
        Apply([.. Enumerable.Range(0, count).Select(key => write($"{key:D3}"))]);

    private void Apply(params TxnOperation[] operations) => Apply(TransactionCodec.ToCommand(Txn(operations), new()));

    private void Apply(StoreCommandKind kind, params long[] numbers) => Apply(StoreCommand.Of(kind, numbers));

    private void Apply(StoreCommand command)
    {
        _index++;
        _replica.Apply(TestReplica.Entry(_index, _index, command.ToPayload()));
        Pass(0);
    }
}
