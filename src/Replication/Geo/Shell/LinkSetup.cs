using Replication.Geo.State;
using Replication.Kv.History;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Geo.Shell;

/// <summary>Creates, pauses and deletes links.</summary>
internal sealed class LinkSetup(LinkedReplica replica, LinkContacts contacts, ArbiterLease arbiter)
{
    private string Group => replica.Group.Name;

    /// <summary>On the target: returns the link to create, or null if it exists. Creates nothing.</summary>
    public async Task<Link?> CheckAsync(LinkDefinition definition, CancellationToken cancellationToken)
    {
        Link link = await ResolveAsync(definition, cancellationToken).ConfigureAwait(false);
        link = await contacts.Addresses.DiscoverAsync(link, cancellationToken).ConfigureAwait(false);
        if (replica.State.Source is { } same && same.Name == link.Name)
        {
            RequireSame(same, link, contacts.Addresses.WithLearned(definition.Target, same.Self));

            // The source may have deleted its end.
            await contacts.ProbeAsync(same, cancellationToken).ConfigureAwait(false);
            return null;
        }

        RequireUnused(replica.State, definition.DiscardDivergentWrites);
        return link;
    }

    /// <summary>On the target: checks everything, registers the link at the source, and becomes a standby.</summary>
    public async Task CreateAsync(LinkDefinition definition, CancellationToken cancellationToken)
    {
        if (await CheckAsync(definition, cancellationToken).ConfigureAwait(false) is not { } link)
        {
            return;
        }

        replica.RequireLinkable();
        LinkMessage request = new(LinkCall.Register, link.Name) { End = link.Reversed() };
        LinkMessage reply =
            await contacts.CallAsync(link.Peer, Group, request, cancellationToken).ConfigureAwait(false);
        link = link with { Id = reply.LinkId };
        try
        {
            // A group with data fails back, which saves what the source lacks.
            bool hasData = definition.DiscardDivergentWrites && !IsEmpty();
            await replica.ChangeAsync(
                state => state.Source?.Id == link.Id ? null : RequireUnused(state, hasData).With(link) with
                {
                    Role = hasData ? GeoRole.Fenced : GeoRole.Standby,
                    IsFailingBack = hasData,
                    Epoch = reply.Sender!.Epoch,
                    SourceName = link.Name,
                },
                cancellationToken, hasData ? LinkStep.SetState : LinkStep.Attach).ConfigureAwait(false);
        }
        catch (LinkException error) when (error.Error != LinkError.Unavailable)
        {
            await contacts.UnregisterAsync(link, cancellationToken).ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>On the source: adds its end of a link. A repeated registration keeps the first one's id.</summary>
    /// <param name="link">That end.</param>
    /// <param name="epoch">The epoch of a standby that comes from a source's earlier life; otherwise 0.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public async Task<LinkMessage> RegisterAsync(Link link, long epoch, CancellationToken cancellationToken)
    {
        LinkArguments.Validate(
            new LinkDefinition(link.Name, link.Self)
            {
                Target = link.Peer,
                Prefix = link.Prefix,
                Arbiter = link.Arbiter,
            });
        LinkChecks.RequireRoom(replica.State, link);
        if (link.IsWhole)
        {
            // Fencing and a reversed link need this direction too.
            await contacts.DescribeAsync(link.Peer, Group, cancellationToken).ConfigureAwait(false);
            link = await contacts.Addresses.DiscoverAsync(link, cancellationToken).ConfigureAwait(false);
        }
        else
        {
            LinkChecks.RequireSupported(link.PeerAllowsIndexes, link.Peer);
        }

        replica.RequireLinkable();
        link = link.WithFormats(link.PeerAllowsIndexRules && replica.AllowsIndexRules);
        GeoState state = replica.State;
        LinkChecks.RequireRoom(state, link);
        if (!link.PeerAllowsIndexRules
            && replica.Head!.Indexes.Any(index => index is { IsLive: true, Definition.Version: > 1 }))
        {
            throw new LinkException(
                LinkError.Incompatible,
                $"Store '{Group}' has indexes, so it can be linked only once this cluster and {link.Peer} have "
                + "finished their upgrade to release 0.6. Start and upgrade every member, remove HoldUpgrade, and try "
                + "again.");
        }

        // Clients prefer the higher epoch. It must not rise past a promotion over another link, which could not fence.
        if (epoch > state.Epoch && link.IsWhole && !state.Links.Any(other => other.IsWhole))
        {
            state = state with { Epoch = Math.Min(epoch, HistoryIds.LastEpoch) };
        }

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
        if (request.From is null && (replica.State.SourceName != link.Name || LinkRules.Ships(replica.State, link)))
        {
            await contacts.CallAsync(link, request, cancellationToken).ConfigureAwait(false);
            await contacts.ProbeAsync(link, cancellationToken).ConfigureAwait(false);
            return;
        }

        await replica.ChangeAsync(
            state => SetPaused(state, link.Name, request.Call == LinkCall.Pause),
            cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Deletes a link here, and returns a warning if another cluster could not be told.</summary>
    public async Task<string?> DeleteAsync(string name, CancellationToken cancellationToken)
    {
        GeoState state = replica.State;
        Link link = replica.Find(state, name);
        if (state.SourceName != name)
        {
            return await RemoveAsync(link, cancellationToken).ConfigureAwait(false);
        }

        GeoState independent = LinkRules.Promote(LinkRules.Unlink(state, link) with { Links = [] }, state.Epoch);
        if (!await replica.TrySetAsync(independent, cancellationToken, LinkStep.Promote, replica.NextRandom())
            .ConfigureAwait(false))
        {
            throw new LinkException(LinkError.Unavailable, "The link changed meanwhile. Check its status and retry.");
        }

        return await contacts.UnregisterAsync(link, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Removes a link that does not lead to this cluster's primary.</summary>
    public async Task<string?> RemoveAsync(Link link, CancellationToken cancellationToken)
    {
        await replica.ChangeAsync(
            state => state.SourceName != link.Name ? LinkRules.Unlink(state, link) : throw new LinkException(
                LinkError.WrongState, $"{link.Self} is {state.Role}, and link '{link.Name}' leads to its primary."),
            cancellationToken).ConfigureAwait(false);
        await replica.Data.HoldAsync(link.Id, null, cancellationToken).ConfigureAwait(false);
        try
        {
            if (link.Arbiter is not null && replica.State.Find(link.Name) is null)
            {
                await arbiter.ClaimAsync(link, ArbiterStep.Remove, 0, cancellationToken).ConfigureAwait(false);
            }

            return null;
        }
        catch (LinkException error)
        {
            // Deleting the link is the remedy for a lost arbiter, so it must work without one.
            return contacts.Warn(
                $"The arbiter may still let {link.Peer} promote itself. Pause or delete link '{link.Name}' there.",
                error);
        }
    }

    // Pins the ids of the clusters, and changes nothing.
    private async Task<Link> ResolveAsync(LinkDefinition definition, CancellationToken cancellationToken)
    {
        LinkArguments.Validate(definition);
        GroupProfile own = replica.Profile;
        GroupProfile source =
            await contacts.DescribeSourceAsync(definition.Source, cancellationToken).ConfigureAwait(false);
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
            Guid id = (await contacts.DescribeAsync(third.Cluster, third.Store, cancellationToken)
                .ConfigureAwait(false)).ClusterId;
            third = id != own.ClusterId && id != source.ClusterId
                ? third with { Cluster = third.Cluster with { ClusterId = id } }
                : throw new LinkException(
                    LinkError.WrongCluster,
                    $"The arbiter at {third.Cluster} is an end of the link. Use a third cluster.");
        }

        IReadOnlyList<Uri> endpoints = definition.Target?.Endpoints ?? replica.Endpoints;
        Link link = new(
            definition.Name, replica.NextRandom(), new ClusterAddress(endpoints, own.ClusterId),
            definition.Source with { ClusterId = source.ClusterId }, definition.Prefix.ToArray())
        {
            Arbiter = third,
        };
        return link.WithFormats(source.AllowsIndexRules && own.AllowsIndexRules);
    }

    // Creating a link again succeeds only if that link is what the caller asked for.
    private void RequireSame(Link current, Link wanted, ClusterAddress? target)
    {
        LinkChecks.RequireSame(current.Name, "source", current.Peer, wanted.Peer);
        LinkChecks.RequireSame(current.Name, "target", current.Self, target);
        LinkChecks.RequireSame(current.Name, "arbiter", current.Arbiter?.Cluster, wanted.Arbiter?.Cluster);
        string? problem = current.Peer.ClusterId != wanted.Peer.ClusterId
            ? $"its source is cluster {current.Peer.ClusterId}, not {wanted.Peer.ClusterId}. Use 'link update'"
            : !current.Prefix.AsSpan().SequenceEqual(wanted.Prefix) ? "has another prefix, which cannot change"
            : TermsOf(current.Arbiter) != TermsOf(wanted.Arbiter)
                ? "its arbiter's cluster, store or lease duration differs, and these cannot change"
            : current.Arbiter?.MaxLag != wanted.Arbiter?.MaxLag ? "has another lag limit. Use 'link update'"
            : replica.State is { IsFailingBack: false, Role: not GeoRole.Standby and var role }
                ? $"this cluster is {role}, not a standby. Check 'link status'"
            : null;
        if (problem is not null)
        {
            throw new LinkException(LinkError.WrongState, $"Link '{current.Name}' already exists, but {problem}.");
        }

        static (Guid?, string?, TimeSpan?) TermsOf(LinkArbiter? third) =>
            (third?.Cluster.ClusterId, third?.Store, third?.LeaseDuration);
    }

    // The flag has an effect only at the end that copies.
    private GeoState SetPaused(GeoState state, string name, bool isPaused)
    {
        Link link = replica.Find(state, name);
        string? problem = state.SourceName != name || state.Role == GeoRole.Draining
            ? "Check 'link status' on both clusters"
            : !isPaused && state is { Role: GeoRole.Fenced, IsFailingBack: false } ? "Run 'link failback' on it"
            : null;
        return problem is null ? state.With(link with { IsPaused = isPaused }) : throw new LinkException(
            LinkError.WrongState, $"{link.Self} is {state.Role} and does not copy over link '{name}'. {problem}.");
    }

    private GeoState RequireUnused(GeoState state, bool mayHaveData)
    {
        if ((state.Links.FirstOrDefault()?.Name ?? state.Mesh?.Name) is { } other)
        {
            throw new LinkException(
                LinkError.WrongState,
                $"'{Group}' already has link '{other}' here. Create a link on its standby, or delete that one.");
        }

        if (IsEmpty())
        {
            return state;
        }

        if (!mayHaveData)
        {
            throw new LinkException(
                LinkError.NotEmpty,
                $"'{Group}' is not empty in this cluster, and a link would replace its data. Create the link on the "
                + "cluster that is to be the standby. If this is it, as after a restore, add --yes or "
                + "DiscardDivergentWrites. What the source lacks then moves into a divergence report.");
        }

        return state.Reports.Length < LinkChecks.MaxReports ? state : throw LinkChecks.TooManyReports();
    }

    private bool IsEmpty()
    {
        using EngineSnapshot data = replica.Capture();
        return replica.Data.IsEmpty(data);
    }
}
