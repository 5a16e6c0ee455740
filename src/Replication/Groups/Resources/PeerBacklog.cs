using Replication.Transport;

namespace Replication.Groups.Resources;

/// <summary>Counts the payloads from peers that wait for an executor or for the write-ahead log. The senders' windows
/// do not bound them, because a peer may have more memory or an older release. Thread-safe.</summary>
internal sealed class PeerBacklog(long maxBytes = long.MaxValue)
{
    private const int MinCountedBytes = 1 << 10;

    private long _bytes;

    public bool IsFull => Volatile.Read(ref _bytes) >= maxBytes;

    public static int SizeOf(PeerMessage message) => message.SizeBytes is >= MinCountedBytes and int size ? size : 0;

    public void Add(long bytes)
    {
        if (bytes != 0)
        {
            Interlocked.Add(ref _bytes, bytes);
        }
    }
}
