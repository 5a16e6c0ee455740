using System.Threading.Channels;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Groups.Resources;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Tests.Api;

/// <summary>A stream of calls that is served without an HTTP server.</summary>
internal sealed class InMemoryPipeline(int unreadAnswers = 1000) : IBatchStream<PipelinedCall, PipelinedAnswer>
{
    private readonly Channel<PipelinedCall[]> _calls = Channel.CreateUnbounded<PipelinedCall[]>();
    private readonly Channel<PipelinedAnswer> _answers = Channel.CreateBounded<PipelinedAnswer>(unreadAnswers);

    public ChannelWriter<PipelinedCall[]> Calls => _calls.Writer;

    public ChannelReader<PipelinedAnswer> Answers => _answers.Reader;

    public async Task ServeAsync(IServedHost host, TimeProvider? time = null, CancellationToken ending = default)
    {
        NodeAddresses addresses = new();
        KeyValueApi api = new(host.NodeId, addresses, new ApiErrors(host.NodeId, addresses)) { Host = host };
        RequestMemory memory = RequestMemory.Unlimited;
        await new ServedPipeline(api, time ?? TimeProvider.System, NullLogger.Instance, this, new(memory))
            .ServeAsync(ending);
        Assert.Equal(0, memory.Calls.UsedBytes);
        _answers.Writer.Complete();
    }

    public async ValueTask<bool> ReadAsync(List<PipelinedCall> items, CancellationToken cancellationToken)
    {
        bool hasMore = await _calls.Reader.WaitToReadAsync(cancellationToken);
        items.AddRange(hasMore ? await _calls.Reader.ReadAsync(cancellationToken) : []);
        return hasMore;
    }

    public async Task WriteAsync(List<PipelinedAnswer> items)
    {
        foreach (PipelinedAnswer answer in items)
        {
            await _answers.Writer.WriteAsync(answer);
        }
    }
}
