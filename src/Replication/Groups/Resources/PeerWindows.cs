using Replication.Raft.Primitives;

namespace Replication.Groups.Resources;

/// <summary>Limits one kind of data that all groups have in flight between this node and each peer. Every peer has
/// its own window, so that a stalled one delays no other. Thread-safe.</summary>
/// <param name="maxBytes">What the windows have together.</param>
internal sealed class PeerWindows(long maxBytes = long.MaxValue)
{
    private readonly Lock _lock = new();
    private readonly SortedDictionary<NodeId, MemoryQueue> _windows = [];

    public bool IsLimited => maxBytes < long.MaxValue;

    /// <summary>Gets what each group may have in flight without being counted, so that small writes never wait.
    /// </summary>
    public long FreeBytes { get; } = Math.Min(4 << 10, maxBytes / 16);

    public MemoryQueue Of(NodeId peer)
    {
        lock (_lock)
        {
            if (!_windows.TryGetValue(peer, out MemoryQueue? found))
            {
                _windows.Add(peer, found = new MemoryQueue());
                foreach (MemoryQueue window in _windows.Values)
                {
                    window.MaxBytes = maxBytes / Math.Max(2, _windows.Count);
                }
            }

            return found;
        }
    }
}
