namespace Replication.Sessions;

/// <summary>One attempt of a <see cref="WriteStamp"/>, as the log holds it. The default value means no stamp.</summary>
/// <remarks>A first attempt with history 0 is valid in any history. A node uses that for the writes that it stamps
/// itself, since its own replica may lag. A resent attempt with history 0 never executes.</remarks>
internal readonly record struct WriteAttempt(
    long Writer, long Sequence, long Principal, WriteBasis Basis, bool IsResent = false)
{
    public bool IsNone => Writer == 0;

    /// <summary>Tells whether two attempts can share an entry.</summary>
    public bool MergesWith(in WriteAttempt other) =>
        IsNone == other.IsNone && !IsResent && !other.IsResent && Basis.History == other.Basis.History;

    /// <summary>Tells whether this attempt extends the <see cref="StampRun"/> that ends with another.</summary>
    public bool Follows(in WriteAttempt other) =>
        Writer == other.Writer && Sequence == other.Sequence + 1 && Principal == other.Principal;
}
