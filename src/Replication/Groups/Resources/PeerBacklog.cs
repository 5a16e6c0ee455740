using Replication.Hosting;

namespace Replication.Groups.Resources;

/// <summary>Counts waiting messages of all peers: those to be sent, or those received and not yet on disk. The senders'
/// windows do not bound the latter, because a peer may have more memory or an older release. Thread-safe.</summary>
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
