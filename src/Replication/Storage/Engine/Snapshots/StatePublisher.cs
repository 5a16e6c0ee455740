using Replication.Storage.Manifests;
using Replication.Storage.Tables;

namespace Replication.Storage.Engine.Snapshots;

/// <summary>Holds the state that readers see. While there is a version window or a <see cref="DataPin"/>, it also
/// holds the state after each recent entry. Thread-safe.</summary>
internal sealed class StatePublisher
{
    private const int StateBytes = 320;

    private readonly Lock _lock = new();
    private readonly Queue<(EngineState State, HybridTimestamp Until)> _past = new();
    private readonly List<HybridTimestamp> _pins = [];
    private readonly long _window;
    private volatile EngineState _current;
    private volatile bool _keepsPast;
    private volatile bool _isAbandoned;

    public StatePublisher(EngineState first, TimeSpan window)
    {
        _window = HybridTimestamp.FromUnixMilliseconds((long)window.TotalMilliseconds).Value;
        (_current, _keepsPast) = (first.Copy(), _window > 0);
        first.Tables.Retain();
    }

    public EngineState Current => _current;

    /// <summary>Gets whether an installation has replaced the owner's state, and nothing was published since.</summary>
    public bool IsAbandoned => _isAbandoned;

    /// <summary>Gets about the memory of the kept states, without their rows.</summary>
    public long PastBytes => (long)_past.Count * StateBytes;

    /// <summary>Shows readers a copy of the owner's state.</summary>
    public void Publish(EngineState applied)
    {
        PinnedManifest before = _current.Tables;
        bool hasOtherTables = applied.Tables != before;
        if (hasOtherTables)
        {
            applied.Tables.Retain();
        }

        _current = applied.Copy();
        _isAbandoned = false;
        if (hasOtherTables)
        {
            before.Dispose();
        }

        if (_keepsPast)
        {
            Prune();
        }
    }

    public void Abandon() => _isAbandoned = true;

    /// <summary>Notes that the owner's state lasted until an entry that is about to be applied.</summary>
    public void Leave(EngineState applied, HybridTimestamp until)
    {
        if (!_keepsPast)
        {
            return;
        }

        lock (_lock)
        {
            if (_keepsPast)
            {
                applied.Tables.Retain();
                _past.Enqueue((applied.Copy(), until));
            }
        }
    }

    public EngineSnapshot Capture(ReadMode scans = ReadMode.Cached)
    {
        while (true)
        {
            // It fails only after a newer state was published.
            EngineState state = _current;
            if (state.Tables.TryRetain())
            {
                return new EngineSnapshot(state, scans);
            }
        }
    }

    /// <summary>Captures the published state at a log time; null if it is not kept.</summary>
    public EngineSnapshot? CaptureAt(HybridTimestamp time, bool isPinned = false)
    {
        EngineSnapshot newest = Capture(ReadMode.Uncached);
        if (time == newest.Timestamp)
        {
            return newest;
        }

        newest.Dispose();
        if (time > newest.Timestamp || (!isPinned && time.Value < newest.Timestamp.Value - _window))
        {
            return null;
        }

        lock (_lock)
        {
            return _past.FirstOrDefault(past => time < past.Until).State is { } state && state.Timestamp <= time
                && state.Tables.TryRetain()
                ? new EngineSnapshot(state, ReadMode.Uncached)
                : null;
        }
    }

    /// <summary>Captures the published state, and keeps those of later entries until <see cref="Unpin"/>. Entries
    /// that were applied but not yet published may be missing.</summary>
    public EngineSnapshot Pin()
    {
        lock (_lock)
        {
            _keepsPast = true;
            EngineSnapshot start = Capture(ReadMode.Uncached);
            _pins.Add(start.Timestamp);
            return start;
        }
    }

    public void Unpin(HybridTimestamp start)
    {
        lock (_lock)
        {
            _pins.Remove(start);
            _keepsPast = _window > 0 || _pins.Count > 0;
            Prune();
        }
    }

    private void Prune()
    {
        lock (_lock)
        {
            EngineState current = _current;
            long floor = _pins.Select(pin => pin.Value).Append(current.Timestamp.Value - _window).Min();
            while (_past.TryPeek(out (EngineState State, HybridTimestamp Until) oldest)
                && (!_keepsPast || oldest.Until.Value <= floor
                    || oldest.State.Tables.Manifest.PurgedIndex != current.Tables.Manifest.PurgedIndex
                    || oldest.State.Tables.Manifest.Generation != current.Tables.Manifest.Generation))
            {
                _past.Dequeue().State.Tables.Dispose();
            }
        }
    }
}
