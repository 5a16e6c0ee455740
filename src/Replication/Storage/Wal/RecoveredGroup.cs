using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;

namespace Replication.Storage.Wal;

/// <summary>What the log held of a group at opening.</summary>
internal sealed class RecoveredGroup
{
    public HardState HardState { get; set; }

    /// <summary>Gets or sets the last entry given up by compaction, or that of the last snapshot installed.</summary>
    public LogId Base { get; set; }

    /// <summary>Gets or sets the membership as of <see cref="Base"/>, as it was given to the log; empty if none
    /// is known.</summary>
    public ReadOnlyMemory<byte> BaseMembership { get; set; }

    /// <summary>Gets the entries after <see cref="Base"/>, in order of index.</summary>
    public List<RecoveredEntry> Entries { get; } = [];

    /// <summary>Gets the last entry, there or given up; zero if there never was one.</summary>
    public LogId LastId => Entries.Count > 0 ? Entries[^1].Id : Base;

    /// <summary>Gets whether an entry is in the log, or is the one that it begins behind.</summary>
    /// <param name="id">The entry.</param>
    public bool Holds(LogId id) => Base == id || Entries.Exists(entry => entry.Id == id);

    /// <summary>Gets the latest membership in the log.</summary>
    /// <param name="founders">What is in force if the log holds none.</param>
    public Membership MembershipOr(Membership founders) =>
        Entries.FindLast(entry => entry.Membership is not null).Membership is { } latest ? MembershipCodec.Read(latest)
        : BaseMembership.IsEmpty ? founders
        : MembershipCodec.Read(BaseMembership);

    /// <summary>Frees <see cref="Entries"/> once the group has built its own index of them.</summary>
    public void ReleaseEntries()
    {
        Entries.Clear();
        Entries.TrimExcess();
    }

    /// <summary>Reads the payload files of the entries that must be applied again. A running node repairs the others.
    /// </summary>
    /// <exception cref="StorageCorruptedException">One is damaged.</exception>
    public void VerifyPayloads(LogIndex checkpoint, Func<RecordLocation, LogEntry> read)
    {
        foreach (RecoveredEntry entry in Entries.Where(entry => entry.IsSplit && entry.Id.Index > checkpoint))
        {
            _ = read(entry.Location);
        }
    }

    /// <summary>Refuses a checkpoint and a log that don't meet.</summary>
    /// <param name="group">The group's name.</param>
    /// <param name="checkpoint">The entry that the checkpoint holds.</param>
    /// <exception cref="StorageCorruptedException">They don't.</exception>
    public void CheckFits(string group, LogId checkpoint)
    {
        if (checkpoint.Index < Base.Index || checkpoint.Index > LastId.Index)
        {
            throw new StorageCorruptedException(
                DirectoryLayout.Log,
                0,
                $"Group {group}: the checkpoint holds entry {checkpoint}, but the write-ahead log holds the entries "
                    + $"after {Base} up to {LastId.Index}: files of this data directory are missing or from different "
                    + "points in time. Restore them as this node left them.");
        }
    }
}

/// <summary>An entry found at opening, without its payload.</summary>
internal readonly record struct RecoveredEntry(
    LogId Id, EntryKind Kind, HybridTimestamp Timestamp, int PayloadBytes, RecordLocation Location)
{
    /// <summary>Gets the payload of an entry of kind <see cref="EntryKind.Membership"/>; null for any other.</summary>
    public byte[]? Membership { get; init; }

    /// <inheritdoc cref="WalOperation.IsSplit"/>
    public bool IsSplit { get; init; }
}
