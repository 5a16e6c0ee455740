using System.Collections.Concurrent;

namespace Replication.Invoking;

/// <summary>Keeps one handle for each name, so that its callers share its writer id and its limits on lease grants and
/// lock contenders. Thread-safe.</summary>
internal sealed class HandleCache<THandle>(Func<string, THandle> create)
{
    // Names come from callers and need not exist. Beyond this number, each caller gets a handle of its own.
    private const int MaxHandles = 16_384;

    private readonly ConcurrentDictionary<string, THandle> _handles = [];

    public THandle this[string group]
    {
        get
        {
            ArgumentException.ThrowIfNullOrEmpty(group);
            return _handles.TryGetValue(group, out THandle? known) ? known
                : _handles.Count < MaxHandles ? _handles.GetOrAdd(group, create)
                : create(group);
        }
    }
}
