using Replication.Geo;
using Replication.Geo.Merging;
using Replication.Geo.State;
using Replication.Kv.History;
using Replication.Kv.Machine;
using Replication.Kv.Transactions;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Tests.StateMachines;

namespace Replication.Tests.Geo.Merging;

/// <summary>A cluster of an active-active link, reduced to the production state machine on a memory disk.</summary>
internal sealed class MergeReplica : IDisposable
{
    public const long Minute = 60_000;
    public const long Day = 24 * 60 * Minute;

    public static readonly MergeRule[] Rules =
        [new("r", MergeType.Register), new("c", MergeType.Counter), new("s", MergeType.Set)];

    private readonly List<(TestEntry Entry, byte[] Result)> _log = [];
    private readonly int _entryBytes;
    private TestReplica _replica = new();
    private int _incarnation;

    public MergeReplica(int id, long skew = 0, int entryBytes = 8 << 20)
    {
        (Now, _entryBytes) = (Day + skew, entryBytes);
        Member = new(id, new([new Uri($"http://site{id}")], new Guid(id, 0, 0, new byte[8])));
        Recover();
    }

    public MeshMember Member { get; }

    public long Now { get; set; }

    public StoreHead Head => (StoreHead)((IRevisionEngine)_replica.Engine).PublishedMetadata!;

    public MergeProgress Progress => MergeProgress.Of(Head);

    public static void Connect(params MergeReplica[] sites)
    {
        foreach (MergeReplica site in sites)
        {
            MeshMember[] peers = [.. sites.Where(other => other != site).Select(other => other.Member)];
            Assert.True(site.Configure(new("m", Rules, TimeSpan.FromDays(7), site.Member, peers)));
            site.Checkpoint();
        }
    }

    public bool Configure(Mesh? mesh) =>
        Apply(new LinkCommand(LinkStep.SetMesh, 0) { State = Head.Geo with { Mesh = mesh }, Number = 1 });

    public string? Get(string key) => _replica.Get(key);

    public void Write(params TxnOperation[] operations) => Assert.Equal(
        (byte)KeyValueStatus.Done,
        Apply(TransactionCodec.ToCommand(new KeyValueTransaction().Then(operations), new()).ToPayload())[0]);

    public LinkCommand Pull(MergeReplica source, int maxBytes = 1 << 20)
    {
        MergePull pull = new(Member.Id, Progress.Origin, Progress.Find(source.Member.Id)!.Cursor, maxBytes);
        (MergeBatch batch, var payload) = source.Read(state => MergeRows.Read(state, source.Head, pull));
        return new(LinkStep.Merge, 0) { Batch = batch, Payload = payload };
    }

    public void Merge(MergeReplica source) => Assert.True(Apply(Pull(source)));

    public bool Collect() => Apply(new LinkCommand(LinkStep.Collect, 0));

    public bool Apply(LinkCommand command) => Apply((command with { Version = Head.Geo.Version }).ToPayload())[0] == 1;

    public bool AddsKeys(LinkCommand command) => _replica.Machine.AddsKeys(command.ToPayload());

    public T Read<T>(Func<EngineSnapshot, T> read)
    {
        using var state = (EngineSnapshot)_replica.Engine.CaptureSnapshot();
        return read(state);
    }

    public void Checkpoint()
    {
        _replica.Checkpoint();
        _log.Clear();
    }

    /// <summary>Replays the log over the last checkpoint, which must give the same state.</summary>
    public void Restart()
    {
        byte[] head = Head.Encode();
        _replica.Restart();
        _log.ForEach(logged => Assert.True(_replica.Result(logged.Entry).Body.Span.SequenceEqual(logged.Result)));
        Assert.True(Head.Encode().AsSpan().SequenceEqual(head));
    }

    /// <summary>Continues on a new node that has installed a snapshot.</summary>
    public void Replace()
    {
        using TestReplica old = _replica;
        old.SendTo(_replica = new());
        _replica.Install();
        _log.Clear();
    }

    /// <summary>Loses everything after the last checkpoint and starts an epoch, as a quorum recovery does.</summary>
    public void Recover()
    {
        _replica.Restart();
        _incarnation++;
        Apply(StoreCommand.Of(
            StoreCommandKind.Begin, (Member.Id << 40) + _incarnation, _incarnation, 4096, 8 << 20, 0, _entryBytes, 10)
            .ToPayload());
        Checkpoint();
    }

    public void Dispose() => _replica.Dispose();

    private byte[] Apply(byte[] payload)
    {
        TestEntry entry = TestReplica.Entry(_replica.AppliedId.Index.Value + 1, Now, payload);
        CommandResult result = _replica.Result(entry);
        _log.Add((entry, result.Body.ToArray()));
        return _log[^1].Result;
    }
}
