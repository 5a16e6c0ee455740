using Replication.Hosting;

namespace Replication.Transport;

/// <summary>Which snapshot file is meant: two files with equal identities hold the same bytes.</summary>
/// <param name="Id">The last entry that the state in it holds.</param>
/// <param name="LengthBytes">The file's length in bytes.</param>
/// <param name="Digest">The first 8 bytes, little-endian, of the SHA-256 of its bytes. For table files, the XXH3 hash
/// of their manifest.</param>
internal readonly record struct SnapshotFileId(LogId Id, long LengthBytes, long Digest);

/// <summary>A leader has a snapshot file for a member that needs entries which are compacted. The member pulls
/// it.</summary>
internal sealed class SnapshotOffer : PeerMessage
{
    /// <summary>Creates a message.</summary>
    /// <param name="group">The group.</param>
    /// <param name="term">The leader's term.</param>
    /// <param name="file">The file.</param>
    public SnapshotOffer(GroupId group, Term term, in SnapshotFileId file)
        : base(group)
    {
        Term = term;
        File = file;
    }

    /// <summary>Gets the leader's term.</summary>
    public Term Term { get; }

    /// <summary>Gets the file.</summary>
    public SnapshotFileId File { get; }

    /// <inheritdoc/>
    public override bool IsBulk => false;

    /// <inheritdoc/>
    public override int SizeBytes => 64;

    /// <summary>Gets the length of the manifest, if the offer is for a manifest followed by its files; otherwise 0.
    /// </summary>
    internal int ManifestBytes { get; init; }
}

/// <summary>Asks for a range of an offered snapshot file, or for none: the member is still at it.</summary>
internal sealed class SnapshotRequest : PeerMessage
{
    /// <summary>Creates a message.</summary>
    /// <param name="group">The group.</param>
    /// <param name="file">The file.</param>
    /// <param name="offset">Where the range begins, in bytes.</param>
    /// <param name="length">Its length in bytes; 0 for a sign of life.</param>
    public SnapshotRequest(GroupId group, in SnapshotFileId file, long offset, int length)
        : base(group)
    {
        File = file;
        Offset = offset;
        Length = length;
    }

    /// <summary>Gets the file.</summary>
    public SnapshotFileId File { get; }

    /// <summary>Gets where the range begins, in bytes.</summary>
    public long Offset { get; }

    /// <summary>Gets the length of the range in bytes; 0 for a sign of life.</summary>
    public int Length { get; }

    /// <inheritdoc/>
    public override bool IsBulk => false;

    /// <inheritdoc/>
    public override int SizeBytes => 64;
}

/// <summary>A range of a snapshot file.</summary>
internal sealed class SnapshotChunk : PeerMessage
{
    /// <summary>Creates a message.</summary>
    /// <param name="group">The group.</param>
    /// <param name="file">The file.</param>
    /// <param name="offset">Where the range begins, in bytes.</param>
    /// <param name="bytes">Its bytes.</param>
    /// <param name="checksum">The CRC-32C of the file's digest, the offset and the bytes.</param>
    public SnapshotChunk(GroupId group, in SnapshotFileId file, long offset, ReadOnlyMemory<byte> bytes, uint checksum)
        : base(group)
    {
        File = file;
        Offset = offset;
        Bytes = bytes;
        Checksum = checksum;
    }

    /// <summary>Gets the file.</summary>
    public SnapshotFileId File { get; }

    /// <summary>Gets where the range begins, in bytes.</summary>
    public long Offset { get; }

    /// <summary>Gets the bytes.</summary>
    public ReadOnlyMemory<byte> Bytes { get; }

    /// <summary>Gets the CRC-32C of the file's digest (8 bytes), the offset (8 bytes, both little-endian) and the
    /// bytes.</summary>
    /// <remarks>For what the checksums of the network let pass.</remarks>
    public uint Checksum { get; }

    /// <inheritdoc/>
    public override bool IsBulk => true;

    /// <inheritdoc/>
    public override int SizeBytes => Bytes.Length + 64;
}

/// <summary>Ends a transfer: whoever was asked for the file has it no longer, or whoever was offered it has a state as
/// new.</summary>
internal sealed class SnapshotRefusal : PeerMessage
{
    /// <summary>Creates a message.</summary>
    /// <param name="group">The group.</param>
    /// <param name="file">The file.</param>
    public SnapshotRefusal(GroupId group, in SnapshotFileId file)
        : base(group)
    {
        File = file;
    }

    /// <summary>Gets the file.</summary>
    public SnapshotFileId File { get; }

    /// <inheritdoc/>
    public override bool IsBulk => false;

    /// <inheritdoc/>
    public override int SizeBytes => 64;
}
