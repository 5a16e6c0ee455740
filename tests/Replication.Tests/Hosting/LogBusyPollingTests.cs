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

        time.SetStopped(true);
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
            time.SetStopped(false);
        }
    }

    private static async Task PutAsync(KeyValueStore store, int valueBytes) => Assert.Equal(
        WriteOutcome.Committed,
        (await store.PutAsync(Bytes("key"), new byte[valueBytes]).AsTask().WaitAsync(Patience)).Outcome);

    // Never runs backwards.
    private sealed class StoppableTime : TimeProvider
    {
        private readonly Lock _lock = new();
        private long? _stoppedAt;
        private int _looks;

        public int Looks => Volatile.Read(ref _looks);

        public void SetStopped(bool isStopped)
        {
            lock (_lock)
            {
                _stoppedAt = isStopped ? base.GetTimestamp() : null;
            }
        }

        public override long GetTimestamp()
        {
            lock (_lock)
            {
                _looks += _stoppedAt is not null && Thread.CurrentThread.Name == "replication log writer" ? 1 : 0;
                return _stoppedAt ?? base.GetTimestamp();
            }
        }
    }
}
