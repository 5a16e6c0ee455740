using Replication.Raft.Primitives;

namespace Replication.Backup.Creating;

/// <summary>Remembers when each recent backup first reached this node. Thread-safe.</summary>
internal sealed class BackupStarts
{
    private const int Capacity = 16;

    private readonly OrderedDictionary<long, Instant> _starts = [];

    /// <summary>Gets a moment at which a backup had begun. One without an id, or a forgotten one, begins now.</summary>
    public Instant Note(long backup, Instant now)
    {
        lock (_starts)
        {
            if (backup != 0 && _starts.TryAdd(backup, now) && _starts.Count > Capacity)
            {
                _starts.RemoveAt(0);
            }

            return _starts.GetValueOrDefault(backup, now);
        }
    }
}
