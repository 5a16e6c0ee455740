using Replication.Groups.Shell;

namespace Replication.Log.Shell;

/// <summary>Holds back a chained batch that has overtaken its predecessor on the way to this node. Thread-safe.
/// </summary>
/// <remarks>This only saves retries. The session refuses a batch that is applied out of turn.</remarks>
internal sealed class ChainOrder(GroupClient group)
{
    private const int MaxRecentSessions = 1024;

    // The predecessor may be lost, or may need the memory that the waiting batch holds.
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly Dictionary<(long Session, long Sequence), TaskCompletionSource> _awaited = [];

    // The last sequence of each session. Two generations bound the memory without a clock.
    private Dictionary<long, long> _recent = [];
    private Dictionary<long, long>? _older;

    /// <summary>Notes that this node has proposed or applied a request.</summary>
    public void Passed(RequestId request)
    {
        lock (_lock)
        {
            if (_recent.Count == MaxRecentSessions)
            {
                (_older, _recent) = (_recent, []);
            }

            _recent[request.SessionId] = Math.Max(request.Sequence, LastOf(request.SessionId));
            if (_awaited.Remove((request.SessionId, request.Sequence), out TaskCompletionSource? passed))
            {
                passed.SetResult();
            }
        }
    }

    /// <summary>Waits briefly until the previous request of the session has passed.</summary>
    public async ValueTask WaitForTurnAsync(RequestId request, CancellationToken cancellationToken)
    {
        (long Session, long Sequence) previous = (request.SessionId, request.Sequence - 1);
        TaskCompletionSource? passed;
        lock (_lock)
        {
            if (previous.Sequence < request.AcknowledgedBelow || previous.Sequence <= LastOf(previous.Session))
            {
                return;
            }

            if (!_awaited.TryGetValue(previous, out passed))
            {
                _awaited[previous] = passed = new(TaskCreationOptions.RunContinuationsAsynchronously);
            }
        }

        try
        {
            await group.WaitAsync(passed.Task, MaxWait, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            lock (_lock)
            {
                _awaited.Remove(previous);
            }
        }
    }

    private long LastOf(long session) =>
        _recent.TryGetValue(session, out long last) ? last : _older?.GetValueOrDefault(session) ?? 0;
}
