using Replication.Geo.Shell;
using Replication.Geo.State;

namespace Replication.Geo.Merging.Shell;

/// <summary>Adds clusters to an active-active link and removes them.</summary>
/// <remarks>Every member learns of a new cluster before that cluster copies a key. Otherwise a member could collect
/// the key's tombstone without waiting for it.</remarks>
internal sealed class MeshSetup(LinkedReplica replica, LinkContacts contacts, MeshLoops loops)
{
    /// <summary>On the joining cluster: asks every member first, then registers with each, then starts.</summary>
    public async Task CreateAsync(ActiveActiveLink link, CancellationToken cancellationToken)
    {
        (Mesh mesh, bool isNew, ClusterAddress? knownAs) =
            await ResolveAsync(link, cancellationToken).ConfigureAwait(false);
        if (!CanStart(replica.State, mesh))
        {
            MeshMember source = mesh.Peers[0];
            LinkChecks.RequireSame(
                link.Name, "source", replica.State.Mesh?.Find(source.Address.ClusterId)?.Address, source.Address);
            LinkChecks.RequireSame(link.Name, "target", knownAs, contacts.Addresses.WithLearned(link.Target, knownAs));
            await contacts.RequireMergingAsync(mesh, source, cancellationToken).ConfigureAwait(false);
            return;
        }

        List<(MeshMember Peer, LinkMessage Request)> joins = [];
        foreach (MeshMember peer in mesh.Peers)
        {
            Mesh theirs = mesh with { Self = peer, Peers = [.. mesh.Without(peer.Address.ClusterId).Peers, mesh.Self] };
            LinkMessage check = new(LinkCall.CheckJoin, link.Name) { Mesh = theirs };
            LinkMessage reply = await CallAsync(peer.Address, check, cancellationToken).ConfigureAwait(false);
            MeshChecks.RequireCompatible(reply.Profile!, replica.Profile, replica.Group.Name);
            joins.Add((peer, check with { Call = LinkCall.Join, StateVersion = reply.StateVersion }));
        }

        try
        {
            foreach ((MeshMember peer, LinkMessage request) in joins)
            {
                await CallAsync(peer.Address, request, cancellationToken).ConfigureAwait(false);
            }

            await replica.ChangeAsync(
                state => CanStart(state, mesh) ? state with { Mesh = mesh } : null, cancellationToken, LinkStep.SetMesh)
                .ConfigureAwait(false);
        }
        catch (LinkException error) when (error.Error != LinkError.Unavailable && replica.State.Mesh is null)
        {
            await SayLeftAsync(mesh, endsLink: isNew, cancellationToken).ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Gets this cluster's member id, or the one that it would start a link with.</summary>
    public async Task<long> PrepareAsync(CancellationToken cancellationToken)
    {
        replica.RequireLinkable();
        await loops.CollectAsync(cancellationToken).ConfigureAwait(false);
        return MemberIdOf(replica.Head!);
    }

    /// <summary>On a member: checks or stores a configuration whose last peer is the joining cluster.</summary>
    public async Task<LinkMessage> AdmitAsync(LinkMessage request, Mesh wanted, CancellationToken cancellationToken)
    {
        ClusterAddress joining = wanted.Peers[^1].Address;
        LinkArguments.Validate(
            new ActiveActiveLink(wanted.Name, joining, wanted.Rules) { MaxAbsence = wanted.MaxAbsence });
        await PrepareAsync(cancellationToken).ConfigureAwait(false);
        if (request.Call == LinkCall.CheckJoin)
        {
            GeoState state = replica.State;
            Admit(state, wanted, state.Version);
            await CallAsync(joining, new(LinkCall.Describe, ""), cancellationToken).ConfigureAwait(false);
            return LinkMessage.Reply with { Profile = replica.Profile, StateVersion = state.Version };
        }

        await replica.ChangeAsync(
            state => Admit(state, wanted, request.StateVersion), cancellationToken, LinkStep.SetMesh)
            .ConfigureAwait(false);
        return LinkMessage.Reply;
    }

    /// <summary>Leaves the link, and returns a warning if a peer could not be told.</summary>
    public async Task<string?> DeleteAsync(Mesh mesh, CancellationToken cancellationToken)
    {
        await ChangeAsync(mesh, _ => null, cancellationToken).ConfigureAwait(false);
        string?[] warnings = await SayLeftAsync(mesh, endsLink: false, cancellationToken).ConfigureAwait(false);
        return string.Join(' ', warnings.OfType<string>()) is { Length: > 0 } text ? text : null;
    }

    /// <summary>Removes a peer. The link stays for the next cluster, unless its creation is being undone.</summary>
    public Task RemoveAsync(Mesh mesh, MeshMember peer, bool endsLink, CancellationToken cancellationToken) =>
        ChangeAsync(
            mesh,
            current => current.Find(peer.Address.ClusterId)?.Id != peer.Id ? current
                : endsLink && current.Peers.Length == 1 ? null : current.Without(peer.Address.ClusterId),
            cancellationToken);

    public Task PauseAsync(Mesh mesh, bool isPaused, CancellationToken cancellationToken) =>
        ChangeAsync(mesh, current => current with { IsPaused = isPaused }, cancellationToken, clearsAlarms: !isPaused);

    private static long MemberIdOf(GroupHead head) => head.Geo.Mesh?.Self.Id ?? MergeProgress.NextMemberId(head);

    private static bool HaveSamePeers(Mesh first, Mesh second) =>
        first.Peers.Select(peer => peer.Id).Order().SequenceEqual(second.Peers.Select(peer => peer.Id).Order());

    private static LinkException Changed() => new(LinkError.Unavailable, "The link changed meanwhile. Retry.");

    private Task ChangeAsync(
        Mesh mesh, Func<Mesh, Mesh?> change, CancellationToken cancellationToken, bool clearsAlarms = false) =>
        replica.ChangeAsync(
            state => state.Mesh?.Self.Id == mesh.Self.Id ? state with { Mesh = change(state.Mesh) } : throw Changed(),
            cancellationToken, LinkStep.SetMesh, clearsAlarms ? 1 : 0).AsTask();

    // Returns false if this cluster already has the link.
    private bool CanStart(GeoState state, Mesh mesh)
    {
        RequireFits(state, mesh);
        if (state.Mesh is { } current && !HaveSamePeers(current, mesh))
        {
            throw new LinkException(
                LinkError.WrongState,
                $"This cluster already has link '{mesh.Name}'. Create the link on the cluster that is to join.");
        }

        return state.Mesh is null;
    }

    private GeoState? Admit(GeoState state, Mesh wanted, long version)
    {
        RequireFits(state, wanted);
        Mesh current = state.Mesh ?? wanted with { Peers = [] };
        MeshMember joining = wanted.Peers[^1];
        Mesh next = current with { Peers = [.. current.Without(joining.Address.ClusterId).Peers, joining] };

        // The version keeps a delayed request from replacing a later member.
        return !HaveSamePeers(next, wanted) ? throw Disagreement(wanted)
            : state.Version == version ? state with { Mesh = next }
            : HaveSamePeers(current, wanted) ? null : throw Changed();
    }

    private static LinkException Disagreement(Mesh mesh) => new(
        LinkError.WrongState,
        $"{mesh.Self.Address} disagrees with the other clusters about the members of link '{mesh.Name}'. Remove each "
        + "former member from all of them, then retry.");

    private void RequireFits(GeoState state, Mesh mesh)
    {
        using var data = replica.Capture();
        MeshChecks.RequireFits(state, data, mesh);
        if (MemberIdOf(replica.Head!) != mesh.Self.Id)
        {
            throw Disagreement(mesh);
        }
    }

    // Finds the members and pins their ids.
    private async Task<(Mesh Mesh, bool IsNew, ClusterAddress? KnownAs)> ResolveAsync(
        ActiveActiveLink link, CancellationToken cancellationToken)
    {
        LinkArguments.Validate(link);
        Guid own = replica.Environment.ClusterId;
        if (link.Target?.ClusterId is { } expected && expected != Guid.Empty && expected != own)
        {
            throw new LinkException(LinkError.WrongCluster, $"The target is {expected}, but this is {own}.");
        }

        GroupProfile profile = (await CallAsync(link.Source, new(LinkCall.Describe, ""), cancellationToken)
            .ConfigureAwait(false)).Profile!;
        MeshChecks.RequireCompatible(profile, replica.Profile, replica.Group.Name);
        ClusterAddress source = link.Source with { ClusterId = profile.ClusterId };
        source = await contacts.Addresses.DiscoverAsync(source, replica.Group.Name, cancellationToken)
            .ConfigureAwait(false);
        LinkMessage reply =
            await CallAsync(source, new(LinkCall.DescribeMesh, ""), cancellationToken).ConfigureAwait(false);
        MeshMember[] peers = [new(reply.LinkId, source), .. reply.Mesh?.Without(own).Peers ?? []];
        if (peers.Length > Mesh.MaxPeers)
        {
            throw new LinkException(
                LinkError.WrongState, $"Link '{reply.Mesh!.Name}' already has three clusters. Remove one first.");
        }

        MeshMember self = new(
            await PrepareAsync(cancellationToken).ConfigureAwait(false),
            new ClusterAddress(link.Target?.Endpoints ?? replica.Endpoints, own));
        if (replica.State.Mesh is not null && reply.Mesh?.Find(own)?.Id != self.Id)
        {
            throw new LinkException(
                LinkError.WrongState,
                $"This cluster already has an active-active link, which {source} does not share. Create the link on "
                + "the cluster that is to join, or delete it here first.");
        }

        // In descending order, a prefix comes after those that extend it.
        MergeRule[] rules = [.. link.Rules.OrderByDescending(rule => rule.Prefix, StringComparer.Ordinal)];
        Mesh mesh = new(link.Name, rules, link.MaxAbsence, self, peers);
        return (mesh, reply.Mesh is null, reply.Mesh?.Find(own)?.Address);
    }

    private Task<string?[]> SayLeftAsync(Mesh mesh, bool endsLink, CancellationToken cancellationToken) =>
        Task.WhenAll(mesh.Peers.Select(async peer =>
        {
            try
            {
                LinkMessage request = new(LinkCall.Leave, mesh.Name) { LinkId = mesh.Self.Id, IsDone = endsLink };
                await CallAsync(peer.Address, request, cancellationToken).ConfigureAwait(false);
                return null;
            }
            catch (LinkException error)
            {
                // The peer may be gone for good. If not, its status shows that the link is unknown here.
                return error.Error == LinkError.NotFound ? null : contacts.Warn(
                    $"{peer.Address} may still wait for this cluster. Run 'link delete {mesh.Name} --peer-cluster "
                    + $"{mesh.Self.Address.ClusterId}' there.",
                    error);
            }
        }));

    private ValueTask<LinkMessage> CallAsync(
        ClusterAddress cluster, LinkMessage request, CancellationToken cancellationToken) =>
        contacts.CallAsync(cluster, replica.Group.Name, request, cancellationToken);
}
