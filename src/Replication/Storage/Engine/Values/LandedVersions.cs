using Replication.Storage.Engine.Tree;

namespace Replication.Storage.Engine.Values;

/// <summary>The versions whose records were written to the value log most recently, in order of address.</summary>
/// <remarks>Each knows its place here as a number. If it held its chunk instead, that would be a new object in many old
/// ones at a time, which the garbage collector would have to look for in all of them.</remarks>
internal sealed class LandedVersions
{
    private readonly List<LandedChunk> _chunks = [];

    // How many chunks were let go.
    private long _gone;

    /// <summary>Gets the place that the next chunk begins at.</summary>
    public long End => (_gone + _chunks.Count) * LandedChunk.Places;

    /// <summary>Gets or sets the bytes of all records that were ever added, live or dead, without framing.</summary>
    public long Bytes { get; set; }

    public void Add(LandedChunk chunk)
    {
        chunk.Start = Bytes;
        Bytes += chunk.Bytes;
        _chunks.Add(chunk);
    }

    /// <summary>Gets the first version from a place on; chunks without any are passed over.</summary>
    /// <param name="place">The place; moved to that of the version, or to the end.</param>
    /// <param name="version">The version; null if the one at this place is listed no more.</param>
    /// <returns>False at the end.</returns>
    public bool TryPeek(ref long place, out KeyVersion? version)
    {
        while (place < End)
        {
            LandedChunk chunk = _chunks[ChunkOf(place)];
            int at = (int)(place % LandedChunk.Places);
            if (at < chunk.Length && chunk.ListedBytes > 0)
            {
                version = chunk[at];
                return true;
            }

            place += LandedChunk.Places - at;
        }

        version = null;
        return false;
    }

    /// <summary>Gets the bytes of the records from a listed version to the end of the log.</summary>
    public long BytesFrom(KeyVersion version) => Bytes - _chunks[ChunkOf(version.Place)].Start - version.BytesBefore;

    /// <summary>Takes a version off the list that nobody needs any more, if it is listed.</summary>
    public void Unlist(KeyVersion version)
    {
        if (ChunkOf(version.Place) is >= 0 and int chunk && chunk < _chunks.Count)
        {
            _chunks[chunk].Unlist(version);
            _chunks[chunk].ReleaseIfEmpty();
        }
    }

    /// <summary>Takes a listed version off the list, and has it remember its position in the whole log.</summary>
    public void Detach(KeyVersion version)
    {
        version.BytesBefore += _chunks[ChunkOf(version.Place)].Start;
        Unlist(version);
    }

    /// <summary>Lets go of the chunks before a place.</summary>
    public void RemoveBefore(long place)
    {
        int count = ChunkOf(place);
        for (int at = 0; at < count; at++)
        {
            _chunks[at].EndAt(0);
        }

        _chunks.RemoveRange(0, count);
        _gone += count;
    }

    private int ChunkOf(long place) => (int)((place / LandedChunk.Places) - _gone);
}
