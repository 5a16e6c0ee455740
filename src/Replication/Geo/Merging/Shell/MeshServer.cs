using System.Runtime.CompilerServices;
using Replication.Geo.Shell;
using Replication.Geo.State;

namespace Replication.Geo.Merging.Shell;

/// <summary>Dispatches the authorized messages of an active-active link, on a node that has caught up.</summary>
internal sealed class MeshServer(LinkedReplica replica, MeshSetup setup)
{
    private const int MaxBatchesPerPull = 32;

    private static readonly TimeSpan PollTime = TimeSpan.FromMilliseconds(500);

    public bool Handles(LinkMessage request) =>
        LinkCallTraits.Of(request.Call).IsMesh
        || (request is { From: null, Call: not LinkCall.Create } && request.Link == replica.State.Mesh?.Name);

    public async Task<LinkMessage> ServeAsync(LinkMessage request, CancellationToken cancellationToken)
    {
        switch (request)
        {
            case { Call: LinkCall.DescribeMesh }:
                long id = await setup.PrepareAsync(cancellationToken).ConfigureAwait(false);
                return LinkMessage.Reply with { LinkId = id, Mesh = replica.State.Mesh };
            case { Call: LinkCall.CheckJoin or LinkCall.Join, Mesh: { Peers: [.., var joining] } wanted }
                when joining.Address.ClusterId == request.From
                    && wanted.Self.Address.ClusterId == replica.Environment.ClusterId:
                return await setup.AdmitAsync(request, wanted, cancellationToken).ConfigureAwait(false);
            case { Call: LinkCall.Pull, Pull: { } pull }:
                RequirePeer(request, pull.Member);
                return await ShipAsync(pull, cancellationToken).ConfigureAwait(false);
            case { Call: LinkCall.ReadConflicts }:
                RequireMesh(name: null);
                MergeConflict[] page = replica.Read(
                    (state, head) => head.Geo.Mesh is null ? [] : ConflictLog.Read(state, request.AfterConflictId));
                return LinkMessage.Reply with { Conflicts = page };
            case { Call: LinkCall.CreateMesh, ActiveActive: { } link }:
                await setup.CreateAsync(link, cancellationToken).ConfigureAwait(false);
                return LinkMessage.Reply;
            case { Call: LinkCall.Delete }:
                string? warning =
                    await setup.DeleteAsync(RequireMesh(request.Link), cancellationToken).ConfigureAwait(false);
                return LinkMessage.Reply with { Warning = warning };
            default:
                await ChangeAsync(request, RequireMesh(request.Link), cancellationToken).ConfigureAwait(false);
                return LinkMessage.Reply;
        }
    }

    /// <summary>Answers a pull, and then the pulls that would follow it, as far as the peer has room.</summary>
    public async IAsyncEnumerable<LinkMessage> StreamAsync(
        LinkMessage request, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        using LinkReservation memory = replica.Environment.Sending.For(request.From);
        long room = request.PullBytes ?? 0;
        for (int sent = 0; sent < MaxBatchesPerPull; sent++)
        {
            LinkMessage reply = await ServeAsync(request, cancellationToken).ConfigureAwait(false);
            while (LinkReservation.CostOf(reply) is var cost && !memory.TryRenew(cost))
            {
                // The peer skips messages without a batch.
                reply = LinkMessage.Reply;
                await foreach (LinkMessage heartbeat in memory
                    .WaitWithHeartbeatsAsync(cost, reply, replica, cancellationToken).ConfigureAwait(false))
                {
                    yield return heartbeat;
                }

                reply = await ServeAsync(request, cancellationToken).ConfigureAwait(false);
            }

            yield return reply;
            room -= reply.Payload.Length;
            if (reply.Batch is not { HasMore: true } batch || room < batch.Pull.MaxBytes)
            {
                yield break;
            }

            MergeCursor next = batch.End with { Sequence = batch.Through };
            request = request with { Pull = batch.Pull with { After = next, Proof = batch.EndProof } };
        }
    }

    private Task ChangeAsync(LinkMessage request, Mesh mesh, CancellationToken cancellationToken) => request.Call switch
    {
        LinkCall.Pause or LinkCall.Resume => setup.PauseAsync(mesh, request.Call == LinkCall.Pause, cancellationToken),
        LinkCall.Leave =>
            setup.RemoveAsync(mesh, RequirePeer(request, request.LinkId), request.IsDone, cancellationToken),
        LinkCall.RemovePeer => mesh.Find(request.Peer) is { } peer
            ? setup.RemoveAsync(mesh, peer, endsLink: false, cancellationToken)
            : throw new LinkException(
                LinkError.NotFound,
                $"Link '{mesh.Name}' has no peer {request.Peer}. Its peers are: "
                + $"{string.Join(", ", mesh.Peers.Select(at => $"{at.Address.ClusterId}").DefaultIfEmpty("none"))}."),
        _ => throw new LinkException(
            LinkError.WrongState,
            $"{request.Call} does not apply to the active-active link '{mesh.Name}': every cluster accepts writes."),
    };

    private async Task<LinkMessage> ShipAsync(MergePull pull, CancellationToken cancellationToken)
    {
        await replica.WaitAsync(
            () => pull.MaxBytes <= 0 || replica.Head!.Progress.Merge?.Sequence != pull.After.Sequence, PollTime,
            cancellationToken).ConfigureAwait(false);
        pull = pull with { MaxBytes = Math.Min(pull.MaxBytes, 2 * replica.BatchBytes) };
        (MergeBatch batch, var payload) = replica.Read((state, head) => MergeRows.Read(state, head, pull));
        return LinkMessage.Reply with { Batch = batch, Payload = payload };
    }

    private MeshMember RequirePeer(LinkMessage request, long member) =>
        replica.State.Mesh?.Find(request.From) is { } peer && peer.Id == member ? peer : throw MeshChecks.NotAMember();

    private Mesh RequireMesh(string? name) => replica.State.Mesh is { } mesh && (name ?? mesh.Name) == mesh.Name
        ? mesh
        : throw new LinkException(
            LinkError.NotFound,
            $"'{replica.Group.Name}' has no active-active link{(name is null ? "" : $" '{name}'")} in this cluster.");
}
