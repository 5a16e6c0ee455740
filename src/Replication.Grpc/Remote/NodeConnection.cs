using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Remote;

/// <summary>A connection to a node: for calls alone, and with a stream for many. Callable from any thread.</summary>
internal sealed class NodeConnection(GrpcChannel channel, TimeProvider time) : IDisposable
{
    private readonly Lock _lock = new();
    private CallPipeline? _pipeline;
    private bool _isDisposed;

    /// <summary>Gets the way for calls that take no part in the stream.</summary>
    public GrpcChannel Channel { get; } = channel;

    /// <summary>Gets <see cref="FrameOutlet.HasRoomInNextWrite"/> of the stream.</summary>
    public bool HasRoomInNextWrite => Volatile.Read(ref _pipeline)?.HasRoomInNextWrite == true;

    /// <summary>Makes a call on the stream; opens a new one if the last has ended.</summary>
    /// <exception cref="RpcException">The call failed.</exception>
    /// <exception cref="OperationCanceledException">The caller's token fired; the server may have done the
    /// work.</exception>
    public Task<PipelinedAnswer> CallAsync(PipelinedCall call, CallOptions options)
    {
        while (true)
        {
            CallPipeline pipeline = Volatile.Read(ref _pipeline) ?? Renew(null);
            if (pipeline.TryCall(call, options) is { } answer)
            {
                return answer;
            }

            Renew(pipeline);
        }
    }

    public void Dispose()
    {
        lock (_lock)
        {
            _isDisposed = true;
            _pipeline?.Dispose();
        }

        Channel.Dispose();
    }

    private CallPipeline Renew(CallPipeline? ended)
    {
        lock (_lock)
        {
            if (_isDisposed)
            {
                throw new RpcException(StatusCode.Unavailable, "The client is closed.");
            }

            if (_pipeline == ended)
            {
                Volatile.Write(ref _pipeline, new CallPipeline(Channel, time));
            }

            return _pipeline!;
        }
    }
}
