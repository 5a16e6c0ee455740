namespace Replication.Sessions;

/// <summary>The latest large results of stamped writes in all groups of a node. Thread-safe.</summary>
/// <remarks>It is not replicated, and never decides whether a write executes. Every replica computes each result, so
/// the next leader normally has it.</remarks>
internal sealed class ResultCache(long maxBytes)
{
    private const int OverheadBytes = 160;

    private readonly Lock _gate = new();
    private readonly Dictionary<(object Group, LogId Entry), byte[]> _results = [];
    private readonly Queue<(object Group, LogId Entry)> _order = [];
    private long _bytes;

    public void Add(object group, LogId entry, ReadOnlySpan<byte> result)
    {
        if (result.Length > maxBytes / 2)
        {
            return;
        }

        byte[] copy = result.ToArray();
        lock (_gate)
        {
            if (_results.TryAdd((group, entry), copy))
            {
                _order.Enqueue((group, entry));
                _bytes += copy.Length + OverheadBytes;
            }

            while (_bytes > maxBytes)
            {
                _results.Remove(_order.Dequeue(), out byte[]? oldest);
                _bytes -= oldest!.Length + OverheadBytes;
            }
        }
    }

    public byte[]? Find(object group, LogId entry)
    {
        lock (_gate)
        {
            return _results.GetValueOrDefault((group, entry));
        }
    }
}
