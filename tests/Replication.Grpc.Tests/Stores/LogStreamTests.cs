using Grpc.Core;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Tests.Stores;

[Trait("Size", "Large")]
public sealed class LogStreamTests : SingleNodeTest
{
    private RemoteReplicatedLog Remote => Client.ReplicatedLog("log");

    [Fact]
    public async Task A_stream_sends_large_pages_with_headers_and_then_ends_or_sends_heartbeats()
    {
        LogMessage message = new(new byte[1], new Dictionary<string, string> { ["größe"] = "" });
        await Remote.AppendBatchAsync([.. Enumerable.Repeat(message, 3000)]);
        using var bounded = Channel.Log.ReadStream(new() { Group = "log", From = 2, End = 2002 });
        using var idle = Channel.Log.ReadStream(new() { Group = "log", From = 3001 });

        LogReadResponse page = await bounded.ResponseStream.ReadAllAsync().SingleAsync();

        Assert.Equal(Enumerable.Sequence(2L, 2001, 1), page.Records.Select(item => item.Position));
        Assert.Equal(3000, await Remote.ReadAsync(1).CountAsync(record => record.Headers.ContainsKey("größe")));
        Assert.True(await idle.ResponseStream.MoveNext().WaitAsync(Patience));
        Assert.Equal((0, 3001), (idle.ResponseStream.Current.Records.Count, idle.ResponseStream.Current.End));
    }

    [Fact]
    public async Task A_stalled_reader_blocks_no_other_call_and_learns_of_a_trim()
    {
        // More than the largest HTTP/2 window.
        for (int i = 0; i < 30; i++)
        {
            await Host.ReplicatedLog("log").AppendBytesAsync(new byte[1 << 20]);
        }

        long last = 0;
        LogTrimmedException error = await Assert.ThrowsAsync<LogTrimmedException>(async () =>
        {
            await foreach (LogRecord record in Remote.ReadAsync(1))
            {
                Assert.Equal(++last, record.Position);
                if (last == 2)
                {
                    (await Remote.TrimAsync(31)).EnsureCommitted();
                }
            }
        });

        Assert.Equal((last + 1, 31), (error.Position, error.FirstPosition));
    }

    [Fact]
    public async Task Bad_requests_are_invalid_arguments_and_have_no_effect()
    {
        var log = Channel.Log;
        using var stream = log.ReadStream(new() { Group = "log" });
        Task[] calls =
        [
            stream.ResponseStream.MoveNext(),
            log.AppendBatchAsync(new() { Group = "log" }).ResponseAsync,
            log.AppendBatchAsync(new() { Group = "log", Records = { new LogBatchItem() } }).ResponseAsync,
            log.GetInfoAsync(new() { Group = "log", MaxStalenessMs = -1 }).ResponseAsync,
            log.SeekAsync(new() { Group = "log", Start = new() { Position = 0 } }).ResponseAsync,
            log.SeekAsync(new() { Group = "log", Start = new() { UnixTimeMs = long.MaxValue } }).ResponseAsync,
            log.SetRetentionAsync(new() { Group = "log", Retention = new() { MaxAgeMs = 0 } }).ResponseAsync,
            log.ClaimConsumerAsync(new() { Group = "log", Consumer = "c", Instance = "i" }).ResponseAsync,
            log.CommitConsumerAsync(new() { Group = "log" }).ResponseAsync,
            log.ResetConsumerAsync(new() { Group = "log" }).ResponseAsync,
            log.DeleteConsumerAsync(new() { Group = "log", Consumer = new('語', 100_000) }).ResponseAsync,
        ];

        await Assert.AllAsync(calls, async call =>
            Assert.Equal(StatusCode.InvalidArgument, (await Assert.ThrowsAsync<RpcException>(() => call)).StatusCode));
        Assert.True(await Remote.GetInfoAsync() is { LastPosition: 0, Consumers: [], Retention.MaxAge: null });
    }
}
