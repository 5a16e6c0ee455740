using System.Runtime.InteropServices;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Storage.Payloads;

namespace Replication.Storage.Wal;

/// <summary>
/// What one turn of an executor wants durable, for all its groups; made durable as a whole or not at all as far as
/// acknowledgements go.
/// </summary>
/// <remarks>
/// Filled by the executor, then handed to the log's writer, then given back with <see cref="Completed"/>; one owner at
/// a time.
/// Operations keep their order. The hard state of a group goes before its entries.
/// </remarks>
internal sealed class WalBatch
{
    private readonly List<WalOperation> _operations = [];
    private readonly List<ReadOnlyMemory<byte>> _pooled = [];

    /// <summary>Gets the operations in order.</summary>
    public IReadOnlyList<WalOperation> Operations => _operations;

    /// <summary>Gets the operations without copies of them; void after the next change.</summary>
    public ReadOnlySpan<WalOperation> Span => CollectionsMarshal.AsSpan(_operations);

    /// <summary>
    /// Gets the location of each operation's record, parallel to <see cref="Operations"/>; set by the log's writer.
    /// </summary>
    public List<RecordLocation> Locations { get; } = [];

    /// <summary>
    /// Gets or sets what to call when the batch is durable or the log has failed. Called on the log's writer; must only
    /// post.
    /// </summary>
    public Action<WalBatch, Exception?>? Completed { get; set; }

    /// <summary>Gets the entries whose values may go into payload files, each with its operation's position.</summary>
    public List<(int At, LargeEntry Entry)> Large { get; } = [];

    public bool IsEmpty => _operations.Count == 0;

    /// <summary>Gets whether its flush also ends the segment; see <see cref="WalPurge"/>.</summary>
    public bool EndsSegment { get; init; }

    /// <summary>Gets the bytes of the payloads of its new entries.</summary>
    public long PayloadBytes { get; private set; }

    public void SetHardState(GroupId group, HardState state) =>
        _operations.Add(new WalOperation { Group = group, Kind = WalOperationKind.HardState, HardState = state });

    /// <summary>Voids the entries of a group from an index on.</summary>
    public void Truncate(GroupId group, LogIndex from) =>
        _operations.Add(new WalOperation { Group = group, Kind = WalOperationKind.Truncate, Index = from });

    public void Append(GroupId group, in LogEntry entry, GroupPayloads? payloads = null)
    {
        if (payloads?.MayTake(entry) == true)
        {
            Large.Add((_operations.Count, new(group, entry, payloads)));
        }

        _operations.AddSlot().SetEntry(group, entry);
        Retain(entry.Payload);
        PayloadBytes += entry.Payload.Length;
    }

    /// <summary>Writes an entry that the group's log holds again, so that its earlier record may go.</summary>
    /// <param name="group">The group.</param>
    /// <param name="entry">The entry, which is durable.</param>
    /// <param name="earlier">Address of its earlier record.</param>
    public void Copy(GroupId group, in LogEntry entry, long earlier)
    {
        Retain(entry.Payload);
        _operations.Add(new WalOperation
        {
            Group = group,
            Kind = WalOperationKind.Copy,
            Entry = entry,
            Address = earlier,
        });
    }

    /// <summary>Says that a group needs none of its entries' records below an address any more: the copies are
    /// durable.</summary>
    /// <param name="group">The group.</param>
    /// <param name="firstNeeded">The address, below the tail.</param>
    public void Release(GroupId group, long firstNeeded) =>
        _operations.Add(new WalOperation { Group = group, Kind = WalOperationKind.Release, Address = firstNeeded });

    /// <summary>Gives up the entries of a group up to and including one that a durable checkpoint holds.</summary>
    /// <param name="group">The group.</param>
    /// <param name="newBase">The last entry given up.</param>
    /// <param name="membership">
    /// The membership as of that entry, whose own entry may be gone; empty if none is known. Must not change any more.
    /// </param>
    /// <param name="firstNeeded">
    /// Address of the first record of the group that is still needed, or a lower one; the tail if none is.
    /// </param>
    public void Compact(GroupId group, LogId newBase, ReadOnlyMemory<byte> membership, long firstNeeded) =>
        _operations.Add(new WalOperation
        {
            Group = group,
            Kind = WalOperationKind.Compact,
            Base = newBase,
            Membership = membership,
            Address = firstNeeded,
        });

    /// <summary>Voids every entry of a group and begins its log anew behind an entry whose state was received as a
    /// snapshot.</summary>
    /// <param name="group">The group.</param>
    /// <param name="newBase">The entry before the first one to come.</param>
    /// <param name="membership">The membership as of that entry. Must not change any more.</param>
    public void Install(GroupId group, LogId newBase, ReadOnlyMemory<byte> membership) =>
        _operations.Add(new WalOperation
        {
            Group = group,
            Kind = WalOperationKind.Install,
            Base = newBase,
            Membership = membership,
        });

    /// <summary>Forgets a removed group: nothing of it is needed any more, and nothing of it follows.</summary>
    /// <param name="group">The group; that it is removed is durable elsewhere, and the next opening is told.</param>
    /// <remarks>Writes no record.</remarks>
    public void Forget(GroupId group) =>
        _operations.Add(new WalOperation { Group = group, Kind = WalOperationKind.Forget });

    public void Clear()
    {
        _operations.Clear();
        Locations.Clear();
        Large.Clear();
        PayloadBytes = 0;
        _pooled.ForEach(PooledBuffer.Release);
        _pooled.Clear();
    }

    // The group may drop the entry while it is written.
    private void Retain(ReadOnlyMemory<byte> payload)
    {
        if (PooledBuffer.IsPooled(payload))
        {
            PooledBuffer.Retain(payload);
            _pooled.Add(payload);
        }
    }
}

/// <summary>Where a record lies in the write-ahead log.</summary>
/// <param name="Address">Address in the record log.</param>
/// <param name="Length">Length of the record's payload in bytes.</param>
internal readonly record struct RecordLocation(long Address, int Length);

internal enum WalOperationKind : byte
{
    HardState = 1,
    Truncate = 2,
    Entry = 3,
    Compact = 4,
    Install = 5,
    Copy = 6,

    /// <summary>No record has this kind.</summary>
    Release = 7,

    /// <summary>No record has this kind.</summary>
    Forget = 8,
}

/// <summary>What one record says.</summary>
/// <remarks>Each kind uses some of the properties, and some of them share their place: there is one of these for every
/// entry.</remarks>
internal struct WalOperation
{
    private LogId _id;
    private ReadOnlyMemory<byte> _body;
    private HybridTimestamp _timestamp;
    private NodeId _vote;
    private EntryKind _entryKind;

    public WalOperationKind Kind { get; set; }

    /// <summary>Gets whether the entry's record has a <see cref="SplitPayload"/> in place of its payload.</summary>
    public bool IsSplit { get; init; }

    public GroupId Group { get; set; }

    /// <summary>Gets the address of the first record that the group needs after this operation; of a copy, that of the
    /// record that it replaces.</summary>
    public long Address { get; init; }

    public HardState HardState
    {
        readonly get => new(_id.Term, _vote);
        init => (_id, _vote) = (new LogId(value.CurrentTerm, LogIndex.Zero), value.VotedFor);
    }

    /// <summary>Gets the first index that is voided.</summary>
    public LogIndex Index
    {
        readonly get => _id.Index;
        init => _id = new LogId(Term.Zero, value);
    }

    public LogEntry Entry
    {
        readonly get => new(_id, _entryKind, _timestamp, _body);
        init => (_id, _entryKind, _timestamp, _body) = (value.Id, value.Kind, value.Timestamp, value.Payload);
    }

    public LogId Base
    {
        readonly get => _id;
        init => _id = value;
    }

    /// <summary>Gets the membership as of <see cref="Base"/>, in a form that the log doesn't read.</summary>
    public ReadOnlyMemory<byte> Membership
    {
        readonly get => _body;
        init => _body = value;
    }

    /// <summary>Gets what follows the head of the record.</summary>
    public readonly ReadOnlyMemory<byte> Body => _body;

    /// <summary>Makes this the operation that appends an entry, where it lies.</summary>
    public void SetEntry(GroupId group, in LogEntry entry)
    {
        this = default;
        (Kind, Group) = (WalOperationKind.Entry, group);
        (_id, _entryKind, _timestamp, _body) = (entry.Id, entry.Kind, entry.Timestamp, entry.Payload);
    }
}
