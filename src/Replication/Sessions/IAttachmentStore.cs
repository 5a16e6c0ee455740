namespace Replication.Sessions;

/// <summary>The attachment of a machine's newest checkpoint, where large session results are kept instead of in
/// memory. For the machine's owner.</summary>
internal interface IAttachmentStore
{
    int Length { get; }

    /// <summary>Reads a part of the attachment. It may wait for the disk.</summary>
    byte[] Read(int offset, int length);

    /// <summary>Has the next checkpoint insert results into the attachment that it is given, at rising offsets. When
    /// that checkpoint completes, the results move there.</summary>
    void InsertIntoNext(IReadOnlyList<(int At, LargeResult Result)> results);

    /// <summary>Pins results, and returns what inserts them into an attachment later: once, on any thread.</summary>
    Func<ReadOnlyMemory<byte>> InsertLater(
        ReadOnlyMemory<byte> rest, IReadOnlyList<(int At, LargeResult Result)> results);
}
