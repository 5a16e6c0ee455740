using Replication.Geo.Merging;
using Replication.Geo.State;

namespace Replication.Geo.Shell;

/// <summary>Gives a link new addresses, a new primary or a new lag limit.</summary>
/// <remarks>It discards nothing itself. A cluster with divergent writes is left failing back, which saves them first.
/// </remarks>
internal sealed class LinkUpdater(LinkedReplica replica, LinkContacts contacts)
{
    private string Group => replica.Group.Name;

    /// <summary>Applies an update. The reply is not done if a failback must follow.</summary>
    public async Task<LinkMessage> UpdateAsync(LinkUpdate update, CancellationToken cancellationToken)
    {
        LinkArguments.Validate(update);
        GeoState state = replica.State;
        if (state.Mesh is { } mesh && mesh.Name == update.Name)
        {
            await UpdatePeerAsync(state, mesh, update, cancellationToken).ConfigureAwait(false);
            return LinkMessage.Reply with { IsDone = true };
        }

        Link link = replica.Find(state, update.Name);
        link = link with { Arbiter = await ArbiterAsync(link, update, cancellationToken).ConfigureAwait(false) };
        return await (state.Role is GeoRole.Primary or GeoRole.Draining
            ? UpdatePrimaryAsync(state, link, update, cancellationToken)
            : FollowAsync(state, link, update, cancellationToken)).ConfigureAwait(false);
    }

    /// <summary>On a possible source: gives its state, and its link to the caller if it has one.</summary>
    public LinkMessage Inspect(LinkMessage request)
    {
        return replica.Read((state, head) =>
        {
            Link? end = head.Geo.Links.Where(link => link.Peer.ClusterId == request.From)
                .MaxBy(link => link.Name == request.Link);
            PeerState own = new(head.Geo.Role, head.Geo.Epoch, LinkedReplica.PositionOf(state, head))
            {
                Ships = end is null ? head.IsPrimary : LinkRules.Ships(head.Geo, end),
                Primary = head.Geo.Source?.Peer,
            };
            return LinkMessage.Reply with
            {
                End = end,
                Sender = own,
                IsNameTaken = head.Geo.Find(request.Link) is { } named && named.Peer.ClusterId != request.From,
            };
        });
    }

    private static LinkException Changed() => new(LinkError.Unavailable, "The link changed meanwhile. Retry.");

    private static ClusterAddress Pin(ClusterAddress address, Guid cluster, string part) =>
        address.ClusterId == Guid.Empty || address.ClusterId == cluster
            ? address with { ClusterId = cluster }
            : throw new LinkException(
                LinkError.WrongCluster, $"The link's {part} is cluster {cluster}, not {address.ClusterId}.");

    private async Task<LinkMessage> FollowAsync(
        GeoState state, Link old, LinkUpdate update, CancellationToken cancellationToken)
    {
        ClusterAddress at = update.Source ?? old.Peer;
        GroupProfile profile = await contacts.DescribeSourceAsync(at, cancellationToken).ConfigureAwait(false);
        LinkChecks.RequireCompatible(profile, replica.Profile, Group);
        at = at with { ClusterId = profile.ClusterId };

        // Read before the source's position, which it then cannot have overtaken by copying.
        LinkPosition? own = replica.Head!.HasData ? replica.Position : null;
        LinkMessage found = await contacts.CallAsync(at, Group, new(LinkCall.Inspect, old.Name), cancellationToken)
            .ConfigureAwait(false);
        PeerState source = found.Sender!;

        // A former primary must be able to fail back after another standby has taken its link's name.
        string name = found.IsNameTaken && state.Role == GeoRole.Fenced ? LinkRules.SpareName(old) : old.Name;
        Link? end = found.End?.Name == name ? found.End : null;
        Link link = old.WithFormats(profile.AllowsIndexRules && replica.AllowsIndexRules) with
        {
            Name = name,
            Id = end?.Id ?? replica.NextRandom(),
            Self = Pin(update.Target ?? end?.Peer ?? old.Self, replica.Environment.ClusterId, "target"),
            Peer = at,
        };
        UpdateChecks.RequireFollowable(state, own, link, source, found.End);
        bool failsBack = UpdateChecks.NeedsFailback(state, own, link, source, update.DiscardDivergentWrites);

        link = await contacts.Addresses.DiscoverAsync(link, cancellationToken).ConfigureAwait(false);

        // A draining source accepts no registration, but its standby must reach it to finish the switchover.
        if (source.Role == GeoRole.Primary || update is not { Target: null, Arbiter: null, MaxLag: null })
        {
            LinkMessage request = new(LinkCall.Register, link.Name)
            {
                End = link.Reversed(),
                Epoch = source.Epoch < state.Epoch ? state.Epoch : 0,
            };
            LinkMessage reply = await contacts.CallAsync(at, Group, request, cancellationToken).ConfigureAwait(false);
            link = link with { Id = reply.LinkId };
            source = source with { Epoch = reply.Sender!.Epoch == request.Epoch ? request.Epoch : source.Epoch };
        }

        await CommitAsync(state, old, link, source.Epoch, failsBack, cancellationToken).ConfigureAwait(false);
        string? warning = old.Peer.ClusterId == at.ClusterId ? null
            : await contacts.UnregisterAsync(old, cancellationToken, source.Epoch).ConfigureAwait(false);
        (GroupHead head, own) = (replica.Head, replica.Position);
        (_, long cut) = await contacts.CompareAsync(link, own, cancellationToken).ConfigureAwait(false);

        // The former source may have shipped more after the check.
        return !failsBack && head is { HasData: true, IsPrimary: false } && cut < own.Revision
            ? throw Changed()
            : new(LinkCall.Reply, name) { IsDone = !failsBack, Warning = warning };
    }

    private async Task CommitAsync(
        GeoState state, Link before, Link link, long epoch, bool failsBack, CancellationToken cancellationToken)
    {
        bool isSameSource = state.Source is { } old && old.Id == link.Id && old.Peer.ClusterId == link.Peer.ClusterId;
        LinkCommand command = new(LinkStep.SetState, state.Version)
        {
            State = state.Without(before).With(link with { IsPaused = link.IsPaused && !failsBack }) with
            {
                Role = failsBack ? GeoRole.Fenced : GeoRole.Standby,
                Epoch = epoch,
                SourceName = link.Name,
                IsFailingBack = failsBack,
                StoppedAfter = null,
            },

            // The clock and the half-copied snapshot of one source say nothing about another.
            Progress = isSameSource ? null : new CopyProgress(0, 0, replica.Head!.HasData),
        };
        bool isSet = replica.TookEffect(await replica.ProposeAsync(command).ConfigureAwait(false));
        await replica.CatchUpAsync(cancellationToken).ConfigureAwait(false);
        if (!isSet)
        {
            throw Changed();
        }
    }

    // A primary must be able to find a moved arbiter without its standby, and to fence a moved predecessor.
    private async Task<LinkMessage> UpdatePrimaryAsync(
        GeoState state, Link link, LinkUpdate update, CancellationToken cancellationToken)
    {
        if (update is not { Source: null, MaxLag: null })
        {
            throw new LinkException(
                LinkError.WrongState,
                $"This cluster is the source of link '{link.Name}'. Change the source or the lag limit on the standby, "
                + $"{link.Peer}.");
        }

        if (update.Target is { } target)
        {
            link = link with { Peer = Pin(target, link.Peer.ClusterId, "target") };
            await contacts.DescribeAsync(link.Peer, Group, cancellationToken).ConfigureAwait(false);
        }

        string? warning = update.Arbiter is null ? null
            : $"Only this cluster has the arbiter's new addresses. Repeat the update on {link.Peer}.";
        return await replica.TrySetAsync(state.With(link), cancellationToken).ConfigureAwait(false)
            ? LinkMessage.Reply with { IsDone = true, Warning = warning }
            : throw Changed();
    }

    private async Task UpdatePeerAsync(
        GeoState state, Mesh mesh, LinkUpdate update, CancellationToken cancellationToken)
    {
        if (update is not { Source: { } at, Target: null, Arbiter: null, MaxLag: null })
        {
            throw new LinkException(
                LinkError.Invalid,
                $"The active-active link '{mesh.Name}' takes only a source. When a cluster has moved, give its "
                + "addresses as the source on each other cluster.");
        }

        Guid id = (await contacts.DescribeAsync(at, Group, cancellationToken).ConfigureAwait(false)).ClusterId;
        MeshMember peer = mesh.Find(id) ?? throw new LinkException(
            LinkError.WrongCluster,
            $"{at} is cluster {id}, which is not a peer in link '{mesh.Name}'. To add it, create the link there.");
        peer = peer with { Address = at with { ClusterId = id } };
        await contacts.RequireMergingAsync(mesh, peer, cancellationToken).ConfigureAwait(false);
        Mesh next = mesh with { Peers = Array.ConvertAll(mesh.Peers, each => each.Id == peer.Id ? peer : each) };
        if (!await replica.TrySetAsync(state with { Mesh = next }, cancellationToken, LinkStep.SetMesh)
            .ConfigureAwait(false))
        {
            throw Changed();
        }
    }

    private async Task<LinkArbiter?> ArbiterAsync(Link link, LinkUpdate update, CancellationToken cancellationToken)
    {
        if (update is { Arbiter: null, MaxLag: null })
        {
            return link.Arbiter;
        }

        LinkArbiter arbiter = link.Arbiter ?? throw new LinkException(
            LinkError.WrongState, $"Link '{link.Name}' has no arbiter. Only a new link can be given one.");
        arbiter = arbiter with
        {
            Cluster = Pin(update.Arbiter ?? arbiter.Cluster, arbiter.Cluster.ClusterId, "arbiter"),
            MaxLag = update.MaxLag ?? arbiter.MaxLag,
        };
        LinkArguments.Validate(new LinkDefinition(link.Name, link.Peer) { Arbiter = arbiter });
        await contacts.DescribeAsync(arbiter.Cluster, arbiter.Store, cancellationToken).ConfigureAwait(false);
        return arbiter;
    }
}
