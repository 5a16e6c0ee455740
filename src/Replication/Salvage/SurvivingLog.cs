using Replication.Raft.Primitives;
using Replication.Storage.Wal;

namespace Replication.Salvage;

/// <summary>The intact entries of one group. They include compacted ones, which can replace a damaged checkpoint.
/// </summary>
internal sealed class SurvivingLog
{
    private readonly Dictionary<long, (Term Term, RecordLocation Location)> _entries = [];

    /// <summary>Gets the highest term in any record.</summary>
    public Term Term { get; private set; }

    public LogId Base { get; private set; }

    /// <summary>Gets the highest index that the log is known to have had.</summary>
    public long Last { get; private set; }

    /// <summary>Gets the address of the last record that tells where the log ended.</summary>
    public long LastAddress { get; private set; }

    public Term LastTerm => _entries.TryGetValue(Last, out var last) ? last.Term : Base.Term;

    /// <summary>Gets the last encoded membership; empty if there is none.</summary>
    public ReadOnlyMemory<byte> Membership { get; private set; }

    public void Take(in WalOperation operation, RecordLocation location, byte[] record)
    {
        switch (operation.Kind)
        {
            case WalOperationKind.HardState:
                Raise(new(operation.HardState.CurrentTerm, LogIndex.Zero));
                break;
            case WalOperationKind.Truncate:
                Truncate(operation.Index.Value);
                break;
            case WalOperationKind.Install:
                _entries.Clear();
                (Base, Last, LastAddress, Membership) = (operation.Base, 0, location.Address, operation.Membership);
                Raise(Base);
                break;
            case WalOperationKind.Compact:
                (Base, Membership) = (operation.Base, Membership.IsEmpty ? operation.Membership : Membership);
                Raise(Base);
                break;
            default:
                LogId id = operation.Entry.Id;
                if (operation.Kind == WalOperationKind.Entry)
                {
                    Truncate(id.Index.Value);
                    LastAddress = location.Address;
                }

                if (operation.Entry.Kind == EntryKind.Membership)
                {
                    Membership = record.AsMemory(WalRecord.EntryHeadBytes);
                }

                _entries[id.Index.Value] = (id.Term, location);
                Raise(id);
                break;
        }
    }

    /// <summary>Leaves out an entry whose record is intact, but whose payload is not.</summary>
    public void Lose(LogId entry) => _entries.Remove(entry.Index.Value);

    public bool Lacks(LogId entry) => entry.Index.Value <= Last && !_entries.ContainsKey(entry.Index.Value);

    /// <summary>Lists the entries that follow a checkpoint. There are none if it was installed in their place.
    /// </summary>
    /// <param name="checkpoint">Its entry.</param>
    /// <param name="isWhole">Whether none is missing.</param>
    public RecordLocation[] After(LogId checkpoint, out bool isWhole)
    {
        long index = checkpoint.Index.Value;
        bool isReplaced = index >= Last
            || (checkpoint.Index > Base.Index && _entries.TryGetValue(index, out var at) && at.Term != checkpoint.Term);
        RecordLocation[] tail = isReplaced ? []
            : [.. _entries.Where(each => each.Key > index).OrderBy(each => each.Key).Select(e => e.Value.Location)];
        isWhole = isReplaced || tail.Length == Last - index;
        return tail;
    }

    private void Raise(LogId id) => (Term, Last) = (id.Term > Term ? id.Term : Term, Math.Max(Last, id.Index.Value));

    private void Truncate(long from)
    {
        if (from <= Last)
        {
            Array.ForEach([.. _entries.Keys.Where(index => index >= from)], index => _entries.Remove(index));
            Last = from - 1;
        }
    }
}
