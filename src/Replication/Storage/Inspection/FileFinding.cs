namespace Replication.Hosting;

/// <summary>Something in a data directory that is not as a node leaves it when it stops.</summary>
/// <param name="Kind">How bad it is.</param>
/// <param name="File">The file, relative to the data directory.</param>
/// <param name="Offset">Where in the file, in bytes.</param>
/// <param name="Description">What is wrong there, with the values.</param>
public sealed record FileFinding(FileFindingKind Kind, string File, long Offset, string Description)
{
    /// <inheritdoc cref="StorageCorruptedException.IsDropMark"/>
    internal bool IsDropMark { get; init; }
}

/// <summary>How bad it is what an inspection found.</summary>
public enum FileFindingKind
{
    /// <summary>A file that a crash left half written. It counts for nothing, and the next start replaces it.</summary>
    Leftover = 1,

    /// <summary>The end of a write that a crash cut short and that was never confirmed. The next start cuts
    /// it.</summary>
    TornTail = 2,

    /// <summary>Something that was durable is not there any more, or another. The node doesn't start.</summary>
    Damage = 3,
}
