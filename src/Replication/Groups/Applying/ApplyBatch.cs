using System.Runtime.InteropServices;
using Replication.Groups.Persistence;
using Replication.Primitives;
using Replication.Raft.Primitives;

namespace Replication.Groups.Applying;

/// <summary>Executes an entry and returns its result, if that is to be kept.</summary>
internal delegate ReadOnlyMemory<byte> EntryExecution(in LogEntry entry, bool keepsResult);

/// <summary>Committed entries that a <see cref="MachineWorker"/> applies, and their results.</summary>
/// <remarks>The worker owns both lists while <see cref="IsRunning"/>, the executor otherwise.</remarks>
internal sealed class ApplyBatch
{
    // After this time the batch ends with the current entry, so that responses and queries don't wait for the rest.
    private static readonly TimeSpan TimeSlice = TimeSpan.FromMilliseconds(20);
    private readonly List<LogEntry> _entries = [];
    private readonly List<ReadOnlyMemory<byte>> _results = [];
    private volatile bool _isInterrupted;
    private bool _keepsResults;
    private Instant _startedAt;

    public bool IsRunning { get; private set; }

    /// <summary>Gets when <see cref="Interrupt"/> is due.</summary>
    public Instant Deadline => IsRunning && !_isInterrupted ? _startedAt + TimeSlice : Instant.Never;

    /// <summary>Gets the entries that the last run executed.</summary>
    public ReadOnlySpan<LogEntry> Executed => CollectionsMarshal.AsSpan(_entries)[.._results.Count];

    /// <summary>Gets the results of <see cref="Executed"/>.</summary>
    public ReadOnlySpan<ReadOnlyMemory<byte>> Results => CollectionsMarshal.AsSpan(_results);

    /// <summary>Gets whether entries are left, executed or not.</summary>
    public bool HasRemainder => _entries.Count > 0;

    public long PayloadBytes => _entries.Sum(static entry => (long)entry.Payload.Length);

    /// <summary>Takes the next entries, unless an interrupted run left some.</summary>
    public void Start(
        GroupLog log, LogIndex first, LogIndex last, GroupSettings settings, Instant now, bool keepsResults)
    {
        (IsRunning, _isInterrupted, _startedAt, _keepsResults) = (true, false, now, keepsResults);
        if (HasRemainder)
        {
            return;
        }

        long bytes = 0;
        for (LogIndex index = first;
            index <= last && _entries.Count < settings.ApplyEntriesMax && bytes < settings.ApplyBytesMax;
            index = index.Next())
        {
            _entries.Add(log.Get(index));
            PooledBuffer.Retain(_entries[^1].Payload);
            bytes += log.PayloadBytes(index);
        }
    }

    /// <summary>Executes at least one entry; called on the worker.</summary>
    public void Run(EntryExecution execute, Func<bool> isFull)
    {
        foreach (ref readonly LogEntry entry in CollectionsMarshal.AsSpan(_entries))
        {
            _results.Add(execute(entry, _keepsResults));
            if (_isInterrupted || isFull())
            {
                return;
            }
        }
    }

    public void Interrupt() => _isInterrupted = true;

    public void Finished() => IsRunning = false;

    /// <summary>Returns true once for each <paramref name="limit"/> that a single run lasts.</summary>
    public bool CheckStuck(Instant now, TimeSpan limit)
    {
        bool isStuck = IsRunning && _isInterrupted && now - _startedAt >= limit;
        _startedAt = isStuck ? now : _startedAt;
        return isStuck;
    }

    public void RemoveExecuted() => Remove(_results.Count);

    public void TrimExcess()
    {
        if (!IsRunning)
        {
            _entries.TrimExcess();
            _results.TrimExcess();
        }
    }

    /// <summary>Drops the remainder, because it must wait or a snapshot replaces the state.</summary>
    public void DropRemainder() => Remove(_entries.Count);

    private void Remove(int count)
    {
        foreach (ref readonly LogEntry entry in CollectionsMarshal.AsSpan(_entries)[..count])
        {
            PooledBuffer.Release(entry.Payload);
        }

        _entries.RemoveRange(0, count);
        _results.Clear();
    }
}
