using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Storage.Payloads;
using Replication.Storage.Records;

namespace Replication.Storage.Wal;

/// <summary>Rebuilds what each group had from the records, in order.</summary>
/// <remarks>
/// A truncate marker voids the entries from its index on, and so does an entry at or below the last one; so what was
/// once overwritten never comes back. Nor does what was there before an installation.
/// Segments are given up from the front, so a group's first entry here may be any; at the end it must follow its base.
/// An entry whose record went with them has a copy further on, until which its place is empty. A copy changes nothing
/// but where the entry lies.
/// After an installation nothing can be missing, and each entry must follow at once.
/// </remarks>
/// <param name="options">Where the log is, for messages.</param>
/// <param name="removed">Groups whose records count for nothing: some of them may be gone with their segments.</param>
internal sealed class WalReplay(RecordLogOptions options, IReadOnlySet<GroupId>? removed = null) : IRecordVisitor
{
    private readonly HashSet<GroupId> _installed = [];
    private readonly SortedDictionary<long, List<(LogIndex Index, long Address, SplitPayload Payload)>> _split = [];

    public SortedDictionary<long, WalGroup> Groups { get; } = [];

    public Dictionary<GroupId, RecoveredGroup> Recovered { get; } = [];

    /// <summary>Gets the records with values in payload files that are still needed, after <see cref="Finish"/>.
    /// </summary>
    public IEnumerable<(long Address, SplitPayload Payload)> Split =>
        from records in _split
        from record in records.Value
        where record.Address >= Groups[records.Key].FirstNeeded
        select (record.Address, record.Payload);

    public void Visit(long address, ReadOnlySpan<byte> payload)
    {
        WalOperation operation = WalRecord.Read(payload);
        if (removed?.Contains(operation.Group) == true)
        {
            return;
        }

        if (!Recovered.TryGetValue(operation.Group, out RecoveredGroup? group))
        {
            group = new RecoveredGroup();
            Recovered.Add(operation.Group, group);
            Groups.Add(operation.Group.Value, new WalGroup());
        }

        Groups[operation.Group.Value].Note(operation, address);
        switch (operation.Kind)
        {
            case WalOperationKind.HardState:
                group.HardState = operation.HardState;
                break;
            case WalOperationKind.Truncate:
                Truncate(group, operation.Index);
                break;
            case WalOperationKind.Compact:
                Compact(group, operation);
                _split.GetValueOrDefault(operation.Group.Value)?.RemoveAll(each => each.Index <= group.Base.Index);
                break;
            case WalOperationKind.Install:
                _installed.Add(operation.Group);
                group.Entries.Clear();
                (group.Base, group.BaseMembership) = (operation.Base, operation.Membership);
                break;
            case WalOperationKind.Copy:
                Put(operation.Group, group, Found(operation.Entry, address, payload[WalRecord.EntryHeadBytes..]));
                break;
            case WalOperationKind.Entry when operation.IsSplit:
                AppendSplit(group, operation, address, payload[WalRecord.EntryHeadBytes..]);
                break;
            default:
                Append(operation.Group, group, Found(operation.Entry, address, payload[WalRecord.EntryHeadBytes..]));
                break;
        }
    }

    /// <summary>Checks that nothing is missing.</summary>
    public void Finish()
    {
        foreach ((GroupId id, RecoveredGroup group) in Recovered.OrderBy(r => r.Key.Value))
        {
            WalGroup known = Groups[id.Value];
            if (group.Entries.Count == 0)
            {
                known.FirstNeeded = long.MaxValue;
                continue;
            }

            RecoveredEntry first = group.Entries[0];
            if (first.Id.Index != group.Base.Index.Next())
            {
                throw Damaged(first.Location.Address, id,
                    $"the first entry has index {first.Id.Index}, but the log was compacted up to {group.Base.Index} "
                    + "only");
            }

            known.FirstNeeded = long.MaxValue;
            foreach (RecoveredEntry entry in group.Entries)
            {
                known.FirstNeeded = Math.Min(known.FirstNeeded, entry.Location.Address);
                if (IsEmpty(entry))
                {
                    throw Damaged(first.Location.Address, id, $"entry {entry.Id.Index} has no record");
                }
            }
        }
    }

    private static RecoveredEntry Found(in LogEntry entry, long address, ReadOnlySpan<byte> payload) => new(
        entry.Id, entry.Kind, entry.Timestamp, payload.Length,
        new RecordLocation(address, WalRecord.EntryHeadBytes + payload.Length))
    {
        Membership = entry.Kind == EntryKind.Membership ? payload.ToArray() : null,
    };

    private static bool IsEmpty(in RecoveredEntry entry) => entry.Location.Length == 0;

    private static IEnumerable<RecoveredEntry> Empty(LogIndex from, long count)
    {
        for (long i = 0; i < count; i++)
        {
            yield return new RecoveredEntry(new LogId(Term.Zero, from + i), default, default, 0, default);
        }
    }

    private static void Truncate(RecoveredGroup group, LogIndex from)
    {
        if (group.Entries.Count > 0)
        {
            int kept = (int)Math.Clamp(from - group.Entries[0].Id.Index, 0, group.Entries.Count);
            group.Entries.RemoveRange(kept, group.Entries.Count - kept);
        }
    }

    private static void Compact(RecoveredGroup group, in WalOperation operation)
    {
        (group.Base, group.BaseMembership) = (operation.Base, operation.Membership);
        if (group.Entries.Count > 0)
        {
            int gone = (int)Math.Clamp(group.Base.Index - group.Entries[0].Id.Index + 1, 0, group.Entries.Count);
            group.Entries.RemoveRange(0, gone);
        }
    }

    private void Append(GroupId id, RecoveredGroup group, in RecoveredEntry entry)
    {
        Truncate(group, entry.Id.Index);
        LogIndex last = group.Entries.Count > 0 ? group.Entries[^1].Id.Index : group.Base.Index;
        if (_installed.Contains(id) && entry.Id.Index != last.Next())
        {
            throw Damaged(entry.Location.Address, id, $"entry {entry.Id.Index} follows entry {last}");
        }

        Put(id, group, entry);
    }

    private void AppendSplit(RecoveredGroup group, in WalOperation operation, long address, ReadOnlySpan<byte> body)
    {
        SplitPayload split = SplitPayload.Decode(operation.Group, body);
        RecoveredEntry entry = Found(operation.Entry, address, body);
        Append(operation.Group, group, entry with { PayloadBytes = split.Length, IsSplit = true });
        _split.TryAdd(operation.Group.Value, []);
        _split[operation.Group.Value].Add((entry.Id.Index, address, split with { Rest = default }));
    }

    private void Put(GroupId id, RecoveredGroup group, in RecoveredEntry entry)
    {
        List<RecoveredEntry> entries = group.Entries;
        long at = entries.Count > 0 ? entry.Id.Index - entries[0].Id.Index : 0;
        if (at == entries.Count)
        {
            entries.Add(entry);
            return;
        }

        long empty = Math.Max(-at, at - entries.Count);
        if (empty > entry.Location.Address / WalRecord.EntryHeadBytes)
        {
            throw Damaged(entry.Location.Address, id,
                $"entry {entry.Id.Index} is {empty} entries away from the others, more than the log could hold");
        }

        if (at < 0)
        {
            entries.InsertRange(0, Empty(entry.Id.Index, empty));
            at = 0;
        }
        else if (at > entries.Count)
        {
            entries.AddRange(Empty(entries[^1].Id.Index.Next(), empty + 1));
        }
        else if (!IsEmpty(entries[(int)at]) && entries[(int)at].Id != entry.Id)
        {
            throw Damaged(entry.Location.Address, id,
                $"a copy of entry {entry.Id} was found where the log has {entries[(int)at].Id}");
        }

        entries[(int)at] = entry;
    }

    private StorageCorruptedException Damaged(long address, GroupId id, string what)
    {
        var geometry = new RecordGeometry(options);
        return new StorageCorruptedException(
            SegmentFiles.FileName(options.Directory, geometry.SegmentOf(address)),
            geometry.OffsetInSegment(address),
            $"group {id}: {what}. Entries are missing. {StorageCorruptedException.WhatToDo}");
    }
}
