using Replication.Cluster.Standby;
using Replication.Errors;
using Replication.Geo;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Remote;

/// <summary>Sends an operator's messages about a standby cluster. All of them may be repeated.</summary>
internal sealed class RemoteStandby(RemoteCaller caller, TimeSpan callTimeout)
{
    public async ValueTask<ReadOnlyMemory<byte>> CallAsync(ReadOnlyMemory<byte> message, CancellationToken token)
    {
        bool isStatus = StandbyMessage.Decode(message).Call == StandbyCall.Status;
        LinkRequest request = new() { Group = StandbyMessage.Group, Message = ApiConversions.Wrap(message) };
        CallKind kind = isStatus ? CallKind.Read : CallKind.RepeatableWrite;
        RemoteResult<LinkResponse> result = await caller
            .CallAsync(RemoteLinks.MethodOf(isStatus, callTimeout), request, kind, token).ConfigureAwait(false);
        return result.Response?.Message.Memory ?? throw (result.LackReason is { } reason
            ? new LinkException(LinkError.Incompatible, reason)
            : RemoteOutcomes.OfFailedRead(result, "the cluster", token));
    }
}
