using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Replication.Hosting;
using Replication.Kv.History;
using Replication.Kv.Leases;
using Replication.Kv.Machine;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Testing.Simulation;
using Replication.Testing.Simulation.Subjects;

namespace Replication.Simulation.Revisions;

/// <summary>A replica without faults that applies each command as soon as any node does. It copies every change
/// before a compaction can discard it.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The engine is on a simulated disk, and holds only memory.")]
internal sealed class ReferenceStore
{
    private static readonly ChangeQuery Everything = new(KeyRange.All) { MaxBytes = int.MaxValue };
    private readonly SimulatedCluster _cluster;
    private readonly IKeyValueEngine _engine;
    private readonly SessionedStateMachine _machine;
    private readonly ArrayBufferWriter<byte> _result = new();
    private readonly HistoryCache _cache = new(maxIndexBytes: 0);
    private readonly Dictionary<long, long> _termOfIndex = [];
    private readonly Dictionary<long, HybridTimestamp> _timeOfRevision = [];
    private readonly List<KeyValueChange> _changes = [];
    private readonly Dictionary<string, List<KeyValueChange>> _changesOfKey = [];
    private StoreHead? _head;
    private HistoryMark? _copied;

    public ReferenceStore(SimulatedCluster cluster)
    {
        SimulatedDisk disk = new(cluster.Config.Seed);
        _cluster = cluster;
        Downtime = new DowntimeOracle(cluster);
        _engine = new LsmEngineFactory()
            .Open(disk, new SegmentRecordLogFactory(), "reference", new KeyValueEngineOptions());
        _machine = new SessionedStateMachine(
            new KvStateMachine(_engine, disk), EngineSizes.SessionLimitsOf(cluster.Config));
    }

    public DowntimeOracle Downtime { get; }

    public bool HasRevisions => _head is not null;

    public bool IsUpgraded => _head is { IsUpgraded: true };

    public DateTimeOffset LogTime =>
        DateTimeOffset.FromUnixTimeMilliseconds(_timeOfRevision[_head!.Revision].UnixMilliseconds);

    /// <summary>Gets the query whose result is <see cref="Feed"/>.</summary>
    public ChangeQuery FeedQuery => new(StoreKeys.All) { FromRevision = _timeOfRevision.Keys.Min() };

    public ChangeBatch Feed => new()
    {
        Changes = _changes.FindAll(change => StoreKeys.All.Contains(change.Item.Key.Span)),
        Position = new StorePosition { Revision = _head!.Revision },
    };

    /// <summary>Applies a command that a node has applied with the given result, unless it has done so before.
    /// </summary>
    public void Apply(in ApplyContext context, ReadOnlySpan<byte> command, ReadOnlySpan<byte> result)
    {
        if (!_termOfIndex.TryAdd(context.Id.Index.Value, context.Id.Term.Value))
        {
            return;
        }

        _result.ResetWrittenCount();
        _machine.Apply(context, command, _result);
        _machine.Publish();
        if (!result.SequenceEqual(_result.WrittenSpan))
        {
            _cluster.Violate("reference-replica", $"entry {context.Id} has another result without faults");
        }

        using var state = (EngineSnapshot)_engine.CaptureSnapshot();
        if (state.Metadata is StoreHead head)
        {
            _head = head;
            Downtime.Applied(state, head);
            _timeOfRevision.TryAdd(head.Revision, context.Timestamp);
            Copy(new HistoryReader(state, head, _cache), _copied ?? head.Start);
        }
    }

    public bool HasApplied(TentativeWrite write) => _termOfIndex.GetValueOrDefault(write.Index) == write.Term;

    public bool HasCompacted(ChangeQuery query) =>
        query.FromRevision > 0 && query.FromRevision < _head!.OldestChange;

    public bool HasCompacted(ReadConsistency level) => level.Revision > 0
        ? level.Revision < _head!.OldestRevision
        : level.Timestamp != default && level.Timestamp < _timeOfRevision[_head!.OldestRevision];

    public List<KeyValueChange> Changes(ChangeQuery query, long through) => _changes.FindAll(change =>
        change.Revision >= query.FromRevision && change.Revision <= through
        && query.Range.Contains(change.Item.Key.Span));

    public KeyValueItem? ItemAt(byte[] key, long revision) =>
        ChangesOf(key).FindLast(change => change.Revision <= revision) is { IsDelete: false } put ? put.Item : null;

    /// <summary>Gets the revision that wrote a unique value; 0 if none did.</summary>
    public long RevisionOf(TxnOperation put) =>
        ChangesOf(put.Key.Span).Find(change => change.Item.Value.Span.SequenceEqual(put.Value.Span))?.Revision ?? 0;

    private List<KeyValueChange> ChangesOf(ReadOnlySpan<byte> key)
    {
        string name = Convert.ToHexString(key);
        return _changesOfKey.GetValueOrDefault(name) ?? (_changesOfKey[name] = []);
    }

    private void Copy(HistoryReader history, HistoryMark position)
    {
        foreach (KeyValueChange change in history.ReadChanges(ref position, Everything))
        {
            if (change.IsDelete && ChangesOf(change.Item.Key.Span) is [.., var put]
                && new LeaseRow { Ttl = -put.Item.LeaseTerm }.Deadline > change.Timestamp.UnixMilliseconds)
            {
                _cluster.Violate("store-leases", $"revision {change.Revision} deleted a key before its deadline");
            }

            _changes.Add(change);
            ChangesOf(change.Item.Key.Span).Add(change);
            _timeOfRevision.TryAdd(change.Revision, change.Timestamp);
        }

        _copied = position;
    }
}
