using System.Net;
using Grpc.Core;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Serving;

namespace Replication.Grpc.Tests.Remote;

public sealed class ScriptedLogTests
{
    private readonly ScriptedLog _node = new();

    [Fact]
    public Task A_reader_streams_after_its_first_page() => RunAsync(async log =>
    {
        foreach (var records in new[] { log.ReadAsync(1), log.SubscribeAsync(1).Take(9) })
        {
            (_node.Reads, _node.Streams) = (0, 0);
            Assert.Equal(Enumerable.Sequence(1L, 9, 1), await records.Select(each => each.Position).ToArrayAsync());
            Assert.Equal((1, 1), (_node.Reads, _node.Streams));
        }
    });

    [Theory]
    [InlineData(1, WriteOutcome.Indeterminate)]
    [InlineData(2, WriteOutcome.ConditionFailed)]
    public Task A_retry_is_settled_only_by_its_own_history(long history, WriteOutcome outcome) => RunAsync(async log =>
    {
        Replication.ClientSession session = new(1, TimeSpan.FromMinutes(1));

        var result = await log.TryAppendBatchAsync(
            [new(new byte[1])], new() { ExpectedHistoryId = history, ExpectedPosition = 1 }, session.Next());

        Assert.Equal(outcome, result.Outcome);
    });

    private async Task RunAsync(Func<RemoteReplicatedLog, Task> test)
    {
        await using GrpcListener server = new(
            new(IPAddress.Loopback, 0), new ServiceTable().Add(_node), null, NullLoggerFactory.Instance, default);
        await server.StartAsync(default);
        using ReplicationClient client = new(new()
        {
            Endpoints = { new($"http://127.0.0.1:{server.Address.Port}") },
            DiscoverMembers = false,
            CallTimeout = Wait.Patience,
            AttemptTimeout = Wait.Patience,
            ConnectTimeout = Wait.Patience,
        });
        await test(client.ReplicatedLog("log"));
    }

    /// <summary>Nine records in history 2, one per page. The response to the first batch is lost.</summary>
    private sealed class ScriptedLog : Replication.Grpc.Api.V1.Log.LogBase
    {
        private const int End = 10;
        private int _batches;

        public int Reads { get; set; }

        public int Streams { get; set; }

        public override Task<LogReadResponse> Read(LogReadRequest request, ServerCallContext context)
        {
            Reads++;
            return Task.FromResult(PageAt(request.From));
        }

        public override async Task ReadStream(
            LogStreamRequest request, IServerStreamWriter<LogReadResponse> responseStream, ServerCallContext context)
        {
            Streams++;
            for (long position = request.From; position < End; position++)
            {
                await responseStream.WriteAsync(PageAt(position));
            }
        }

        public override Task<LogWriteResponse> AppendBatch(LogAppendBatchRequest request, ServerCallContext context) =>
            ++_batches == 1
                ? throw new RpcException(new(StatusCode.Unavailable, "The connection broke."))
                : Task.FromResult(new LogWriteResponse { Header = new(), ConditionFailed = true, HistoryId = 2 });

        private static LogReadResponse PageAt(long position) =>
            new() { End = End, Records = { new LogItem { Position = position } } };
    }
}
