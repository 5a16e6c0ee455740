using Replication.Cluster.Levels;
using Replication.Diagnostics;
using Replication.Geo.Merging;
using Replication.Geo.State;
using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Geo.Shell;

/// <summary>Talks to the other ends of a group's links. Thread-safe.</summary>
internal sealed class LinkContacts(LinkedReplica replica)
{
    private LinkAddresses? _addresses;
    private PeerWatch? _peers;

    public RecoveryPoint RecoveryPoint { get; } = new(replica);

    public LinkErrors Errors { get; } = new(replica);

    public PeerWatch Peers => _peers ?? LazyInitializer.EnsureInitialized(
        ref _peers, () => new(replica, RecoveryPoint, Errors));

    public LinkAddresses Addresses => LazyInitializer.EnsureInitialized(ref _addresses, () => new(replica, this));

    private ILinkTransport Transport => replica.Environment.Transport ?? throw new LinkException(
        LinkError.Incompatible, "This node's transport cannot reach other clusters. Links need the gRPC transport.");

    /// <summary>Describes this cluster. Only a comparison of histories needs all segments.</summary>
    public PeerState OwnState(Link link, bool withSegments = false) =>
        replica.Read((state, head) => OwnState(link, state, head, withSegments));

    public PeerState OwnState(Link link, EngineSnapshot state, GroupHead head, bool withSegments = false) => new(
        head.Geo.Role, head.Geo.Epoch, LinkedReplica.PositionOf(state, head).Since(withSegments ? 0 : head.Revision))
    {
        Ships = LinkRules.Ships(head.Geo, link),
        IsCurrent = LinkRules.Ships(head.Geo, link)
            && (!head.IsPrimary || replica.Guard.HasLease(head.Geo, replica.Group.Now)),
        Needs = head.Progress.Seed?.At.Revision
            ?? (head is { Geo.Role: GeoRole.Standby, HasData: true } ? head.Revision : null),
        Primary = head.Geo.Source?.Peer,
        Rpo = RecoveryPoint.Age,
        IsPaused = link.IsPaused,
        IsUpgraded = true,
        AllowsIndexes = true,
        AllowsIndexRules = head.Has(Feature.IndexRules),
        IsFailingBack = head.Geo.Role == GeoRole.Fenced ? head.Geo.IsFailingBack : null,
        HasStopped = link.IsManaged && head.Geo is { IsFailingBack: false, StoppedAfter: not null },
        Problem = Errors.Of(link, LinkJob.Copy),
        Limits = replica.Environment.Limits,
        Attempt = head.Geo.Attempt,
        Abandoned = head.Geo.Abandoned,
    };

    /// <summary>Calls a cluster, with or without a link to it.</summary>
    public async ValueTask<LinkMessage> CallAsync(
        ClusterAddress cluster, string group, LinkMessage request, CancellationToken cancellationToken)
    {
        try
        {
            LinkMessage reply = LinkMessage.DecodeReply(await Transport
                .CallAsync(cluster, group, Addressed(request, cluster), cancellationToken).ConfigureAwait(false));
            LinkChecks.RequireSupported(reply.Profile is not { AllowsIndexes: false }, cluster);
            return reply;
        }
        catch (ReplicationException error) when (error is not LinkException)
        {
            throw new LinkException(LinkError.Unavailable, $"Cannot reach '{group}' at {cluster}: {error.Message}");
        }
    }

    /// <summary>Calls the other end of a link, and acts on the state in its reply.</summary>
    public async ValueTask<LinkMessage> CallAsync(Link link, LinkMessage request, CancellationToken cancellationToken)
    {
        Instant sentAt = replica.Group.Now;
        LinkMessage reply;
        Peers.Asking(link);
        try
        {
            reply = await CallAsync(link.Peer, replica.Group.Name, Signed(request, link), cancellationToken)
                .ConfigureAwait(false);
        }
        catch (LinkException error) when (error.Error is LinkError.NotFound or LinkError.WrongCluster)
        {
            Peers.Forget(link);
            throw;
        }

        Peers.Answered(link);
        if (reply.Sender is { } peer)
        {
            await RepliedAsync(link, peer, sentAt, cancellationToken).ConfigureAwait(false);
        }

        return reply;
    }

    /// <summary>Acts on the state in the reply to a call or a heartbeat.</summary>
    public async ValueTask RepliedAsync(Link link, PeerState peer, Instant sentAt, CancellationToken cancellationToken)
    {
        Peers.Replied(link, peer, sentAt);
        await replica.NoteEpochAsync(link, peer).ConfigureAwait(false);
        await ObserveAsync(link, peer, cancellationToken).ConfigureAwait(false);

        // A draining source may not know yet that this cluster has taken over and acknowledges writes.
        if (peer is { IsCurrent: true, Role: GeoRole.Primary } && peer.Epoch >= replica.State.Epoch
            && replica.State.Role == GeoRole.Standby)
        {
            RecoveryPoint.Add(sentAt, peer.Position, link.Peer.ClusterId);
        }
    }

    /// <summary>Wakes a standby's leader if the source of its managed link has something to copy.</summary>
    public void CopyIfBehind(Link link)
    {
        if (link.IsManaged && link.Name == replica.State.SourceName && NeedsRound(link))
        {
            replica.Nudge();
        }
    }

    /// <summary>Tells whether a managed link has something to copy, or an error that only a round can clear.</summary>
    public bool NeedsRound(Link link) => Peers.HasNews(link) || Errors.Of(link, LinkJob.Copy) is not null;

    public async ValueTask<PeerState> ProbeAsync(Link link, CancellationToken cancellationToken, long timestamp = 0) =>
        (await CallAsync(link, new(LinkCall.Probe, link.Name) { Timestamp = timestamp }, cancellationToken)
            .ConfigureAwait(false)).Sender!;

    /// <summary>Probes, and tells how much of this cluster's history the other end is proved to have.</summary>
    /// <param name="link">The link.</param>
    /// <param name="own">A position of this cluster. Copying cannot have taken it past the later reply.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public async ValueTask<(PeerState Peer, long Cut)> CompareAsync(
        Link link, LinkPosition own, CancellationToken cancellationToken)
    {
        LinkMessage request = new(LinkCall.Probe, link.Name) { WantsSegments = true };
        PeerState peer = (await CallInTurnAsync(link, request, cancellationToken).ConfigureAwait(false)).Sender!;
        return (peer, LinkRules.CutOf(own, peer.Position));
    }

    /// <summary>Calls the other end. A managed link first waits for one of the node's <see cref="ProbeTurns"/>.
    /// </summary>
    public ValueTask<LinkMessage> CallInTurnAsync(Link link, LinkMessage request, CancellationToken token) =>
        link.IsManaged
            ? replica.Environment.Probes.RunAsync(() => CallAsync(link, request, token), token)
            : CallAsync(link, request, token);

    public async Task<GroupProfile> DescribeAsync(
        ClusterAddress at, string group, CancellationToken cancellationToken) =>
        (await CallAsync(at, group, new(LinkCall.Describe, ""), cancellationToken).ConfigureAwait(false)).Profile!;

    /// <summary>Describes the group that this one would copy. A partition's name includes the count.</summary>
    public async Task<GroupProfile> DescribeSourceAsync(ClusterAddress at, CancellationToken cancellationToken)
    {
        try
        {
            return await DescribeAsync(at, replica.Group.Name, cancellationToken).ConfigureAwait(false);
        }
        catch (LinkException error) when (error.Error == LinkError.NotFound && replica.IsPlaced
            && PartitionName.TryParse(replica.Group.Name, out PartitionName name))
        {
            throw new LinkException(
                LinkError.Incompatible,
                $"{at} has no '{name.Store}' with {name.Count} partitions. Both ends of a link need the same name and "
                + "number of partitions. Compare 'store list' of both clusters.");
        }
    }

    /// <summary>Fails unless this cluster and a peer of its active-active link still accept each other's changes.
    /// </summary>
    public async Task RequireMergingAsync(Mesh mesh, MeshMember peer, CancellationToken cancellationToken)
    {
        if (replica.Head is not { Geo.Mesh: not null } head || MergeProgress.Of(head).Find(peer.Id) is not { } known)
        {
            throw MeshChecks.NotAMember();
        }

        MergePull nothing = new(mesh.Self.Id, MergeProgress.Of(head).Origin, known.Cursor, 0);
        LinkMessage request = new(LinkCall.Pull, mesh.Name) { Pull = nothing };
        LinkMessage reply = await DownloadAsync(peer.Address, request, cancellationToken).ConfigureAwait(false);
        MeshChecks.RequireCurrent(
            head, peer.Id, reply.Batch?.Member == peer.Id ? reply.Batch.Merged : throw MeshChecks.NotAMember());
    }

    /// <summary>Removes the other end of a link, if it is reachable. A link that has moved to a new primary gives that
    /// primary's epoch. Returns a warning if that end may remain.</summary>
    public async Task<string?> UnregisterAsync(Link link, CancellationToken cancellationToken, long movedInEpoch = 0)
    {
        try
        {
            LinkMessage request = new(LinkCall.Unregister, link.Name) { LinkId = link.Id, Epoch = movedInEpoch };
            await CallAsync(link.Peer, replica.Group.Name, request, cancellationToken).ConfigureAwait(false);
            return null;
        }
        catch (LinkException error)
        {
            // The other cluster may be gone for good.
            return error.Error == LinkError.NotFound ? null : Warn(
                $"{link.Peer} may still have link '{link.Name}'. If it is still in use, delete or update it there.",
                error);
        }
    }

    /// <summary>Logs and returns what a command could not do in another cluster.</summary>
    public string Warn(string advice, LinkException cause)
    {
        string warning = $"{advice} {cause.Message}";
        replica.Environment.Logger.LinkFails(replica.Group.Name, warning);
        return warning;
    }

    public IAsyncEnumerable<ReadOnlyMemory<byte>> StreamAsync(
        Link link, LinkMessage request, Func<long, bool> admits, CancellationToken cancellationToken) =>
        StreamAsync(link.Peer, Signed(request, link), admits, cancellationToken);

    public IAsyncEnumerable<ReadOnlyMemory<byte>> StreamAsync(
        ClusterAddress cluster, LinkMessage request, Func<long, bool> admits, CancellationToken cancellationToken) =>
        Transport.StreamAsync(cluster, replica.Group.Name, Addressed(request, cluster), admits, cancellationToken);

    /// <summary>Gets one large reply as a stream, which is compressed and has no deadline while data arrives.
    /// </summary>
    public async ValueTask<LinkMessage> DownloadAsync(
        ClusterAddress cluster, LinkMessage request, CancellationToken cancellationToken) => LinkMessage.DecodeReply(
        await StreamAsync(cluster, request, _ => true, cancellationToken)
            .LastOrDefaultAsync(cancellationToken).ConfigureAwait(false));

    /// <summary>Acts on the state in a request.</summary>
    public ValueTask ReceivedAsync(Link link, PeerState peer, CancellationToken cancellationToken)
    {
        if (!peer.AllowsIndexes && Peers.LastStateOf(link) is not { AllowsIndexes: false })
        {
            // A hub never calls its edges, so no loop would log this.
            replica.Environment.Logger.LinkFails(replica.Group.Name, LinkHealth.Unsupported(link.Peer));
        }

        Peers.Requested(link, peer);
        CopyIfBehind(link);
        return ObserveAsync(link, peer, cancellationToken);
    }

    // A cluster that is refused can still have replaced this one, so its epoch counts.
    private async ValueTask ObserveAsync(Link link, PeerState peer, CancellationToken cancellationToken)
    {
        await replica.ChangeAsync(
            state => state.Find(link.Name) is { } known && known.Id == link.Id
                ? LinkRules.Observe(state, replica.Position, link, peer) ?? NoteFormats(state, known, peer)
                : null,
            cancellationToken).ConfigureAwait(false);
        LinkChecks.RequireSupported(peer.AllowsIndexes, link.Peer);
    }

    private GeoState? NoteFormats(GeoState state, Link link, PeerState peer)
    {
        Link noted = link.WithFormats(link.PeerAllowsIndexRules || (peer.AllowsIndexRules && replica.AllowsIndexRules));
        return peer.AllowsIndexes && noted != link ? state.With(noted) : null;
    }

    private LinkMessage Signed(LinkMessage request, Link link) =>
        request with { LinkId = link.Id, Sender = OwnState(link) };

    private byte[] Addressed(LinkMessage request, ClusterAddress cluster) => (request with
    {
        From = replica.Environment.ClusterId,
        To = cluster.ClusterId == Guid.Empty ? null : cluster.ClusterId,
    }).Encode();
}
