using Replication.Backup.Format;

namespace Replication.Patterns.Undo;

/// <summary>The revisions or times to undo. Both ends are included.</summary>
/// <param name="First">A revision, or the value of a timestamp.</param>
/// <param name="Last">The same for the end.</param>
/// <param name="IsTime">Whether the ends are timestamps.</param>
internal readonly record struct UndoRange(long First, long Last, bool IsTime)
{
    public bool StartsAfter(long revision, HybridTimestamp time) => (IsTime ? time.Value : revision) < First;

    public bool EndsBefore(long revision, HybridTimestamp time) => (IsTime ? time.Value : revision) > Last;
}

/// <summary>What a <see cref="StoreUndo"/> brings back.</summary>
/// <param name="Range">When the mistake was made.</param>
internal sealed record UndoOptions(UndoRange Range)
{
    /// <summary>Gets the keys. A transaction that changed one of them is undone with its other keys.</summary>
    public KeyRange Keys { get; init; }

    /// <summary>Gets whether revisions that wrote any value are left alone.</summary>
    public bool DeletesOnly { get; init; }

    /// <summary>Gets whether each key of a transaction is undone on its own.</summary>
    public bool Split { get; init; }

    public bool DryRun { get; init; }

    /// <summary>Gets the backups that supply what the store's history no longer has; null for none.</summary>
    public BackupLocation? Backups { get; init; }

    /// <summary>Gets whether a backup's keys stand in for history that no backup has.</summary>
    public bool AllowUnproven { get; init; }
}
