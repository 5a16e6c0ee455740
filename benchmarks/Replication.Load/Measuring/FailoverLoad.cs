using System.Text;
using Replication.Load.Systems;

namespace Replication.Load.Measuring;

/// <summary>Clients that make one put after the other, by way of whoever leads, while the leader is killed.</summary>
internal sealed class FailoverLoad
{
    // So many puts each client has had acknowledged when the load counts as under way.
    private const int PutsBefore = 40;

    // A client that is refused at once would otherwise take the machine from the election.
    private static readonly TimeSpan PauseAfterFailure = TimeSpan.FromMilliseconds(10);

    private readonly IElectedSystem _system;
    private readonly TimeProvider _time;
    private readonly CancellationToken _limit;
    private readonly TaskCompletionSource _underWay = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Task<TimeSpan>[] _clients;
    private int _starting;
    private volatile bool _isStopping;

    /// <summary>Starts the load.</summary>
    /// <param name="system">What is loaded.</param>
    /// <param name="clients">How many there are, 1 or more.</param>
    /// <param name="time">The clock.</param>
    /// <param name="limit">Ends all puts, and the load.</param>
    public FailoverLoad(IElectedSystem system, int clients, TimeProvider time, CancellationToken limit)
    {
        (_system, _time, _limit, _starting) = (system, time, limit, clients);
        _clients = [.. Enumerable.Range(0, clients).Select(client => Task.Run(() => LoopAsync(client)))];
    }

    /// <summary>Waits until every client has been served for a while.</summary>
    public Task UnderWayAsync() => _underWay.Task.WaitAsync(_limit);

    /// <summary>Begins no more puts, and waits for those under way.</summary>
    /// <returns>The longest time that a put went without an answer, of whatever kind.</returns>
    public async Task<TimeSpan> StopAsync()
    {
        _isStopping = true;
        return (await Task.WhenAll(_clients)).Max();
    }

    private async Task<TimeSpan> LoopAsync(int client)
    {
        byte[] key = Encoding.ASCII.GetBytes($"failover{client}");
        byte[] value = new byte[256];
        TimeSpan longest = TimeSpan.Zero;
        int acknowledged = 0;
        while (!_isStopping && !_limit.IsCancellationRequested)
        {
            long begun = _time.GetTimestamp();
            bool isAcknowledged = await _system.PutAsync(key, value, _limit);
            TimeSpan took = _time.GetElapsedTime(begun);
            longest = took > longest ? took : longest;
            if (!isAcknowledged)
            {
                await Task.Delay(PauseAfterFailure, _time);
            }
            else if (++acknowledged == PutsBefore && Interlocked.Decrement(ref _starting) == 0)
            {
                _underWay.SetResult();
            }
        }

        return longest;
    }
}
