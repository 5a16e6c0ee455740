using System.Net;
using Grpc.Core;
using Microsoft.Extensions.Logging.Abstractions;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Serving;

namespace Replication.Grpc.Tests.Remote;

/// <summary>A server that has only <c>PipelineMany</c>. Its script reads and answers one call at a time.</summary>
internal sealed class ScriptedNode(DuplexStreamingServerMethod<PipelinedCall, PipelinedAnswer> script)
    : KeyValue.KeyValueBase
{
    public static async Task<GrpcListener> StartAsync(
        DuplexStreamingServerMethod<PipelinedCall, PipelinedAnswer> script)
    {
        GrpcListener server = new(new(IPAddress.Loopback, 0), new ServiceTable().Add(new ScriptedNode(script)),
            tls: null, NullLoggerFactory.Instance, stopGrace: TimeSpan.Zero);
        await server.StartAsync(CancellationToken.None);
        return server;
    }

    public override Task PipelineMany(
        IAsyncStreamReader<PipelinedCalls> requestStream, IServerStreamWriter<PipelinedAnswers> responseStream,
        ServerCallContext context)
    {
        OneByOne stream = new(requestStream, responseStream);
        return script(stream, stream, context);
    }

    private sealed class OneByOne(
        IAsyncStreamReader<PipelinedCalls> calls, IServerStreamWriter<PipelinedAnswers> answers)
        : IAsyncStreamReader<PipelinedCall>, IServerStreamWriter<PipelinedAnswer>
    {
        private Queue<PipelinedCall> _received = [];

        public PipelinedCall Current { get; private set; } = null!;

        public WriteOptions? WriteOptions { get; set; }

        public async Task<bool> MoveNext(CancellationToken cancellationToken)
        {
            while (_received.Count == 0)
            {
                if (!await calls.MoveNext(cancellationToken))
                {
                    return false;
                }

                _received = new(calls.Current.Calls);
            }

            Current = _received.Dequeue();
            return true;
        }

        public Task WriteAsync(PipelinedAnswer message) => answers.WriteAsync(new() { Answers = { message } });
    }
}
