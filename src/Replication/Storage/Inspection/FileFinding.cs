namespace Replication.Hosting;

/// <summary>A trace of a crash, or damage, in a data directory.</summary>
/// <param name="Kind">Its severity.</param>
/// <param name="File">The file, relative to the data directory.</param>
/// <param name="Offset">Where in the file, in bytes.</param>
/// <param name="Description">What is wrong there, with the values.</param>
public sealed record FileFinding(FileFindingKind Kind, string File, long Offset, string Description)
{
    /// <inheritdoc cref="StorageCorruptedException.IsDropMark"/>
    internal bool IsDropMark { get; init; }
}

/// <summary>The severity of a <see cref="FileFinding"/>.</summary>
public enum FileFindingKind
{
    /// <summary>A partial file from a crash. It is harmless, and the next start replaces it.</summary>
    Leftover = 1,

    /// <summary>An unacknowledged write that a crash interrupted. The next start truncates it.</summary>
    TornTail = 2,

    /// <summary>Durable data is changed or missing. The node will not start.</summary>
    Damage = 3,
}
