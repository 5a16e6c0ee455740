using Grpc.Core;
using Replication.Cluster.Levels;
using Replication.Cluster.Nodes.Shell;
using Replication.Grpc.Api.V1;
using Replication.Raft.Primitives;

namespace Replication.Grpc.Founding;

/// <summary>Serves <c>replication.v1.Bootstrap</c> on a node that has never run.</summary>
internal sealed class BootstrapService(
    WaitingNode node, ClusterLevel allowed, ExistingClusterDetector detector,
    Func<ServerCallContext, (string? Refusal, NodeId Node)> authorize)
    : Bootstrap.BootstrapBase
{
    private readonly FoundingDirectory _directory = node.Directory;

    public override Task<BootstrapState> GetState(GetBootstrapStateRequest request, ServerCallContext context)
    {
        Authorize(context);
        return Task.FromResult(State());
    }

    public override async Task<BootstrapState> Prepare(BootstrapRequest request, ServerCallContext context)
    {
        Authorize(context);
        RequireSameDirectory(request);
        NodeId member = await detector.FindMemberAsync(context.CancellationToken).ConfigureAwait(false);
        if (!member.IsNone && !_directory.IsPrepared)
        {
            throw new RpcException(new Status(
                StatusCode.FailedPrecondition,
                $"The cluster already exists on node {member}. Run 'replication node replace ID ADDRESS' to bring "
                + "this node back. If that cluster was deleted on purpose, restart this node."));
        }

        try
        {
            // The caller may be a socket thread, which must not wait for the disk.
            await Task.Run(() => node.CheckSettings(_directory.Identity.NodeId, _directory.Members))
                .ConfigureAwait(false);
            await Task.Run(_directory.Prepare).ConfigureAwait(false);
            return State();
        }
        catch (ArgumentException e)
        {
            throw new RpcException(new Status(StatusCode.FailedPrecondition, e.Message));
        }
        catch (ReplicationException e)
        {
            node.Start.TrySetException(e);
            throw new RpcException(new Status(StatusCode.FailedPrecondition, e.Message));
        }
    }

    public override async Task<BootstrapState> Start(BootstrapRequest request, ServerCallContext context)
    {
        Authorize(context);
        RequireSameDirectory(request);
        if (!_directory.IsPrepared)
        {
            throw new RpcException(new Status(StatusCode.FailedPrecondition, "The node is not prepared."));
        }

        if (request.Level > (uint)allowed)
        {
            throw new RpcException(new Status(StatusCode.Aborted, "The node restarted with other settings."));
        }

        try
        {
            await Task.Run(() => _directory.RecordLevel((ClusterLevel)request.Level)).ConfigureAwait(false);
        }
        catch (ReplicationException e)
        {
            node.Start.TrySetException(e);
            throw new RpcException(new Status(StatusCode.FailedPrecondition, e.Message));
        }

        node.Start.TrySetResult();
        return State();
    }

    private void Authorize(ServerCallContext context)
    {
        (string? refusal, NodeId caller) = authorize(context);
        if (refusal is not null || (!caller.IsNone && _directory.Members.All(member => member.NodeId != caller)))
        {
            throw new RpcException(new Status(
                StatusCode.PermissionDenied,
                refusal ?? $"Node {caller} is not a member. Use the certificate of an operator or a member."));
        }

        if (_directory.Founder is null)
        {
            throw new RpcException(new Status(
                StatusCode.FailedPrecondition,
                "This node is not one of the founding members in its settings. If it should be, set its NodeId. "
                + "Otherwise add it after the bootstrap, with 'replication node add ADDRESS'."));
        }
    }

    private void RequireSameDirectory(BootstrapRequest request)
    {
        if (request.DirectoryId != _directory.Identity.DirectoryId.ToString())
        {
            throw new RpcException(new Status(StatusCode.Aborted, "The node restarted with an empty directory."));
        }
    }

    private BootstrapState State() => new()
    {
        ClusterId = _directory.Identity.ClusterId.ToString(),
        NodeId = _directory.Identity.NodeId.Value,
        DirectoryId = _directory.Identity.DirectoryId.ToString(),
        Prepared = _directory.IsPrepared,
        Level = (uint)allowed,
        Members =
        {
            _directory.Members.Select(member => new FoundingMember
            {
                NodeId = member.NodeId.Value,
                Address = member.Address.AbsoluteUri,
                Priority = member.Priority,
                Region = member.Region,
                Witness = member.IsWitness,
            }),
        },
    };
}
