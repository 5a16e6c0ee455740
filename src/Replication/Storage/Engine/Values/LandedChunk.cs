using Replication.Storage.Engine.Tree;

namespace Replication.Storage.Engine.Values;

/// <summary>Versions whose records follow each other in the value log.</summary>
/// <param name="length">How many records, at most until <see cref="EndAt"/>.</param>
/// <param name="firstPlace">The place of the first one.</param>
internal sealed class LandedChunk(int length, long firstPlace)
{
    /// <summary>So many places each chunk takes in <see cref="LandedVersions"/>, however few records it
    /// has.</summary>
    public const int Places = VersionBlocks.Length;

    private KeyVersion?[] _versions = VersionBlocks.Rent(length);

    /// <summary>Gets how many records it has.</summary>
    public int Length => _versions.Length;

    /// <summary>Gets the bytes of records whose versions are listed.</summary>
    public long ListedBytes { get; private set; }

    /// <summary>Gets the bytes of records whose versions were ever listed.</summary>
    public long Bytes { get; private set; }

    /// <summary>Gets or sets what <see cref="LandedVersions.Bytes"/> was when the chunk was added.</summary>
    public long Start { get; set; }

    /// <summary>Gets a version; null if it isn't listed, or no more.</summary>
    public KeyVersion? this[int at] => _versions[at];

    /// <summary>Gets how many chunks so many versions need.</summary>
    public static int CountFor(int versions) => (versions + Places - 1) / Places;

    /// <summary>Makes as many chunks as versions need.</summary>
    /// <param name="versions">In order of address.</param>
    /// <param name="firstPlace">The place that the first one gets.</param>
    public static IReadOnlyList<LandedChunk> Of(KeyVersion[] versions, long firstPlace)
    {
        LandedChunkBuilder chunks = new(firstPlace);
        Array.ForEach(versions, chunks.Add);
        return chunks.Finish();
    }

    /// <summary>Lists a version, and gives it its place.</summary>
    /// <param name="at">The number of its record in this chunk.</param>
    /// <param name="version">The version.</param>
    public void List(int at, KeyVersion version)
    {
        version.Place = firstPlace + at;
        _versions[at] = version;
        int bytes = ValueRecord.SizeOf(version);
        ListedBytes += bytes;
        Bytes += bytes;
    }

    /// <summary>There are no more records than so many.</summary>
    public void EndAt(int length)
    {
        KeyVersion?[] all = _versions;
        if (length < all.Length)
        {
            _versions = all[..length];
            VersionBlocks.Return(all);
        }
    }

    /// <summary>Takes a version off the list that nobody needs any more.</summary>
    public void Unlist(KeyVersion version)
    {
        int at = (int)(version.Place % Places);
        if (at < Length && ReferenceEquals(_versions[at], version))
        {
            _versions[at] = null;
            ListedBytes -= ValueRecord.SizeOf(version);
        }
    }

    /// <summary>Frees the list if no version is left in it. Nothing may be listed afterwards.</summary>
    public void ReleaseIfEmpty()
    {
        if (ListedBytes == 0)
        {
            EndAt(0);
        }
    }
}
