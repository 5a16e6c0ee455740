using Grpc.Core;
using Replication.Geo;
using Replication.Geo.Shell;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Security;
using Replication.Grpc.Serving;
using Replication.Raft.Primitives;

namespace Replication.Grpc.Linking;

/// <summary>Serves <c>replication.v1.GeoLinks</c>. It identifies the caller; the group authorizes it.</summary>
internal sealed class LinkService(GroupCalls calls, Func<ServerCallContext, (string? Refusal, NodeId Node)> authorize)
    : GeoLinks.GeoLinksBase
{
    private const int MinCompressedBytes = 1024;

    private static readonly WriteOptions Uncompressed = new(WriteFlags.NoCompress);

    public override Task<LinkResponse> Locate(LinkRequest request, ServerCallContext context) =>
        RunAsync(request, _ => new ValueTask<LinkResponse>(ResponseOf(request.Group, default)));

    public override Task<LinkResponse> Exchange(LinkRequest request, ServerCallContext context) =>
        RunAsync(request, async server => ResponseOf(
            request.Group,
            await server.CallAsync(request.Message.Memory, CallerOf(request, context), context.WorkToken())
                .ConfigureAwait(false)));

    public override Task Pull(
        LinkRequest request, IServerStreamWriter<LinkFragment> responseStream, ServerCallContext context) =>
        RunAsync(request, async server =>
        {
            CancellationToken token = context.WorkToken();
            try
            {
                await foreach (ReadOnlyMemory<byte> message in server
                    .StreamAsync(request.Message.Memory, CallerOf(request, context), token).ConfigureAwait(false))
                {
                    await SendAsync(message, responseStream, token).ConfigureAwait(false);
                }

                return true;
            }
            catch (Exception) when (token.IsCancellationRequested)
            {
                // A status would queue behind unread fragments and delay the node's shutdown.
                context.GetHttpContext().Abort();
                throw new RpcException(new Status(StatusCode.Unavailable, "The stream was closed."));
            }
        });

    /// <summary>Gets a group's link operations, with the rights of a call's client.</summary>
    public GroupLinks LinksOf(string group, ServerCallContext context)
    {
        LinkRequest request = new() { Group = group };
        return new((message, token) =>
            new(RunAsync(request, server => server.CallAsync(message, CallerOf(request, context), token))));
    }

    private static async Task SendAsync(
        ReadOnlyMemory<byte> message, IServerStreamWriter<LinkFragment> stream, CancellationToken token)
    {
        await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        foreach (LinkFragment fragment in LinkFragments.Split(message))
        {
            stream.WriteOptions = fragment.Data.Length < MinCompressedBytes ? Uncompressed : WriteOptions.Default;
            await stream.WriteAsync(fragment, token).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        }
    }

    private Task<T> RunAsync<T>(LinkRequest request, Func<LinkServer, ValueTask<T>> work) =>
        calls.RunAsync(request.Group, WriteOutcome.Unspecified, async () =>
        {
            // Reading and compressing must not occupy a socket thread or a group's executor.
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            LinkedGroup links = calls.Find(
                request.Group, "linkable store or log", WriteOutcome.Unspecified, h => h.FindLinks(request.Group));
            return await work(links.Server).AsTask().ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        });

    private LinkCaller CallerOf(LinkRequest request, ServerCallContext context)
    {
        (string? refusal, NodeId node) = authorize(context);
        bool isOperator = refusal is null
            && (node.IsNone || calls.Host!.StatusOf(request.Group).Raft.Membership.Find(node) is not null);
        return context.GetHttpContext().Connection.ClientCertificate is { } certificate
            && NodeCertificateName.TryFind(certificate, out NodeCertificateName name)
                ? new(isOperator, name.ClusterId)
                : new(isOperator);
    }

    private LinkResponse ResponseOf(string group, ReadOnlyMemory<byte> message)
    {
        IServedHost host = calls.Host!;
        NodeId leader = host.Fault is null ? host.StatusOf(group).Raft.Leader : NodeId.None;
        return new LinkResponse
        {
            Message = ApiConversions.Wrap(message),
            IsLeader = leader == host.NodeId,
            Leader = calls.HeaderOf(group, default, default, leader).Leader,
        };
    }
}
