using Replication.Patterns.Transfer;

namespace Replication.Patterns.Undo;

/// <summary>What a change did to its key.</summary>
internal enum ChangeKind
{
    Deleted,
    Overwritten,

    /// <summary>Only a transaction that also deleted or overwrote a key is undone with its new keys.</summary>
    Created,
}

/// <summary>What became of a change.</summary>
internal enum UndoOutcome
{
    /// <summary>This run undid it, or would.</summary>
    Undone,

    /// <summary>An earlier run undid it.</summary>
    AlreadyUndone,

    /// <summary>The old value has expired, or its lease has ended.</summary>
    Expired,

    /// <summary>The key has a later change that stays.</summary>
    Changed,

    /// <summary>Another key of its transaction cannot be undone.</summary>
    InSkippedTransaction,

    /// <summary>An index or a size limit refuses the old value.</summary>
    Refused,
}

/// <summary>One change in the range, and what became of it.</summary>
internal sealed record UndoRow(string Group, long Revision, byte[] Key, ChangeKind Kind, UndoOutcome Outcome)
{
    public bool NeedsDecision => Outcome >= UndoOutcome.Changed;
}

/// <summary>The result of an undo. Its rows are in the spool, so a summary can precede any number of them.</summary>
internal sealed class UndoReport(Spool spool)
{
    private readonly long[] _outcomes = new long[Enum.GetValues<UndoOutcome>().Length];
    private readonly long[] _undone = new long[Enum.GetValues<ChangeKind>().Length];
    private readonly SpooledList<UndoRow> _rows = new(spool, Write, Read);

    public long NeedDecision =>
        CountOf(UndoOutcome.Changed) + CountOf(UndoOutcome.InSkippedTransaction) + CountOf(UndoOutcome.Refused);

    /// <summary>Gets or sets how many undone transactions had stored events, which stay published.</summary>
    public long WithEvents { get; set; }

    /// <summary>Gets or sets how many undone transactions were the effects of a consumer with an inbox.</summary>
    public long Effects { get; set; }

    /// <summary>Gets or sets how many transactions were too large to undo in one.</summary>
    public long InSteps { get; set; }

    /// <summary>Gets or sets whether a backup's keys stood in for missing history.</summary>
    public bool IsUnproven { get; set; }

    /// <summary>Gets the rows of each partition, newest first.</summary>
    public IEnumerable<UndoRow> Rows => _rows.Read(isReversed: false);

    public long CountOf(UndoOutcome outcome) => _outcomes[(int)outcome];

    public long CountUndone(ChangeKind kind) => _undone[(int)kind];

    public void Add(UndoRow row)
    {
        _outcomes[(int)row.Outcome]++;
        _undone[(int)row.Kind] += row.Outcome == UndoOutcome.Undone ? 1 : 0;
        _rows.Add(row);
    }

    private static void Write(BinaryWriter writer, UndoRow row)
    {
        writer.Write(row.Group);
        writer.Write(row.Revision);
        writer.WriteSized(row.Key);
        writer.Write((byte)row.Kind);
        writer.Write((byte)row.Outcome);
    }

    private static UndoRow Read(BinaryReader reader) => new(
        reader.ReadString(), reader.ReadInt64(), reader.ReadSized(), (ChangeKind)reader.ReadByte(),
        (UndoOutcome)reader.ReadByte());
}
