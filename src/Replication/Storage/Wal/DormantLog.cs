using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Files;
using Replication.Storage.Records;

namespace Replication.Storage.Wal;

/// <summary>The entries, term and vote of a group that does not run. One call at a time.</summary>
/// <remarks>They stay in the shared log, as records that every release reads. No checkpoint will replace the entries,
/// so they are copied to the tail whenever their segments are due for deletion.</remarks>
internal sealed class DormantLog
{
    private const int MaxCopyBytes = 1 << 20;

    private readonly GroupId _id;
    private readonly WriteAheadLog _log;
    private readonly Action<WalBatch> _write;
    private readonly RecoveredGroup _head;
    private readonly List<(RecordLocation Location, int PayloadBytes)> _entries;
    private long _neededBytes;

    /// <param name="id">The group.</param>
    /// <param name="log">The log, whose recovered entries of the group this takes over.</param>
    /// <param name="write">Returns once a batch is durable, or throws.</param>
    public DormantLog(GroupId id, WriteAheadLog log, Action<WalBatch> write)
    {
        (_id, _log, _write) = (id, log, write);
        _head = log.Recovered.GetValueOrDefault(id) ?? new RecoveredGroup();
        _entries = _head.Entries.ConvertAll(entry => (entry.Location, entry.PayloadBytes));
        Membership = _head.MembershipOr(Membership.None);
        IsEmpty = _head.LastId == LogId.Zero;
        _head.ReleaseEntries();
        Account();
    }

    /// <summary>Gets whether the log had neither an entry nor a snapshot at the start.</summary>
    public bool IsEmpty { get; }

    /// <summary>Gets the latest members in the log; none if they are still the founders.</summary>
    public Membership Membership { get; private set; }

    /// <summary>Copies some entries from below an address, or releases that part of the log once none is left.
    /// </summary>
    /// <returns>Whether nothing more can be copied.</returns>
    public bool Clean(long below)
    {
        WalBatch batch = new();
        List<int> copied = [];
        for (int at = 0, bytes = 0; at < _entries.Count && bytes < MaxCopyBytes; at++)
        {
            if (_entries[at].Location.Address < below)
            {
                try
                {
                    batch.Copy(_id, _log.Read(_entries[at].Location), _entries[at].Location.Address);
                }
                catch (Exception error) when (FileErrors.IsDamage(error))
                {
                    // The entry keeps its segment, and the log reports the damage. The running groups do not need it.
                    break;
                }

                copied.Add(at);
                bytes += WalRecord.EntryHeadBytes + _entries[at].PayloadBytes;
            }
        }

        if (copied.Count == 0)
        {
            batch.Release(_id, _entries.Count == 0 ? below : _entries.Min(entry => entry.Location.Address));
        }

        _write(batch);
        foreach ((int at, RecordLocation location) in copied.Zip(batch.Locations))
        {
            _entries[at] = (location, _entries[at].PayloadBytes);
        }

        return copied.Count == 0;
    }

    /// <summary>Restarts the log after a received snapshot, unless it already includes that entry.</summary>
    public void ContinueFrom(LogId snapshot, Membership membership)
    {
        long position = snapshot.Index - _head.Base.Index;
        if (position <= 0
            || (position <= _entries.Count && _log.Read(_entries[(int)position - 1].Location).Id == snapshot))
        {
            return;
        }

        (_head.Base, _head.BaseMembership, Membership) = (snapshot, MembershipCodec.Write(membership), membership);
        WalBatch batch = new();
        batch.Install(_id, _head.Base, _head.BaseMembership);
        _write(batch);
        _entries.Clear();
        Account();
    }

    /// <summary>Records a quorum recovery: a new term in which this node is the only voter.</summary>
    public void BecomeOnlyVoter(RaftMember self)
    {
        LogIndex last = _head.Base.Index + _entries.Count;
        if (last == LogIndex.Zero)
        {
            return;
        }

        Membership = new([(Membership.Find(self.Id) ?? self) with { Role = MemberRole.Voter }]);
        _head.HardState = new(_head.HardState.CurrentTerm.Next(), self.Id);

        // The state machine never sees this entry, and the group stamps later ones after its checkpoint's time.
        HybridTimestamp time = _entries.Count > 0 ? _log.Read(_entries[^1].Location).Timestamp : default;
        WalBatch batch = new();
        batch.SetHardState(_id, _head.HardState);
        batch.Append(_id, new LogEntry(
            new(_head.HardState.CurrentTerm, last.Next()), EntryKind.Membership, time.Next(0),
            MembershipCodec.Write(Membership)));
        _write(batch);
        _entries.Add((batch.Locations[^1], (int)batch.PayloadBytes));
        Account();
    }

    /// <summary>Hands the log to the group, which runs again. This is the last call.</summary>
    public RecoveredGroup Resume()
    {
        foreach ((RecordLocation location, _) in _entries)
        {
            LogEntry entry = _log.Read(location);
            _head.Entries.Add(new(entry.Id, entry.Kind, entry.Timestamp, entry.Payload.Length, location)
            {
                Membership = entry.Kind == EntryKind.Membership ? entry.Payload.ToArray() : null,
            });
        }

        _log.NeedMore(-_neededBytes);
        return _head;
    }

    /// <summary>Releases all records of a group whose removal is durable. This is the last call.</summary>
    public void Forget()
    {
        WalBatch batch = new();
        batch.Forget(_id);
        _write(batch);
        _log.NeedMore(-_neededBytes);
    }

    private void Account()
    {
        long needed = _entries.Sum(
            entry => (long)entry.PayloadBytes + WalRecord.EntryHeadBytes + RecordFrame.HeaderBytes);
        _log.NeedMore(needed - _neededBytes);
        _neededBytes = needed;
    }
}
