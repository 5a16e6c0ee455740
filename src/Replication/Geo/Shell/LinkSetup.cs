using Replication.Diagnostics;
using Replication.Geo.State;
using Replication.Primitives;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Geo.Shell;

/// <summary>Creates, pauses and deletes links.</summary>
internal sealed class LinkSetup(LinkedReplica replica, LinkContacts contacts, ArbiterLease arbiter)
{
    private string Group => replica.Group.Name;

    /// <summary>On the target: checks everything, registers the link at the source, and becomes a standby.</summary>
    public async Task CreateAsync(LinkDefinition definition, CancellationToken cancellationToken)
    {
        Link link = await ResolveAsync(definition, cancellationToken).ConfigureAwait(false);
        if (replica.State.Source is { } same && same.Name == link.Name && same.Peer.ClusterId == link.Peer.ClusterId
            && same.Prefix.AsSpan().SequenceEqual(link.Prefix)
            && same.Arbiter?.LeaseDuration == link.Arbiter?.LeaseDuration)
        {
            return;
        }

        RequireUnused(replica.State);
        await replica.PrepareAsync(cancellationToken).ConfigureAwait(false);
        LinkMessage request = new(LinkCall.Register, link.Name) { End = link.Reversed() };
        LinkMessage reply =
            await contacts.CallAsync(link.Peer, Group, request, cancellationToken).ConfigureAwait(false);
        link = link with { Id = reply.LinkId };
        try
        {
            await replica.ChangeAsync(
                state => state.Source?.Id == link.Id ? null : RequireUnused(state).With(link) with
                {
                    Role = GeoRole.Standby,
                    Epoch = reply.Sender!.Epoch,
                    SourceName = link.Name,
                },
                cancellationToken, LinkStep.Attach).ConfigureAwait(false);
        }
        catch (LinkException error) when (error.Error != LinkError.Unavailable)
        {
            await contacts.UnregisterAsync(link, cancellationToken).ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>On the source: adds its end of a link. A repeated registration keeps the first one's id.</summary>
    public async Task<LinkMessage> RegisterAsync(Link link, CancellationToken cancellationToken)
    {
        LinkChecks.Validate(
            new(link.Name, link.Self) { Target = link.Peer, Prefix = link.Prefix, Arbiter = link.Arbiter });
        LinkChecks.RequireRoom(replica.State, link);
        if (link.IsWhole)
        {
            // Fencing and a reversed link need this direction too.
            await DescribeAsync(link.Peer, Group, cancellationToken).ConfigureAwait(false);
        }

        await replica.PrepareAsync(cancellationToken).ConfigureAwait(false);
        GeoState state = replica.State;
        LinkChecks.RequireRoom(state, link);
        link = link with { Id = state.Find(link.Name)?.Id ?? link.Id };
        if (link.Arbiter is not null)
        {
            await arbiter.ClaimAsync(link, ArbiterStep.Create, state.Epoch, cancellationToken).ConfigureAwait(false);
        }

        return await replica.TrySetAsync(state.With(link), cancellationToken).ConfigureAwait(false)
            ? LinkMessage.Reply with { LinkId = link.Id, Sender = contacts.OwnState(link) }
            : throw new LinkException(LinkError.Unavailable, "The source's links changed meanwhile. Retry.");
    }

    public async Task PauseAsync(LinkMessage request, CancellationToken cancellationToken)
    {
        Link link = replica.Find(replica.State, request.Link);
        if (replica.State.SourceName != link.Name && request.From is null)
        {
            await contacts.CallAsync(link, request, cancellationToken).ConfigureAwait(false);
            await contacts.ProbeAsync(link, cancellationToken).ConfigureAwait(false);
            return;
        }

        await replica.ChangeAsync(
            state => state.With(replica.Find(state, link.Name) with { IsPaused = request.Call == LinkCall.Pause }),
            cancellationToken).ConfigureAwait(false);
    }

    public async Task DeleteAsync(string name, CancellationToken cancellationToken)
    {
        GeoState state = replica.State;
        Link link = replica.Find(state, name);
        if (state.SourceName != name)
        {
            await RemoveAsync(link, cancellationToken).ConfigureAwait(false);
            return;
        }

        GeoState independent = LinkRules.Promote(state with { Links = [] }, state.Epoch);
        if (!await replica.TrySetAsync(independent, cancellationToken, LinkStep.Promote, replica.NextRandom())
            .ConfigureAwait(false))
        {
            throw new LinkException(LinkError.Unavailable, "The link changed meanwhile. Check its status and retry.");
        }

        await contacts.UnregisterAsync(link, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Removes a link that does not lead to this cluster's primary.</summary>
    public async Task RemoveAsync(Link link, CancellationToken cancellationToken)
    {
        await replica.ChangeAsync(
            state => state.SourceName == link.Name ? null : state.Without(link), cancellationToken)
            .ConfigureAwait(false);
        await replica.Data.HoldAsync(link.Id, null, cancellationToken).ConfigureAwait(false);
        try
        {
            if (link.Arbiter is not null && replica.State.Find(link.Name) is null)
            {
                await arbiter.ClaimAsync(link, ArbiterStep.Remove, 0, cancellationToken).ConfigureAwait(false);
            }
        }
        catch (LinkException error)
        {
            // Deleting the link is the remedy for a lost arbiter, so it must work without one.
            replica.Environment.Logger.LinkFails(Group, error.Message);
        }
    }

    // Pins the ids of the clusters, and changes nothing.
    private async Task<Link> ResolveAsync(LinkDefinition definition, CancellationToken cancellationToken)
    {
        LinkChecks.Validate(definition);
        GroupProfile own = replica.Profile;
        GroupProfile source = await DescribeAsync(definition.Source, Group, cancellationToken).ConfigureAwait(false);
        LinkChecks.RequireCompatible(source, own, Group);
        if (own.Kind != GroupKind.KeyValueStore && !definition.Prefix.IsEmpty)
        {
            throw new LinkException(LinkError.Invalid, $"'{Group}' is a log, which has no keys. Leave the prefix out.");
        }

        if (definition.Target?.ClusterId is { } expected && expected != Guid.Empty && expected != own.ClusterId)
        {
            throw new LinkException(LinkError.WrongCluster, $"The target is {expected}, but this is {own.ClusterId}.");
        }

        LinkArbiter? third = definition.Arbiter;
        if (third is not null)
        {
            Guid id =
                (await DescribeAsync(third.Cluster, third.Store, cancellationToken).ConfigureAwait(false)).ClusterId;
            third = id != own.ClusterId && id != source.ClusterId
                ? third with { Cluster = third.Cluster with { ClusterId = id } }
                : throw new LinkException(
                    LinkError.WrongCluster,
                    $"The arbiter at {third.Cluster} is an end of the link. Use a third cluster.");
        }

        IReadOnlyList<Uri> endpoints = definition.Target?.Endpoints ?? replica.Endpoints;
        return new Link(
            definition.Name, replica.NextRandom(), new ClusterAddress(endpoints, own.ClusterId),
            definition.Source with { ClusterId = source.ClusterId }, definition.Prefix.ToArray())
        {
            Arbiter = third,
            IsPeerUpgraded = own.IsUpgraded && source.IsUpgraded,
        };
    }

    private async Task<GroupProfile> DescribeAsync(
        ClusterAddress at, string group, CancellationToken cancellationToken) =>
        (await contacts.CallAsync(at, group, new(LinkCall.Describe, ""), cancellationToken)
            .ConfigureAwait(false)).Profile!;

    private GeoState RequireUnused(GeoState state)
    {
        using EngineSnapshot data = replica.Capture();
        return (state.Links.FirstOrDefault()?.Name ?? state.Mesh?.Name) is { } other
            ? throw new LinkException(
                LinkError.WrongState,
                $"'{Group}' already has link '{other}' here. Create a link on its standby, or delete that one.")
            : replica.Data.IsEmpty(data) ? state : throw new LinkException(
                LinkError.NotEmpty,
                $"'{Group}' is not empty in this cluster, and a link would replace its data. Create the link on the "
                + "cluster that is to be the standby, with an empty group.");
    }
}
