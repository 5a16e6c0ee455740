using Replication.Codecs;

namespace Replication.Primitives;

/// <summary>The numbers that a row has beside its value. All zero for a key written in format 1.</summary>
internal readonly record struct KeyRevisions(long Create, long Mod, long Changes, long Lease)
{
    public const int Bytes = 4 * sizeof(long);

    public bool IsEmpty => (Create | Mod | Changes | Lease) == 0;

    public static KeyRevisions Read(ReadOnlySpan<byte> source) => new(
        LittleEndian.At(source, 0), LittleEndian.At(source, 1), LittleEndian.At(source, 2), LittleEndian.At(source, 3));

    public void Write(Span<byte> destination) => LittleEndian.Write(ref destination, Create, Mod, Changes, Lease);

    /// <summary>A key from before revisions takes its version as create and mod revision.</summary>
    public KeyRevisions OrUpgradedFrom(LogIndex version) => IsEmpty ? new(version.Value, version.Value, 1, 0) : this;
}
