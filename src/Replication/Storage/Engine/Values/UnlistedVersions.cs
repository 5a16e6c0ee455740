using Replication.Storage.Engine.Tree;

namespace Replication.Storage.Engine.Values;

/// <summary>The live versions whose records lie before all those of <see cref="LandedVersions"/>. Their values are on
/// disk only. For the engine's owner.</summary>
/// <remarks>Nearly all are packed into the trees. A version stays an object while it is one of several of its key,
/// because readers of earlier moments follow the links between them.</remarks>
/// <param name="trees">The tree of each key space.</param>
internal sealed class UnlistedVersions(VersionTree[] trees)
{
    private readonly SortedSet<KeyVersion> _unpacked =
        new(Comparer<KeyVersion>.Create(static (one, other) => one.Address.CompareTo(other.Address)));

    /// <summary>Gets the approximate memory that packing all keys would free.</summary>
    public long UnpackedBytes => trees[0].UnpackedBytes + trees[1].UnpackedBytes + trees[2].UnpackedBytes;

    /// <summary>Gets the version with the lowest address, or a copy of it; null if there is none.</summary>
    public KeyVersion? Oldest
    {
        get
        {
            KeyVersion? oldest = _unpacked.Min;
            foreach (VersionTree tree in trees)
            {
                if (tree.OldestPacked is { } packed && (oldest is null || packed.Address < oldest.Address))
                {
                    oldest = packed;
                }
            }

            return oldest;
        }
    }

    /// <summary>Adds a version, or takes note that the links of one have changed.</summary>
    public void Keep(KeyVersion version)
    {
        if (version.IsSuperseded || version.Older is not null)
        {
            version.IsUnlisted = true;
            _unpacked.Add(version);
        }
        else
        {
            Remove(version);
            trees[(int)version.Space].Pack(version);
        }
    }

    /// <summary>Removes a version that is an object, if it is here.</summary>
    public void Remove(KeyVersion version)
    {
        if (version.IsUnlisted)
        {
            version.IsUnlisted = false;
            _unpacked.Remove(version);
        }
    }

    /// <summary>Removes <see cref="Oldest"/>, and unpacks it if needed.</summary>
    /// <returns>The tree's object for it; null if there is none.</returns>
    public KeyVersion? TakeOldest()
    {
        if (Oldest is not { } oldest)
        {
            return null;
        }

        KeyVersion version = oldest == _unpacked.Min
            ? oldest
            : trees[(int)oldest.Space].Slot(oldest.Key, KeyCache.HashOf(oldest.Key), out _)!;
        Remove(version);
        return version;
    }
}
