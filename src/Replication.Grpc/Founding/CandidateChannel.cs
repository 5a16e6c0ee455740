using System.Net;
using System.Security.Authentication;
using Grpc.Core;
using Replication.Cluster.Nodes.Shell;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;
using Replication.Grpc.Security;
using Replication.Grpc.Wire;
using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Grpc.Founding;

/// <summary>Calls <c>replication.v1.Enrollment</c> at one address, with this node's certificate.</summary>
internal sealed class CandidateChannel : ICandidateChannel
{
    private readonly NodeChannel _channel;
    private readonly TimeSpan _timeout;

    public CandidateChannel(
        ClusterMember node, Guid cluster, GrpcTransportOptions options, TlsSettings tls, TimeProvider time)
    {
        if (GrpcTransportOptionsValidation.RefusalOf(options, node) is { } refusal)
        {
            throw new ClusterException(ClusterError.Refused, refusal);
        }

        Uri address = GrpcTransportOptionsValidation.AddressOf(options, node);
        _timeout = 2 * options.ConnectTimeout;
        _channel = new(new DnsEndPoint(address.Host, address.Port), new()
        {
            Tls = options.UsesTls
                ? async (stream, token) => await HandshakeStream
                    .AuthenticateAsync(stream, tls.ToCluster(address.Host, cluster), token).ConfigureAwait(false)
                : null,
            ConnectTimeout = options.ConnectTimeout,
            Time = time,
        });
    }

    private Enrollment.EnrollmentClient Stub => new(_channel.Invoker);

    public async Task CheckProtocolAsync(CancellationToken token)
    {
        if (await PortProbe.FindMismatchAsync(_channel.Address, token).ConfigureAwait(false) is { } mismatch)
        {
            throw Refusal(mismatch);
        }
    }

    public async Task<Candidate> DescribeAsync(CancellationToken token)
    {
        CandidateState state =
            await CallAsync(options => Stub.DescribeAsync(new(), options), token).ConfigureAwait(false);
        try
        {
            return new(
                new(Guid.Parse(state.ClusterId), new(state.NodeId), Guid.Parse(state.DirectoryId)), state.Empty,
                state.Self is null ? null : MemberConversions.ToCluster(state.Self),
                [.. state.KnownIds.Select(id => new NodeId(id))]);
        }
        catch (Exception e) when (e is FormatException or ArgumentException)
        {
            throw Refusal($"Its response is invalid, so check the address. {e.Message}");
        }
    }

    public Task AssignAsync(
        NodeIdentity identity, IReadOnlyList<ClusterMember> members, bool isDryRun, CancellationToken token)
    {
        AssignIdRequest request = new()
        {
            DirectoryId = identity.DirectoryId.ToString(),
            NodeId = identity.NodeId.Value,
            Members = { members.Select(MemberConversions.ToApi) },
            DryRun = isDryRun,
        };
        return CallAsync(options => Stub.AssignAsync(request, options), token);
    }

    public void Dispose() => _channel.Dispose();

    private async Task<T> CallAsync<T>(Func<CallOptions, AsyncUnaryCall<T>> call, CancellationToken token)
    {
        try
        {
            return await _channel.UnaryAsync(static (_, start, options) => start(options), call, new(_timeout, token))
                .ConfigureAwait(false);
        }
        catch (CallException e)
        {
            if (!e.IsFromServer && e.StatusCode != StatusCode.DeadlineExceeded)
            {
                await CheckProtocolAsync(token).ConfigureAwait(false);
            }

            throw e.StatusCode switch
            {
                StatusCode.Cancelled or StatusCode.Internal when e.IsFromServer =>
                    Refusal($"It does not reply like a node, so check the address. {e.Status.Detail}"),
                StatusCode.Unimplemented => Refusal("It is not a node, or runs an old release. Check the address."),
                StatusCode.Unauthenticated when _channel.Address.Scheme == "http" => Refusal(
                    "Under an access policy, it accepts an id only over TLS. Use 'replication node add ID=ADDRESS'."),
                StatusCode.FailedPrecondition or StatusCode.PermissionDenied or StatusCode.Unauthenticated =>
                    Refusal(e.Status.Detail),
                _ when e.Status.DebugException?.GetBaseException() is AuthenticationException tls =>
                    Refusal(tls.Message),
                _ => new IOException(e.Status.Detail, e),
            };
        }
    }

    private ClusterException Refusal(string reason) =>
        new(ClusterError.Refused, $"The node at {_channel.Address.Authority} cannot join. {reason}");
}
