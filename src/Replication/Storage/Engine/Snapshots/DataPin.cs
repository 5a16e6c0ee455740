using System.Buffers.Binary;
using System.Security.Cryptography;
using Replication.Hosting;
using Replication.Primitives;

namespace Replication.Storage.Engine.Snapshots;

/// <summary>Keeps every state of an engine readable from now on, so that replicas that move at different speeds can
/// hash the same one. For one thread at a time.</summary>
/// <remarks>Flushed memtables are retained meanwhile, so the owner disposes it when <see cref="HoldsTooMuch"/>.
/// </remarks>
internal sealed class DataPin(IKeyValueEngine engine, long maxBytes = DataPin.MaxRetainedBytes) : IDisposable
{
    public const int MaxPageKeys = 1 << 15;
    public const int MaxPageBytes = 8 << 20;
    public const long MaxRetainedBytes = 64 << 20;

    private readonly long _retainedBefore = RetainedBytesOf(engine);

    /// <summary>Gets the earliest state that can be hashed.</summary>
    public IKeyValueSnapshot Start { get; } = (engine as LsmEngine)?.Published.Pin() ?? engine.CaptureSnapshot();

    public bool HoldsTooMuch => RetainedBytesOf(engine) - _retainedBefore > maxBytes;

    /// <summary>Tells whether the engine has published all entries up to a log time.</summary>
    public bool HasReached(HybridTimestamp time)
    {
        using IKeyValueSnapshot newest = engine.CaptureSnapshot();
        return newest.Timestamp >= time;
    }

    /// <summary>Hashes one page of keys as of a log time. It may read the disk.</summary>
    /// <param name="time">The log time.</param>
    /// <param name="from">The first key.</param>
    /// <param name="maxKeys">The most keys of the page.</param>
    /// <param name="mustStop">Asked for each key.</param>
    /// <param name="scan">Lists other rows than the user's keys, from a key on.</param>
    /// <returns>Null if that state is not available, or if it had to stop.</returns>
    public PageHash? Hash(
        HybridTimestamp time, ReadOnlyMemory<byte> from, int maxKeys, Func<bool> mustStop,
        Func<IKeyValueSnapshot, ReadOnlyMemory<byte>, IEnumerable<KeyValueRecord>>? scan = null)
    {
        using IKeyValueSnapshot? later = engine is LsmEngine own
            ? own.Published.CaptureAt(time, isPinned: true)
            : time == Start.Timestamp ? null : engine.CaptureSnapshotAt(time);
        if ((later ?? (time == Start.Timestamp ? Start : null)) is not { } state)
        {
            return null;
        }

        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        (int keys, long bytes) = (0, 0);
        foreach (KeyValueRecord record in scan?.Invoke(state, from) ?? state.Scan(from, default))
        {
            if (mustStop())
            {
                return null;
            }

            if (keys == maxKeys || bytes >= MaxPageBytes)
            {
                return new(hash.GetHashAndReset(), keys, record.Key);
            }

            Append(hash, record);
            (keys, bytes) = (keys + 1, bytes + record.Key.Length + record.Value.Length);
        }

        return new(hash.GetHashAndReset(), keys, default);
    }

    public void Dispose()
    {
        (engine as LsmEngine)?.Published.Unpin(Start.Timestamp);
        Start.Dispose();
    }

    private static long RetainedBytesOf(IKeyValueEngine engine) =>
        engine is LsmEngine own ? own.TotalMemtableBytes + own.Published.PastBytes : 0;

    // Nodes of different releases compare the result, so this layout and the page limits are part of the protocol.
    private static void Append(IncrementalHash hash, in KeyValueRecord record)
    {
        Span<byte> head = stackalloc byte[16 + KeyRevisions.Bytes];
        BinaryPrimitives.WriteInt32LittleEndian(head, record.Key.Length);
        BinaryPrimitives.WriteInt32LittleEndian(head[4..], record.Value.Length);
        BinaryPrimitives.WriteInt64LittleEndian(head[8..], record.Version.Value);
        record.Revisions.Write(head[16..]);
        hash.AppendData(head);
        hash.AppendData(record.Key.Span);
        hash.AppendData(record.Value.Span);
    }
}

/// <summary>The hash of consecutive keys.</summary>
/// <param name="Hash">Their SHA-256.</param>
/// <param name="Keys">How many they are.</param>
/// <param name="Next">The key that follows them; empty if none does.</param>
internal sealed record PageHash(byte[] Hash, int Keys, ReadOnlyMemory<byte> Next);
