using Grpc.Core;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Remote;

/// <summary>Whether a node responds and is ready. Runs one health check at a time. Thread-safe.</summary>
/// <remarks>A frozen node still accepts connections and requests, and a write sent to it cannot be retried elsewhere.
/// So calls go only to a node that has responded recently.</remarks>
internal sealed class EndpointHealth(NodeProbe probe, TimeSpan connectTimeout, Action reconnect, TimeProvider time)
{
    /// <summary>How often a node in use is checked.</summary>
    public static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan MinCheckInterval = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan MinNotReadyInterval = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan MinReconnectInterval = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan MaxSilence = CheckInterval * 1.5;

    private readonly Lock _lock = new();
    private readonly LastEvent _responded = new(time);
    private readonly LastEvent _checked = new(time);
    private readonly LastEvent _reconnected = new(time);
    private TaskCompletionSource? _check;
    private volatile State _state;
    private volatile CallException? _failure;

    /// <summary>Raised when the node has listed the members of its cluster.</summary>
    public event Action<IEnumerable<NodeHint>>? MembersListed;

    private enum State
    {
        Unknown,
        Ready,
        NotReady,
        Unreachable,
    }

    /// <summary>Gets whether the node has responded to a check or a call recently.</summary>
    public bool IsResponsive => _responded.IsWithin(MaxSilence);

    /// <summary>Gets whether the node is responsive and its last check found it ready.</summary>
    public bool IsReady => _state == State.Ready && IsResponsive;

    /// <summary>Gets whether the last check found the node unreachable or not ready.</summary>
    public bool IsSuspect => _state is State.NotReady or State.Unreachable;

    /// <summary>Gets whether the node has stayed silent until the deadline of a check.</summary>
    public bool IsSilent => _failure?.StatusCode == StatusCode.DeadlineExceeded && !IsResponsive;

    /// <summary>Gets why the last check failed; null if it did not.</summary>
    public CallException? Failure => _failure;

    public RoundTrips RoundTrips { get; } = new();

    /// <summary>Records a response. A busy connection may delay checks, so calls count too.</summary>
    public void Responded() => _responded.Record();

    /// <summary>Requires a new check before the next call.</summary>
    public void Invalidate()
    {
        _responded.Clear();
        _checked.Clear();
    }

    /// <summary>Replaces the connections, at a limited rate. The same address may then lead to a better node.</summary>
    public bool TryReconnect()
    {
        lock (_lock)
        {
            if (_reconnected.IsWithin(MinReconnectInterval))
            {
                return false;
            }

            _reconnected.Record();
        }

        reconnect();
        Invalidate();
        return true;
    }

    /// <summary>Starts a check, unless one runs or has just ended.</summary>
    /// <returns>Completes with the check, or after the connect timeout. Never fails.</returns>
    public Task CheckAsync()
    {
        TaskCompletionSource check;
        lock (_lock)
        {
            TimeSpan interval = _state == State.NotReady ? MinNotReadyInterval : MinCheckInterval;
            if (_check is not null || _checked.IsWithin(interval))
            {
                return _check?.Task ?? Task.CompletedTask;
            }

            check = _check = new(TaskCreationOptions.RunContinuationsAsynchronously);
            _state = _state == State.Unreachable || IsResponsive ? _state : State.Unknown;
        }

        _ = RunAsync(check);
        return check.Task;
    }

    private async Task RunAsync(TaskCompletionSource check)
    {
        Task<bool> readiness = probe.IsReadyAsync();
        Task both = Task.WhenAll(readiness, ListMembersAsync());
        await both.WaitAsync(connectTimeout, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!readiness.IsCompleted)
        {
            // Callers move on, but the check continues: a node that is merely slow must still become usable.
            _state = IsResponsive ? _state : State.Unreachable;
            check.SetResult();
        }

        try
        {
            _state = await readiness.ConfigureAwait(false) ? State.Ready : State.NotReady;
            _failure = null;
            Responded();
        }
        catch (CallException e)
        {
            if (e.StatusCode != StatusCode.DeadlineExceeded || !IsResponsive)
            {
                (_state, _failure) = (State.Unreachable, e);
                _responded.Clear();
                reconnect();
            }
        }
        finally
        {
            lock (_lock)
            {
                _checked.Record();
                _check = null;
            }

            check.TrySetResult();
        }

        await both.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task ListMembersAsync()
    {
        // The node answers this call by itself, whereas readiness includes a round trip to its leader.
        long start = time.GetTimestamp();
        if (await probe.TryListMembersAsync().ConfigureAwait(false) is { } members)
        {
            RoundTrips.Add(time.GetElapsedTime(start));
            Responded();
            MembersListed?.Invoke(members);
        }
    }
}
