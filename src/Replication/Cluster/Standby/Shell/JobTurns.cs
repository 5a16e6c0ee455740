using System.Diagnostics.CodeAnalysis;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Standby.Shell;

/// <summary>Has this node's hosted jobs release their locks before a switchover drains. Thread-safe.</summary>
/// <remarks>Otherwise the new primary's jobs would wait until the copied leases end.</remarks>
[SuppressMessage("Design", "CA1001", Justification = "The token source has neither a timer nor a wait handle.")]
internal sealed class JobTurns(StandbyContext context)
{
    // The primary repeats its request until it drains, after which no job gets a lock anyway.
    private static readonly TimeSpan StopTime = TimeSpan.FromSeconds(2);

    private readonly Lock _gate = new();
    private CancellationTokenSource _yield = new();
    private Instant? _stoppedUntil;
    private int _running;

    /// <summary>Begins a turn, which ends when the result is disposed. Null while a switchover is about to drain.
    /// </summary>
    /// <param name="yield">Fires when one is.</param>
    public IDisposable? TryBegin(out CancellationToken yield)
    {
        lock (_gate)
        {
            if (_stoppedUntil is { } until && context.Now >= until)
            {
                (_yield, _stoppedUntil) = (new(), null);
            }

            yield = _yield.Token;
            _running += _stoppedUntil is null ? 1 : 0;
            return _stoppedUntil is null ? new Turn(this) : null;
        }
    }

    /// <summary>Ends all turns, and allows none for a moment. Returns how many have yet to end.</summary>
    public int Stop()
    {
        lock (_gate)
        {
            _stoppedUntil = context.Now + StopTime;
            _ = _yield.CancelAsync();
            return _running;
        }
    }

    private sealed class Turn(JobTurns owner) : IDisposable
    {
        private bool _isOver;

        public void Dispose()
        {
            lock (owner._gate)
            {
                owner._running -= _isOver ? 0 : 1;
                _isOver = true;
            }
        }
    }
}
