using Replication.Grpc.Api.V1;
using Replication.Grpc.Authorization;

namespace Replication.Grpc.Api;

/// <summary>Answers the calls of a <see cref="ServedPipeline"/>, on a node or a gateway.</summary>
internal interface IPipelineApi
{
    /// <summary>Gets whether one read may serve several gets.</summary>
    bool SharesGets { get; }

    /// <summary>Gets the view of a caller, which is null without a policy.</summary>
    IPipelineApi For(Caller? caller);

    /// <inheritdoc cref="KeyValueReads.IsLocal"/>
    bool IsLocal(GetRequest get);

    ValueTask<PipelinedAnswer> AnswerAsync(PipelinedCall call, CancellationToken cancellationToken);

    /// <summary>Opens a frame for puts to a store; null if each needs its own <see cref="AnswerAsync"/>.</summary>
    FrameTarget? OpenFrame(string group, int count, int bytes) => null;

    /// <inheritdoc cref="KeyValueReads.AnswerGetsAsync"/>
    ValueTask<PipelinedAnswer[]?> AnswerGetsAsync(
        PipelinedCall[] gets, ResponseHeader? confirmed, CancellationToken cancellationToken);
}
