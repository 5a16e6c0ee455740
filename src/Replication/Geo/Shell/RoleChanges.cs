using Replication.Geo.State;
using Replication.Raft.Primitives;

namespace Replication.Geo.Shell;

/// <summary>Switchover, failover and failback. Each step is one conditional log entry, so any of them can be repeated,
/// by the operator or by the background loops.</summary>
internal sealed class RoleChanges(LinkedReplica replica, LinkContacts contacts, ArbiterLease arbiter)
{
    private static readonly TimeSpan CatchUpTime = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan FailbackPoll = TimeSpan.FromSeconds(1);

    public async Task<Promotion> SwitchoverAsync(string name, CancellationToken cancellationToken)
    {
        Link link = replica.Find(replica.State, name);
        PeerState source = await contacts.ProbeAsync(link, cancellationToken).ConfigureAwait(false);
        if (replica.State.Role != GeoRole.Primary)
        {
            RequirePromotable(link);
            if (replica.State.Role != GeoRole.Standby || link.IsPaused || !source.Ships)
            {
                throw WrongState(
                    $"A switchover needs a running link from a primary to a standby, but this cluster is "
                    + $"{replica.State.Role}{(link.IsPaused ? " and paused" : "")} and the other is {source.Role}.");
            }

            if (source.Role == GeoRole.Primary)
            {
                await new AddressUpkeep(replica, contacts).AnnounceBeforeSwitchoverAsync(link, cancellationToken)
                    .ConfigureAwait(false);
            }

            // Writes stop only once the standby is close.
            await ReachAsync(source, cancellationToken).ConfigureAwait(false);
            source = await DrainAndPromoteAsync(link, cancellationToken).ConfigureAwait(false);
        }

        // A failover may have come first, for example by the arbiter while the source was draining.
        bool isLossless = source.Role != GeoRole.Primary
            && LinkRules.CommonRevision(source.Position, replica.Position.Epochs) == source.Position.Revision;
        return Result(isLossless ? TimeSpan.Zero : null);
    }

    /// <summary>Takes over from a source that has stopped for this standby.</summary>
    public async Task FinishSwitchoverAsync(Link link, PeerState source, CancellationToken cancellationToken)
    {
        GeoState state = replica.State;
        if (source is { Role: GeoRole.Draining, Ships: true } && state.Role == GeoRole.Standby
            && state.Epoch == source.Epoch)
        {
            await ReachAsync(source, cancellationToken).ConfigureAwait(false);
            await TryPromoteAsync(state, link, ArbiterStep.Inherit, cancellationToken).ConfigureAwait(false);
            await contacts.ProbeAsync(link, cancellationToken).ConfigureAwait(false);
        }
    }

    public async Task<Promotion> FailoverAsync(string name, CancellationToken cancellationToken)
    {
        GeoState state = replica.State;
        Link link = replica.Find(state, name);
        Instant? provenAt = state.Role == GeoRole.Standby ? contacts.RecoveryPoint.ProvenAt : null;
        if (state.Role != GeoRole.Primary)
        {
            RequirePromotable(link);
            if (!await TryPromoteAsync(state, link, ArbiterStep.TakeOver, cancellationToken).ConfigureAwait(false))
            {
                throw WrongState(
                    "The arbiter refused: the other cluster still holds the lease, or the link was deleted there. Use "
                    + "a switchover, or wait until the lease has ended.");
            }
        }
        else if (!replica.Guard.HasLease(state, replica.Group.Now))
        {
            // A primary without a lease accepts no writes, and may have been replaced.
            await arbiter.RenewAsync(state, state.ArbitratedLink!, cancellationToken).ConfigureAwait(false);
        }

        return Result(provenAt is { } at ? replica.Since(at) : null);
    }

    /// <summary>Promotes this cluster unless its state has changed. Returns false if the arbiter refuses.</summary>
    public async Task<bool> TryPromoteAsync(
        GeoState state, Link link, ArbiterStep step, CancellationToken cancellationToken, long? claimed = null)
    {
        long epoch = claimed ?? LinkRules.NextEpoch(state);
        bool keepsLeases = step == ArbiterStep.Inherit
            && await LeaseHandover.TryCopyAsync(replica, contacts, state, link, cancellationToken)
                .ConfigureAwait(false);
        if (link.Arbiter is not null
            && await arbiter.ClaimAsync(link, step, epoch, cancellationToken).ConfigureAwait(false) is var owner
            && !arbiter.IsOwn(owner, epoch))
        {
            if (owner?.Epoch > epoch && owner.Cluster == replica.Environment.ClusterId)
            {
                // A claim that this cluster made in an earlier role has succeeded, and no lower one ever will.
                return await TryPromoteAsync(state, link, step, cancellationToken, owner.Epoch).ConfigureAwait(false);
            }

            if (owner?.Epoch >= epoch && owner.Cluster == link.Peer.ClusterId && state.Role != GeoRole.Draining)
            {
                // The other cluster took an epoch that it may never announce, and the next claim must exceed it.
                await replica.TrySetAsync(state with { Epoch = owner.Epoch }, cancellationToken).ConfigureAwait(false);
            }

            return false;
        }

        await replica.TrySetAsync(
            LinkRules.Promote(state, epoch), cancellationToken, LinkStep.Promote, replica.NextRandom(), keepsLeases,
            isSwitchover: step == ArbiterStep.Inherit).ConfigureAwait(false);
        return true;
    }

    /// <summary>Starts a failback, and waits a moment for its end.</summary>
    public async Task<LinkMessage> FailbackAsync(string name, CancellationToken cancellationToken)
    {
        Link link = replica.Find(replica.State, name);
        PeerState peer = await contacts.ProbeAsync(link, cancellationToken).ConfigureAwait(false);
        await replica.ChangeAsync(
            state => state switch
            {
                { Role: GeoRole.Standby } when state.SourceName != name =>
                    throw WrongState($"This standby follows link '{state.SourceName}'. Use 'link update' to move it."),

                // A paused standby has not noticed yet that its source lost writes.
                { Role: GeoRole.Standby } when !peer.Ships || peer.Epoch < state.Epoch || !replica.Head!.HasData
                    || !LinkRules.HasDiverged(replica.Position, peer) => null,

                // A failback under way can end only if the other cluster is the primary or knows a third one.
                { IsFailingBack: true, Source.IsPaused: false } when state.SourceName == name
                    && (peer.Ships || peer.Primary?.ClusterId != replica.Environment.ClusterId) => null,
                _ when state.Role is GeoRole.Primary or GeoRole.Draining || !peer.Ships => throw WrongState(
                    $"A failback runs on the cluster that was replaced, but this one is {state.Role} and {link.Peer} "
                    + $"is {peer.Role}."),
                { Reports.Length: >= LinkChecks.MaxReports } => throw LinkChecks.TooManyReports(),
                _ => state.With(link with { IsPaused = false }) with
                {
                    Role = GeoRole.Fenced,
                    IsFailingBack = true,
                    SourceName = name,
                },
            },
            cancellationToken).ConfigureAwait(false);
        await replica.WaitAsync(() => !replica.State.IsFailingBack, FailbackPoll, cancellationToken)
            .ConfigureAwait(false);
        GeoState now = replica.State;
        return LinkMessage.Reply with
        {
            IsDone = now.Role == GeoRole.Standby,
            Report = Array.Find(now.Reports, report => report.Id == now.FailbackReportId),
        };
    }

    private static LinkException WrongState(string message) => new(LinkError.WrongState, message);

    // From the request on, a failure does not mean that the clusters are as they were.
    private async Task<PeerState> DrainAndPromoteAsync(Link link, CancellationToken cancellationToken)
    {
        PeerState? source = null;
        try
        {
            source = (await contacts.CallAsync(link, new(LinkCall.Drain, link.Name), cancellationToken)
                .ConfigureAwait(false)).Sender!;
            await FinishSwitchoverAsync(link, source, cancellationToken).ConfigureAwait(false);
            return source;
        }
        catch (LinkException error)
            when (error.Error == LinkError.Unavailable && (source is null || replica.State.Role == GeoRole.Primary))
        {
            throw new LinkException(
                error.Error,
                replica.State.Role == GeoRole.Primary
                    ? $"This cluster is now the primary, but the other one may not know it yet. {error.Message}"
                    : "The primary may have stopped its writes. If so, the switchover completes by itself once the "
                        + $"clusters are connected; check 'link status'. {error.Message}");
        }
    }

    private void RequirePromotable(Link link)
    {
        replica.RequireUnusedEpoch();
        string? problem = !link.IsWhole ? "it holds only a prefix. Promote a standby of the whole store"
            : !replica.Head!.HasData ? "it is still copying its first snapshot. Wait for that"
            : replica.State.SourceName is { } source && source != link.Name ? $"it follows link '{source}'. Name that"
            : null;
        if (problem is not null)
        {
            throw WrongState($"This copy of '{replica.Group.Name}' cannot become the primary: {problem}.");
        }
    }

    private async Task ReachAsync(PeerState source, CancellationToken cancellationToken)
    {
        if (!await replica.WaitAsync(() => replica.Includes(source.Position.Point), CatchUpTime, cancellationToken)
            .ConfigureAwait(false))
        {
            throw new LinkException(
                LinkError.Unavailable,
                $"The standby is at revision {replica.Head!.Revision} and did not reach {source.Position.Revision} in "
                + (source.Role == GeoRole.Draining
                    ? "time. Writes have stopped, and the switchover completes by itself when it does."
                    : "time, so this attempt did not stop the writes. Retry when the lag is lower."));
        }
    }

    private Promotion Result(TimeSpan? rpo) => replica.Head is { IsPrimary: true } head
        ? new Promotion(head.Geo.Epoch, head.Epochs[^1].AfterRevision, rpo)
        : throw new LinkException(
            LinkError.Unavailable, "Another change came first. Check the link's status and retry.");
}
