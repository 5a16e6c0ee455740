using Google.Protobuf;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Tests.Api;

/// <summary>The memory that one stream of calls can hold in a node.</summary>
public sealed class PipelineMemoryTests
{
    private const int MiB = 1 << 20;
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);
    private static readonly ByteString Key = ByteString.CopyFrom(1);
    private readonly MemoryHost _host = new(1, leader: 1);

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Large_values_are_not_buffered_for_a_client_that_does_not_read(uint getsPerRead)
    {
        await _host.WriteAsync(new KeyValueBatch().Put(Key.Memory, new byte[MiB]));
        InMemoryPipeline pipeline = new(unreadAnswers: 1);
        GetRequest get = new() { Group = MemoryHost.Group, Key = Key };
        await pipeline.Calls.WriteAsync([.. Enumerable.Range(0, 100).Select(id =>
            new PipelinedCall { Id = (ulong)id, TimeoutMs = 600_000 + ((uint)id / getsPerRead), Get = get })]);
        pipeline.Calls.Complete();
        Task serving = pipeline.ServeAsync(_host);

        // Only the answers that the node has buffered by now still have the old value.
        await _host.WriteAsync(new KeyValueBatch().Put(Key.Memory, new byte[MiB - 1]));
        List<PipelinedAnswer> answers =
            await pipeline.Answers.ReadAllAsync().ToListAsync().AsTask().WaitAsync(Patience);

        Assert.Equal(Enumerable.Range(0, 100), answers.Select(a => (int)a.Id).Order());
        Assert.InRange(answers.Count(a => a.Get.Value.Length == MiB - 1), 80, 99);
        Assert.All(answers, a => Assert.Equal(default, a.Get.Header.Level));
        await serving.WaitAsync(Patience);
    }

    [Fact]
    public async Task The_node_stops_reading_at_32_MiB_of_unfinished_calls()
    {
        TaskCompletionSource release = new(TaskCreationOptions.RunContinuationsAsynchronously);
        _host.AfterWrite = _ => release.Task;
        PutRequest put = new() { Group = MemoryHost.Group, Key = Key, Value = ByteString.CopyFrom(new byte[MiB]) };
        InMemoryPipeline pipeline = new();
        for (int i = 0; i < 40; i++)
        {
            await pipeline.Calls.WriteAsync([new() { Put = put }]);
        }

        Task serving = pipeline.ServeAsync(_host);

        Assert.Equal(32, _host.Executed);
        release.SetResult();
        pipeline.Calls.Complete();
        await serving.WaitAsync(Patience);
        Assert.Equal(40, _host.Executed);
    }
}
