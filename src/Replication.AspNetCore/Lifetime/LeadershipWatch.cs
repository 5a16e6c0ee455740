using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Lifetime;

/// <summary>Keeps one cancellation token per group and term that this node leads. Thread-safe.</summary>
/// <remarks>Polling keeps the application's callbacks off the consensus threads. A lost and regained leadership is not
/// missed, because it changes the term.</remarks>
internal sealed class LeadershipWatch(TimeProvider time)
{
    public static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(20);
    private readonly Lock _gate = new();
    private readonly Dictionary<string, Leadership> _held = new(StringComparer.Ordinal);
    private volatile bool _isStopped;

    public bool IsStopped => _isStopped;

    public CancellationToken GetToken(ReplicaHost host, string group)
    {
        lock (_gate)
        {
            Term? term = LedTerm(host, group);
            if (_held.TryGetValue(group, out Leadership? held) && held.Term == term)
            {
                return held.Lost.Token;
            }

            End(group);
            if (term is null)
            {
                return new CancellationToken(canceled: true);
            }

            ITimer timer = time.CreateTimer(_ => Check(host, group), null, Interval, Interval);
            _held[group] = held = new Leadership(term.Value, new CancellationTokenSource(), timer);
            return held.Lost.Token;
        }
    }

    public void Stop()
    {
        lock (_gate)
        {
            _isStopped = true;
            _held.Keys.ToList().ForEach(End);
        }
    }

    private Term? LedTerm(ReplicaHost host, string group) =>
        (host.Router.IsPlaced(group) ? host.FindGroup(group)?.Client.Status : host.Status(group))?.Raft
            is { Role: RaftRole.Leader } status
            && !_isStopped && host is { Fault: null, IsStopping: false } ? status.CurrentTerm : null;

    private void Check(ReplicaHost host, string group)
    {
        lock (_gate)
        {
            try
            {
                if (_held.GetValueOrDefault(group)?.Term != LedTerm(host, group))
                {
                    End(group);
                }
            }
            catch (GroupNotFoundException)
            {
                // The group was removed.
                End(group);
            }
        }
    }

    private void End(string group)
    {
        if (_held.Remove(group, out Leadership? held))
        {
            held.Timer.Dispose();

            // The token is cancelled at once; its callbacks run on the thread pool, outside the lock.
            _ = held.Lost.CancelAsync();
        }
    }

    private sealed record Leadership(Term Term, CancellationTokenSource Lost, ITimer Timer);
}
