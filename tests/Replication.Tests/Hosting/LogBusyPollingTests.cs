using Replication.Kv;
using Replication.Primitives;
using static Replication.Tests.Hosting.HostCluster;

namespace Replication.Tests.Hosting;

/// <summary>The log's writer of a running host, seen by how often it looks at a clock that stands still.</summary>
public sealed class LogBusyPollingTests
{
    // Far more than the writes themselves take.
    private const int Many = 1000;

    [Theory]
    [InlineData(true, 100, true)]
    [InlineData(true, 3000, false)]
    [InlineData(false, 100, false)]
    public async Task The_writer_stays_awake_behind_small_writes_if_it_may(bool mayPoll, int valueBytes, bool polls)
    {
        StoppableTime time = new();
        await using HostCluster cluster = await StartAsync(options => options.LogBusyPolling = mayPoll, time: time);
        KeyValueStore store = (await cluster.LeaderAsync()).KeyValueStore(Store);
        await PutAsync(store, 3000);

        time.Stop();
        try
        {
            for (int put = 0; put < 3; put++)
            {
                await PutAsync(store, valueBytes);
            }

            Assert.Equal(polls, SpinWait.SpinUntil(() => time.Looks > Many, polls ? Patience : Patience / 100));
        }
        finally
        {
            time.GoOn();
        }
    }

    private static async Task PutAsync(KeyValueStore store, int valueBytes) => Assert.Equal(
        WriteOutcome.Committed,
        (await store.PutAsync(Bytes("key"), new byte[valueBytes]).AsTask().WaitAsync(Patience)).Outcome);

    private sealed class StoppableTime : TimeProvider
    {
        private long _stoppedAt;
        private int _looks;

        public int Looks => Volatile.Read(ref _looks);

        public void Stop() => Volatile.Write(ref _stoppedAt, base.GetTimestamp());

        public void GoOn() => Volatile.Write(ref _stoppedAt, 0);

        public override long GetTimestamp()
        {
            long now = base.GetTimestamp();
            if (Volatile.Read(ref _stoppedAt) is not (> 0 and long stoppedAt))
            {
                return now;
            }

            if (Thread.CurrentThread.Name == "replication log writer")
            {
                Interlocked.Increment(ref _looks);
            }

            return stoppedAt;
        }
    }
}
