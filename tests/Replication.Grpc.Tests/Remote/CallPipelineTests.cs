using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;
using Replication.Grpc.Remote;
using Replication.Grpc.Serving;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Tests.Remote;

public sealed class CallPipelineTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(30);
    private readonly TaskCompletionSource _hungUp = new(TaskCreationOptions.RunContinuationsAsynchronously);

    [Fact]
    public async Task Behind_the_last_message_of_a_node_each_call_knows_its_fate_and_the_client_hangs_up()
    {
        ServiceTable services = new();
        services.Add(KeyValueMethods.Pipeline, AnswerOneOfTwoAsync);
        await using GrpcListener node = new(new IPEndPoint(IPAddress.Loopback, 0), services, tls: null,
            NullLoggerFactory.Instance, TimeProvider.System, stopGrace: TimeSpan.Zero);
        await node.StartAsync(CancellationToken.None);
        using GrpcChannel channel = new(new DnsEndPoint("127.0.0.1", node.Address.Port), new GrpcChannelOptions());
        using CallPipeline pipeline = new(channel, TimeProvider.System);

        Task<PipelinedAnswer> first = pipeline.TryCall(new PipelinedCall(), new CallOptions(Patience))!;
        Task<PipelinedAnswer> second = pipeline.TryCall(new PipelinedCall(), new CallOptions(Patience))!;

        Assert.Equal(1ul, (await first.WaitAsync(Patience)).Id);
        RpcException unseen = await Assert.ThrowsAsync<RpcException>(() => second);
        Assert.Equal((StatusCode.Unavailable, true), (unseen.Status.StatusCode, unseen.WasNeverSent));
        await _hungUp.Task.WaitAsync(Patience);
    }

    // It never ends the stream itself.
    private async Task AnswerOneOfTwoAsync(
        MessageReader<PipelinedCall> calls, MessageWriter<PipelinedAnswer> answers, ServerCallContext context)
    {
        await calls.ReadAsync(context.CancellationToken);
        await calls.ReadAsync(context.CancellationToken);
        using PooledWriter frames = new();
        Marshaller<PipelinedAnswer> marshaller = KeyValueMethods.Pipeline.ResponseMarshaller;
        MessageFrame.Write(new PipelinedAnswer { Id = 1, Write = new WriteResponse() }, marshaller, frames);
        MessageFrame.Write(new PipelinedAnswer { Begun = 1 }, marshaller, frames);
        await answers.WriteFramesAsync(frames.Written);
        await Record.ExceptionAsync(() => calls.ReadAsync(CancellationToken.None).AsTask());
        _hungUp.SetResult();
    }
}
