using Replication.Geo;
using Replication.Geo.State;
using Replication.Hosting;
using Replication.Kv.History;
using Replication.Kv.Importing;
using Replication.Kv.Machine;
using Replication.Kv.Transactions;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Engine.Spilling;
using Replication.Tests.StateMachines;
using Replication.Tests.Storage.Engine;

namespace Replication.Tests.Kv.Revisions;

/// <summary>Applies each kind of large command to a replica that spills and to one that does not.</summary>
[Trait("Size", "Large")]
public sealed class SpilledCommandTests : IDisposable
{
    private const int Keys = ChangeSequence.MaxKeptChanges + 100;
    private const int SpillBytes = 16 << 10;

    private static readonly string[] Names = [.. Enumerable.Range(0, Keys).Select(key => $"{key * 7919 % Keys:D5}")];

    private readonly Replica _tight = new(new ApplyBudget(SpillBytes));
    private readonly Replica _roomy = new(new ApplyBudget(long.MaxValue));

    private StoreHead Head => (StoreHead)_roomy.Engine.Metadata!;

    [Theory]
    [InlineData(false, Keys)]
    [InlineData(true, Keys)]
    [InlineData(true, 300)]
    public void Batches_append_overwrite_and_delete(bool hasRevisions, int keys)
    {
        if (hasRevisions)
        {
            Apply(Upgrade());
        }

        string[] names = Names[..keys];
        Apply(TestReplica.Command([.. names.Select(key => TestReplica.Put(key, ValueOf(key)))]));
        Spill(TestReplica.Command([.. names.Concat(names).Select(key => TestReplica.Append(key, "+"))]));
        Assert.All(names, key => Assert.Equal($"{ValueOf(key)}++", _tight.Get(key)));
        Spill(TestReplica.Command([.. names.Select(key => TestReplica.Put(key, ""))]));
        Spill(TestReplica.Command([.. names.Select(key => TestReplica.Get(KeyValueOperationKind.Delete, key))]));
        Assert.Equal(0, _tight.Engine.Keys);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void An_append_batch_loads_no_value_before_it_commits(bool hasRevisions)
    {
        if (hasRevisions)
        {
            Apply(Upgrade());
        }

        string[] names = Names[..50];
        Apply(TestReplica.Command([.. names.Select(key => TestReplica.Put(key, new string('v', 100_000)))]));
        byte[] failing = TestReplica.Command(
        [
            .. names.Select(key => TestReplica.Append(key, "+")),
            TestReplica.Get(KeyValueOperationKind.RequireAbsent, names[0]),
        ]);

        // Values in memory also take a large command off the executor, where it could not spill.
        Assert.True(_roomy.Driver.Machine.ReadsDisk(failing));
        Assert.False(_roomy.Driver.Machine.ReadsDisk(TestReplica.Command(TestReplica.Append(names[0], "+"))));
        long before = GC.GetAllocatedBytesForCurrentThread();
        Apply(failing);
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 1 << 20);
        Assert.Equal(100_000, _tight.Get(names[1])!.Length);
    }

    [Theory]
    [InlineData(StoreCommandKind.Revoke)]
    [InlineData(StoreCommandKind.Expire)]
    [InlineData(StoreCommandKind.Transaction)]
    internal void The_keys_of_a_lease_end(StoreCommandKind kind)
    {
        Apply(Upgrade());
        Apply(StoreCommand.Of(StoreCommandKind.Grant, 5000).ToPayload());
        Load(key => TxnOperation.Put(key, ValueOf(key), leaseId: 1));

        Spill(kind switch
        {
            StoreCommandKind.Revoke => StoreCommand.Of(kind, 1).ToPayload(),
            StoreCommandKind.Expire => StoreCommand.Of(kind, 1, 2).ToPayload(),
            _ => Transaction(TxnOperation.DeleteRange(KeyRange.All)),
        });
        Assert.Equal(0, _tight.Engine.Keys);
    }

    [Fact]
    public void A_recovery_restarts_every_lease()
    {
        Apply(Upgrade());
        Load(key => TxnOperation.Put(key, "", TimeSpan.FromMinutes(1)));

        Spill(Upgrade(incarnation: 1));
        Assert.Equal((Keys, 2), (Head.Leases, Head.Epoch));
    }

    [Fact]
    public void A_standby_is_seeded_follows_a_large_revision_and_is_promoted()
    {
        Apply(Upgrade());
        Apply(new LinkCommand(LinkStep.SetState, 0) { State = GeoState.None with { Role = GeoRole.Standby } }
            .ToPayload());
        ShippedChange[] keys = LeasedKeys();
        LinkCommand stage = new(LinkStep.Stage, 1) { Payload = ShippedChange.Encode(keys) };
        Apply(stage.ToPayload());
        Spill(new LinkCommand(LinkStep.ClearStaged, 1).ToPayload());
        Apply(stage.ToPayload());
        Spill(new LinkCommand(LinkStep.Switch, 1) { Position = new(Head.Epochs, 5, 1) }.ToPayload());

        ShippedChange delete = new(6, new(2), keys[0].Key, default, IsDelete: true);
        ReadOnlyMemory<byte> changes = ShippedChange.Encode(
        [
            delete, delete with { Revision = 7, Key = keys[1].Key },
            .. keys[2..].Select(key => key with { Revision = 7, Value = new byte[2000] }),
            delete with { Revision = 8, Key = keys[2].Key },
        ]);
        Assert.Null(ShippedChange.DecodeLazily(changes[..^1]));
        Apply(new LinkCommand(LinkStep.Part, 1) { Payload = changes[..1000] }.ToPayload());
        LinkCommand rest = new(LinkStep.Apply, 1) { Parts = 1, Payload = changes[1000..] };
        Spill((rest with { Position = new(Head.Epochs, 8, 3) }).ToPayload());
        Assert.Equal((8, Keys - 3, Keys - 3), (Head.Revision, Head.Leases, _tight.Engine.Keys));
        Assert.All(keys[3..], key => Assert.Equal(7, _tight.Engine.Find(KeySpace.User, key.Key.Span)?.Revisions.Mod));

        Spill(new LinkCommand(LinkStep.Promote, 1) { State = GeoState.None }.ToPayload());
        Assert.True(Head.IsPrimary);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void An_import_commits_or_is_abandoned(bool commits)
    {
        Apply(Upgrade());
        ImportRequest import = new(ImportStep.Begin, 1, 1, 5);
        ReadOnlyMemory<byte> page =
            ShippedChange.Encode([.. LeasedKeys().Select(key => key with { Key = default }), .. LeasedKeys()]);
        Apply(StoreCommand.Of(import).ToPayload());
        Apply(StoreCommand.Of(import with { Step = ImportStep.Stage, Page = page }).ToPayload());

        Spill(StoreCommand.Of(import with { Step = commits ? ImportStep.Commit : ImportStep.Abandon }).ToPayload());
        Assert.Equal(commits ? Keys : 0, Head.Leases);
    }

    public void Dispose()
    {
        _tight.Dispose();
        _roomy.Dispose();
    }

    // Every tenth value is stored apart from its row.
    private static string ValueOf(string key) => key.PadRight(key[^1] == '0' ? 5000 : 50, 'v');

    private static byte[] Upgrade(long incarnation = 0) =>
        StoreCommand.Of(StoreCommandKind.Upgrade, 7, incarnation, 4096, 64 << 20, 0, 8 << 20, Keys).ToPayload();

    private static byte[] Transaction(params TxnOperation[] operations) =>
        TransactionCodec.ToCommand(new KeyValueTransaction().Then(operations), new()).ToPayload();

    private static ShippedChange[] LeasedKeys() =>
    [
        .. Names.Select((key, at) => new ShippedChange(5, new(2), TestReplica.Bytes(key), new byte[9], IsDelete: false)
        {
            CreateRevision = 5,
            Lease = at + 1,
            LeaseTerm = 5000,
        }),
    ];

    private void Load(Func<string, TxnOperation> put)
    {
        foreach (TxnOperation[] puts in Names.Select(put).Chunk(100))
        {
            Apply(Transaction(puts));
        }

        Assert.Equal(Keys, _tight.Engine.Keys);
    }

    private void Apply(byte[] payload)
    {
        TestEntry entry = TestReplica.Entry(_roomy.Driver.AppliedId.Index.Value + 1, 1, payload);
        Assert.Equal(_roomy.Driver.Apply(entry).ToArray(), _tight.Driver.Apply(entry).ToArray());
    }

    private void Spill(byte[] payload)
    {
        _tight.Driver.Checkpoint();
        string[] before = _roomy.Describe();
        _tight.PeakBytes = 0;

        Apply(payload);

        string[] after = _roomy.Describe();
        Assert.Equal((true, false), (_tight.Engine.HasSpilled, _roomy.Engine.HasSpilled));
        Assert.InRange(Math.Max(_tight.PeakBytes, _tight.Engine.UnwrittenBytes), 0, 2 * SpillBytes);
        Assert.Equal(after, _tight.Describe());
        Assert.Equal(before, _tight.DescribeAfterCrash());
        _tight.Driver.Checkpoint();
        Assert.Equal(after, _tight.DescribeAfterCrash());
    }

    private sealed class Replica : IDisposable
    {
        private readonly InMemoryFileSystem _disk;

        public Replica(ApplyBudget budget, InMemoryFileSystem? disk = null)
        {
            _disk = disk ?? new();
            InterceptingFileSystem files =
                new(_disk, _ => PeakBytes = Math.Max(PeakBytes, Engine?.UnwrittenBytes ?? 0));
            Engine = (LsmEngine)new LsmEngineFactory(new() { InlineBytes = 0 })
                .Open(files, new SegmentRecordLogFactory(), "store", new() { ApplyBudget = budget });
            Driver = new TestReplica(new KvStateMachine(Engine, files));
        }

        public LsmEngine Engine { get; }

        public TestReplica Driver { get; }

        /// <summary>Gets or sets the largest size that the memtables had while a file was written.</summary>
        public long PeakBytes { get; set; }

        public string? Get(string key) => Engine.TryGetApplied(TestReplica.Bytes(key).Span, out KeyValueRecord record)
            ? TestReplica.Text(record.Value)
            : null;

        public string[] Describe()
        {
            using EngineSnapshot state = Engine.Published.Capture();
            return
            [
                Convert.ToHexString(state.Metadata?.Encode() ?? []),
                .. Enum.GetValues<KeySpace>().Where(space => space != KeySpace.Changes)
                    .SelectMany(space => state.Rows(space, default, default)).Select(state.RecordOf)
                    .Select(row => $"{Convert.ToBase64String([.. row.Key.Span, .. row.Value.Span])} {row.Revisions}"),
            ];
        }

        public string[] DescribeAfterCrash()
        {
            using Replica restarted = new(new(), _disk.CrashClone());
            return restarted.Describe();
        }

        public void Dispose() => Driver.Dispose();
    }
}
