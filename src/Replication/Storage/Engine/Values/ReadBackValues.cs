using System.Collections.Concurrent;
using Replication.Storage.Engine.Tree;

namespace Replication.Storage.Engine.Values;

/// <summary>Values that were read back from the value log and stay in memory for the next reader; the oldest go first.
/// Callable from any thread.</summary>
/// <param name="bytesMax">The most bytes of durable values in memory, the owner's included.</param>
/// <param name="share">The engine's share of a host-wide budget; null if there is none.</param>
internal sealed class ReadBackValues(long bytesMax, CacheBudget.Share? share = null)
{
    // What a version takes beside its key and value, alive or not.
    private const int VersionBytes = 208;

    // A call never waits for long.
    private const int StepsMax = 1024;
    private readonly ConcurrentQueue<KeyVersion> _versions = new();
    private long _bytes;
    private long _ownersBytes;

    /// <summary>Gets the bytes of values and versions here; also of those that were given up since for another
    /// reason.</summary>
    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>Gets the current limit for all cached values of the engine.</summary>
    public long BytesMax => Math.Min(bytesMax, share?.BytesMax ?? bytesMax);

    /// <summary>Keeps a value in memory.</summary>
    /// <param name="version">What was read.</param>
    /// <param name="value">Its value, in an array of its own.</param>
    public void Keep(KeyVersion version, byte[] value)
    {
        version.Keep(value);
        Interlocked.Add(ref _bytes, BytesOf(version));
        _versions.Enqueue(version);

        // One large value may have to displace thousands of small ones.
        EvictOldest(StepsMax + (BytesOf(version) / VersionBytes));
    }

    /// <summary>Makes room for values that were written.</summary>
    /// <param name="ownersBytes">How many bytes of durable ones the owner has in memory.</param>
    public void MakeRoomFor(long ownersBytes)
    {
        Volatile.Write(ref _ownersBytes, ownersBytes);
        EvictOldest(StepsMax);
    }

    private static int BytesOf(KeyVersion version) => VersionBytes + version.KeyBytes + version.ValueBytes;

    private void EvictOldest(int stepsMax)
    {
        long limit = BytesMax;
        for (int steps = 0; steps < stepsMax && Bytes + Volatile.Read(ref _ownersBytes) > limit
            && _versions.TryDequeue(out KeyVersion? version); steps++)
        {
            // It was read from the log, so it is durable there.
            version.Evict();
            Interlocked.Add(ref _bytes, -BytesOf(version));
        }

        share?.Report(Bytes + Volatile.Read(ref _ownersBytes));
    }
}
