using System.Buffers.Binary;
using System.Security.Cryptography;
using Replication.Errors;
using Replication.Hosting;

namespace Replication.Groups.Snapshots;

/// <summary>A file that is read front to back once, and tells the digest of what was read.</summary>
internal sealed class HashedFile : IFile
{
    private const string Why = "A file that is checked is read only.";
    private readonly IncrementalHash _hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);

    /// <summary>Gets or sets the file, which its owner opens and closes: it may be another opening of it each
    /// time.</summary>
    public IFile Source { get; set; } = null!;

    public long Length => Source.Length;

    public long ReadBytes { get; private set; }

    public int Read(long offset, Span<byte> destination)
    {
        Invariant.Check(offset == ReadBytes, "a file that is checked is read front to back");
        int read = Source.Read(offset, destination);
        _hash.AppendData(destination[..read]);
        ReadBytes += read;
        return read;
    }

    /// <summary>Gets the first 8 bytes of the SHA-256 of what was read.</summary>
    public long TakeDigest()
    {
        Span<byte> hash = stackalloc byte[SHA256.HashSizeInBytes];
        _hash.GetHashAndReset(hash);
        return BinaryPrimitives.ReadInt64LittleEndian(hash);
    }

    public void Dispose() => _hash.Dispose();

    public void Write(long offset, ReadOnlySpan<byte> source) => throw new NotSupportedException(Why);

    public void Sync() => throw new NotSupportedException(Why);

    public void DropCache() => throw new NotSupportedException(Why);

    public void SetLength(long length) => throw new NotSupportedException(Why);
}
