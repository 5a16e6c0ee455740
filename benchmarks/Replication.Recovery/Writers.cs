using System.Diagnostics;
using KvProcesses.Clients;
using Replication.Primitives;

namespace Replication.Recovery;

/// <summary>Sixteen clients that write one after the other, and when they were acknowledged.</summary>
internal sealed class Writers : IAsyncDisposable
{
    private const int Clients = 16;
    private readonly CancellationTokenSource _stop = new();
    private readonly Lock _lock = new();
    private readonly Task _running;
    private long _last = Stopwatch.GetTimestamp();
    private TimeSpan _longest;

    public Writers(ClusterClient client)
    {
        _running = Task.WhenAll(Enumerable.Range(0, Clients).Select(number => RunAsync(client, number)));
    }

    /// <summary>Gets the longest time without an acknowledgement since the last call.</summary>
    public TimeSpan TakeLongest()
    {
        lock (_lock)
        {
            (TimeSpan longest, _longest) = (_longest, TimeSpan.Zero);
            return longest;
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running;
        _stop.Dispose();
    }

    private async Task RunAsync(ClusterClient client, int number)
    {
        byte[] value = new byte[256];
        for (int i = 0; !_stop.IsCancellationRequested; i++)
        {
            byte[] key = BitConverter.GetBytes(FilledCluster.FirstFreeKey + (((long)number << 32) | (uint)(i % 1000)));
            if ((await client.PutAsync(key, value, CancellationToken.None)).Outcome == WriteOutcome.Committed)
            {
                Acknowledged();
            }
        }
    }

    private void Acknowledged()
    {
        lock (_lock)
        {
            long now = Stopwatch.GetTimestamp();
            TimeSpan pause = Stopwatch.GetElapsedTime(_last, now);
            _longest = pause > _longest ? pause : _longest;
            _last = now;
        }
    }
}
