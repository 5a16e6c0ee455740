using Replication.Load.Streams;

namespace Replication.Benchmarks.Tests;

public class EventStreamTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_replay_fails_if_a_record_is_lost_or_out_of_order(bool isLost)
    {
        ListStream stream = new();
        await stream.AppendAsync(5000);
        await stream.AppendAsync(10);
        await stream.ReplayAsync();
        Assert.Equal(5010, stream.Confirmed.Count);

        if (isLost)
        {
            stream.Confirmed.RemoveAt(5009);
        }
        else
        {
            stream.Confirmed.Reverse(100, 2);
        }

        await Assert.ThrowsAsync<InvalidOperationException>(stream.ReplayAsync);
    }

    private sealed class ListStream() : EventStream("list")
    {
        public List<ReadOnlyMemory<byte>> Confirmed { get; } = [];

        public override Task AppendAsync(int count) => PipelineAsync(count, ValueTask.FromResult, record =>
        {
            Confirmed.Add(record);
            return default;
        });

        public override Task ReplayAsync() => VerifyAsync(Confirmed.ToAsyncEnumerable(), record => record);
    }
}
