using System.IO.Hashing;
using System.Numerics;

namespace Replication.Storage.Engine.Tree;

/// <summary>Finds keys of a tree's newest root without the way down, of which most steps miss the processor's
/// caches.</summary>
/// <remarks>
/// It need not hold every key: four places share what hashes alike, and a fifth key takes the place of another. As
/// the tree grows it starts over, empty, so that no single write pays for it. For the tree's owner.
/// </remarks>
internal sealed class KeyCache
{
    /// <summary>The most keys that one call of <see cref="Fetch"/> takes.</summary>
    public const int FetchKeysMax = Prefetch.TogetherMax;

    private const int Ways = 4;
    private const int PlacesMax = 1 << 30;
    private const int ShrinkAbove = 4096;
    private Place[] _places = new Place[4 * Ways];

    public static uint HashOf(ReadOnlySpan<byte> key) => (uint)XxHash3.HashToUInt64(key);

    /// <summary>Finds a key.</summary>
    /// <returns>The key; null if it isn't here.</returns>
    public TreeKey? Find(ReadOnlySpan<byte> key, uint hash)
    {
        foreach (ref readonly Place place in SetOf(hash))
        {
            if (place.Hash == hash && place.Key is { } found && key.SequenceEqual(found.Bytes))
            {
                return found;
            }
        }

        return null;
    }

    /// <summary>Has the processor fetch what writes of keys read: the places of their hashes, the keys there, and their
    /// newest versions.</summary>
    /// <param name="hashes">At most <see cref="FetchKeysMax"/>.</param>
    public void Fetch(ReadOnlySpan<uint> hashes)
    {
        foreach (uint hash in hashes)
        {
            Span<Place> set = SetOf(hash);
            Prefetch.At(in set[0]);
            Prefetch.At(in set[Ways - 1]);
        }

        Prefetch.Together<TreeKey> room = default;
        Span<TreeKey?> keys = room[..hashes.Length];
        for (int i = 0; i < keys.Length; i++)
        {
            keys[i] = Guess(hashes[i]);
        }

        Prefetch.Objects(keys);
        foreach (TreeKey? key in keys)
        {
            Prefetch.Object(key?.Bytes);
            Prefetch.Object(key?.Newest, KeyVersion.ObjectBytes);
        }

        // What has not arrived is waited for here, for all keys at once, and not by each write in turn.
        int read = 0;
        foreach (TreeKey? key in keys)
        {
            read += key?.Newest is { } newest ? key.Bytes.Length + newest.ValueBytes : 0;
        }

        Prefetch.Keep(read);
    }

    /// <summary>Takes a key in, or another object for it in the place of the one before.</summary>
    /// <param name="key">The key.</param>
    /// <param name="keys">How many keys of the tree are not packed.</param>
    public void Set(TreeKey key, long keys)
    {
        // Were it fuller, sets would often have more keys than places, and each of those would cost a way down.
        if (keys > _places.Length / 2 && _places.Length < PlacesMax)
        {
            _places = new Place[Math.Min(BitOperations.RoundUpToPowerOf2((ulong)keys * 2), PlacesMax)];
        }

        Span<Place> set = SetOf(key.Hash);
        ref Place target = ref set[(int)(key.Hash >> 30)];
        foreach (ref Place place in set)
        {
            if (place.Hash == key.Hash && place.Key is { } same && key.Bytes.AsSpan().SequenceEqual(same.Bytes))
            {
                target = ref place;
                break;
            }

            if (place.Key is null)
            {
                target = ref place;
            }
        }

        target = new Place(key.Hash, key);
    }

    /// <summary>Lets go of a key that was removed or packed.</summary>
    public void Remove(TreeKey key)
    {
        foreach (ref Place place in SetOf(key.Hash))
        {
            if (ReferenceEquals(place.Key, key))
            {
                place = default;
            }
        }
    }

    /// <summary>Starts over with a smaller table once most keys are deleted.</summary>
    /// <param name="keys">How many keys of the tree are not packed.</param>
    public void Shrink(long keys)
    {
        if (keys < _places.Length / 8 && _places.Length > ShrinkAbove)
        {
            _places = new Place[_places.Length / 2];
        }
    }

    // Another key may have the same hash.
    private TreeKey? Guess(uint hash)
    {
        foreach (ref readonly Place place in SetOf(hash))
        {
            if (place.Hash == hash)
            {
                return place.Key;
            }
        }

        return null;
    }

    private Span<Place> SetOf(uint hash) =>
        _places.AsSpan((int)(hash & (uint)((_places.Length / Ways) - 1)) * Ways, Ways);

    private readonly record struct Place(uint Hash, TreeKey? Key);
}
