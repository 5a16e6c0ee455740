using Replication.Raft.Primitives;

namespace Replication.Storage.Identity;

/// <summary>What a node keeps of the replicas of a placed group that it has freed; default if there were none.
/// </summary>
/// <param name="HardState">The term and vote of the last one.</param>
/// <param name="VoteFloor">The most up-to-date end of their logs.</param>
/// <param name="MaxIndex">The highest index at which one of their logs ended.</param>
/// <param name="Count">How many there were.</param>
internal readonly record struct FreedLog(HardState HardState, LogId VoteFloor, LogIndex MaxIndex, int Count)
{
    public static FreedLog Read(BinaryReader reader) => new(
        new HardState(new Term(reader.ReadInt64()), new NodeId(reader.ReadInt32())),
        new LogId(new Term(reader.ReadInt64()), new LogIndex(reader.ReadInt64())),
        new LogIndex(reader.ReadInt64()),
        reader.ReadInt32());

    public void Write(BinaryWriter writer)
    {
        writer.Write(HardState.CurrentTerm.Value);
        writer.Write(HardState.VotedFor.Value);
        writer.Write(VoteFloor.Term.Value);
        writer.Write(VoteFloor.Index.Value);
        writer.Write(MaxIndex.Value);
        writer.Write(Count);
    }

    /// <summary>Adds a replica. One whose move was cancelled may end before an earlier one did.</summary>
    public FreedLog Add(HardState hardState, LogId last) => new(
        hardState, last.IsAtLeastAsUpToDateAs(VoteFloor) ? last : VoteFloor, LogIndex.Max(MaxIndex, last.Index),
        Count + 1);

    /// <summary>Gets the later of the kept term and vote and those in the write-ahead log.</summary>
    public HardState Latest(HardState logged) =>
        logged.CurrentTerm > HardState.CurrentTerm
        || (logged.CurrentTerm == HardState.CurrentTerm && !logged.VotedFor.IsNone) ? logged : HardState;
}
