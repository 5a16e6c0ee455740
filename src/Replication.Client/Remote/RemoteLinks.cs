using Grpc.Core;
using Replication.Geo;
using Replication.Geo.State;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;

namespace Replication.Grpc.Remote;

/// <summary>Sends an operator's link messages. All of them may be repeated.</summary>
internal sealed class RemoteLinks(string group, RemoteCaller caller, TimeSpan callTimeout)
{
    private static readonly TimeSpan MinOperationTimeout = TimeSpan.FromMinutes(1);

    private bool _hasSoughtLeader;

    public async ValueTask<ReadOnlyMemory<byte>> CallAsync(ReadOnlyMemory<byte> message, CancellationToken token)
    {
        bool isStatus = LinkMessage.Decode(message).Call == LinkCall.Status;
        Exchange method = new(isStatus ? null : callTimeout > MinOperationTimeout ? callTimeout : MinOperationTimeout);
        LinkRequest request = new() { Group = group, Message = ApiConversions.Wrap(message) };
        RemoteResult<LinkResponse> result =
            await caller.CallAsync(method, request, token).ConfigureAwait(false);
        if (isStatus && result.Response?.Leader is { } leader && !Interlocked.Exchange(ref _hasSoughtLeader, true))
        {
            // Only the leader knows why copying fails. Later calls follow it in the background.
            caller.MoveTo(group, leader.Address);
            return await CallAsync(message, token).ConfigureAwait(false);
        }

        return result.Response?.Message.Memory ?? throw (result.Failure?.StatusCode == StatusCode.Unimplemented
            ? new LinkException(
                LinkError.Incompatible,
                $"The node at {result.Endpoint?.Address.Authority} does not support links. Upgrade all nodes.")
            : RemoteOutcomes.OfFailedRead(result, group, token));
    }

    private sealed class Exchange(TimeSpan? timeout) : IRemoteMethod<LinkRequest, LinkResponse>
    {
        public RemoteMethod Descriptor => LinkMethods.Exchange;

        public NodeHint? LeaderOf(LinkResponse response) => response.Leader;

        public ValueTask<LinkResponse> CallAsync(
            NodeConnection node, LinkRequest request, bool isPipelined, CallLimits options) =>
            new(node.Channel.UnaryAsync(
                LinkMethods.Exchange, request, options with { Timeout = timeout ?? options.Timeout }));
    }
}
