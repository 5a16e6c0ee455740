namespace Replication.Patterns.Undo;

/// <summary>One change to undo, with the state of its key before it.</summary>
/// <param name="Number">Its number in the <see cref="UndoLedger"/>.</param>
/// <param name="Kind">What it did.</param>
/// <param name="Key">The key.</param>
/// <param name="Value">The old value.</param>
/// <param name="Expiry">When the old value ends.</param>
internal sealed record UndoStep(
    long Number, ChangeKind Kind, ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value, OldExpiry Expiry)
{
    /// <summary>Gets about what it adds to a transaction.</summary>
    public long Bytes => (2 * Key.Length) + Value.Length + 64;
}

/// <summary>When an old value ends. The default value means never.</summary>
/// <param name="LeaseId">The lease that it returns to, if that still exists; 0 for none.</param>
/// <param name="Until">Its end otherwise, in Unix milliseconds.</param>
/// <param name="IsDeadline">Whether that end was a deadline, and not a time to live.</param>
internal readonly record struct OldExpiry(long LeaseId, long Until, bool IsDeadline)
{
    public static OldExpiry Ended => new(0, 1, false);
}

/// <summary>Changes of one revision that are undone together or not at all.</summary>
/// <param name="Revision">The revision.</param>
/// <param name="Steps">The changes.</param>
/// <param name="HasEvents">Whether the revision also stored events, which stay.</param>
internal sealed record UndoUnit(long Revision, UndoStep[] Steps, bool HasEvents)
{
    public static void Write(BinaryWriter writer, UndoUnit unit)
    {
        writer.Write(unit.Revision);
        writer.Write(unit.Steps.Length);
        foreach (UndoStep step in unit.Steps)
        {
            writer.Write(step.Number);
            writer.Write((byte)step.Kind);
            writer.WriteSized(step.Key.Span);
            writer.WriteSized(step.Value.Span);
            writer.Write(step.Expiry.LeaseId);
            writer.Write(step.Expiry.Until);
            writer.Write(step.Expiry.IsDeadline);
        }

        writer.Write(unit.HasEvents);
    }

    public static UndoUnit Read(BinaryReader reader)
    {
        long revision = reader.ReadInt64();
        var steps = new UndoStep[reader.ReadInt32()];
        for (int i = 0; i < steps.Length; i++)
        {
            steps[i] = new(
                reader.ReadInt64(), (ChangeKind)reader.ReadByte(), reader.ReadSized(), reader.ReadSized(),
                new(reader.ReadInt64(), reader.ReadInt64(), reader.ReadBoolean()));
        }

        return new(revision, steps, reader.ReadBoolean());
    }

    public static ChangeKind KindOf(KeyValueChange change) =>
        change.IsDelete ? ChangeKind.Deleted : change.Previous is null ? ChangeKind.Created : ChangeKind.Overwritten;
}
