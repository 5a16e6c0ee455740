using Grpc.Core;
using Replication.Cluster.Standby;
using Replication.Geo;
using Replication.Geo.Shell;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Security;
using Replication.Grpc.Serving;
using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Grpc.Linking;

using WriteOutcome = Replication.Grpc.Api.V1.WriteOutcome;

/// <summary>Serves <c>replication.v1.GeoLinks</c>. It identifies the caller; the group authorizes it.</summary>
internal sealed class LinkService(GroupCalls calls, Func<ServerCallContext, (string? Refusal, NodeId Node)> authorize)
    : GeoLinks.GeoLinksBase
{
    private static readonly WriteOptions Uncompressed = new(WriteFlags.NoCompress);

    public override Task<LinkResponse> Locate(LinkRequest request, ServerCallContext context) =>
        request.Group == StandbyMessage.Group
            ? RunAsync(host => new ValueTask<LinkResponse>(ResponseOf(host, default)))
            : RunAsync(request, _ => new ValueTask<LinkResponse>(ResponseOf(request.Group, default)));

    public override Task<LinkResponse> Exchange(LinkRequest request, ServerCallContext context) =>
        request.Group == StandbyMessage.Group
            ? RunAsync(async host => ResponseOf(
                host,
                await host.StandbyServer.CallAsync(request.Message.Memory, CallerOf(host, context), context.WorkToken())
                    .ConfigureAwait(false)))
            : RunAsync(request, async server => ResponseOf(
                request.Group,
                await server.CallAsync(request.Message.Memory, CallerOf(request, context), context.WorkToken())
                    .ConfigureAwait(false)));

    public override Task Pull(
        LinkRequest request, IServerStreamWriter<LinkFragment> responseStream, ServerCallContext context) =>
        RunAsync(request, async server =>
        {
            CancellationToken token = context.WorkToken();
            FragmentCompressor brotli = new();
            try
            {
                await foreach (ReadOnlyMemory<byte> message in server
                    .StreamAsync(request.Message.Memory, CallerOf(request, context), token).ConfigureAwait(false))
                {
                    await SendAsync(message, brotli, responseStream, token).ConfigureAwait(false);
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

    /// <summary>Gets the operations of the standby cluster, with the rights of a call's client.</summary>
    public StandbyCluster StandbyOf(ServerCallContext context) => new(
        (message, token) =>
            new(RunAsync(host => host.StandbyServer.CallAsync(message, CallerOf(host, context), token))),
        group => OperatedLinksOf(calls.Host!.StandbyHost!, group, context));

    private static LinkResponse ResponseOf(ReplicaHost host, ReadOnlyMemory<byte> message) => new()
    {
        Message = ApiConversions.Wrap(message),
        IsLeader = host.Fault is null && host.CatalogGroup?.Client.Status.Raft.Leader == host.NodeId,
    };

    private static async Task SendAsync(
        ReadOnlyMemory<byte> message, FragmentCompressor brotli, IServerStreamWriter<LinkFragment> stream,
        CancellationToken token)
    {
        await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        stream.WriteOptions = Uncompressed;
        foreach (LinkFragment fragment in LinkFragments.Split(message))
        {
            await stream.WriteAsync(brotli.Compress(fragment), token)
                .ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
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

    private Task<T> RunAsync<T>(Func<ReplicaHost, ValueTask<T>> work) =>
        calls.RunAsync("", WriteOutcome.Unspecified, async () =>
        {
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            ReplicaHost host = calls.Find("", "standby cluster", WriteOutcome.Unspecified, h => h.StandbyHost);
            return await work(host).AsTask().ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        });

    // The group may be on other nodes. The host reaches it with its own rights, which it lends only to an operator.
    private GroupLinks OperatedLinksOf(ReplicaHost host, string group, ServerCallContext context) =>
        CallerOf(host, context).IsOperator
            ? host.Links(group)
            : throw new LinkException(LinkError.Denied, "This needs an operator's certificate for this cluster.");

    private LinkCaller CallerOf(LinkRequest request, ServerCallContext context) =>
        CallerOf(context, node => calls.Host!.StatusOf(request.Group).Raft.Membership.Find(node) is not null);

    private LinkCaller CallerOf(ReplicaHost host, ServerCallContext context) =>
        CallerOf(context, host.Catalog.IsMember);

    private LinkCaller CallerOf(ServerCallContext context, Func<NodeId, bool> isMember)
    {
        (string? refusal, NodeId node) = authorize(context);
        bool isOperator = refusal is null && (node.IsNone || isMember(node));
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
