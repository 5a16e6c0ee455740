namespace Replication.Sessions;

/// <summary>A session's result that is in memory only until a checkpoint holds it.</summary>
internal sealed class LargeResult(IAttachmentStore store, int length)
{
    public const int MinBytes = 512;

    public int Length => length;

    /// <summary>Gets or sets the result; null once it is at <see cref="Offset"/> in the attachment.</summary>
    public byte[]? Bytes { get; set; }

    public int Offset { get; set; }

    public LargeResult Copy() => new(store, length) { Bytes = Bytes, Offset = Offset };

    public byte[] Read() => Bytes ?? store.Read(Offset, length);
}
