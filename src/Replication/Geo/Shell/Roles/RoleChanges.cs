using Replication.Geo.State;
using Replication.Raft.Primitives;

namespace Replication.Geo.Shell;

/// <summary>Promotes a cluster. Each step is one conditional log entry, so any of them can be repeated,
/// by the operator or by the background loops.</summary>
internal sealed class RoleChanges(LinkedReplica replica, LinkContacts contacts, ArbiterLease arbiter)
{
    private static readonly TimeSpan LeasePoll = TimeSpan.FromMilliseconds(500);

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
                    + "a switchover, wait until the lease has ended, or take it away with 'link failover --force'.");
            }
        }
        else if (!replica.Guard.HasLease(state, replica.Group.Now))
        {
            // A primary without a lease accepts no writes, and may have been replaced.
            await arbiter.RenewAsync(state, state.ArbitratedLink!, cancellationToken).ConfigureAwait(false);
        }

        return Result(provenAt is { } at ? replica.Since(at) : null);
    }

    /// <summary>Fails over although the other cluster holds the lease, or is a primary of the same epoch. Returns null
    /// after a moment if that lease has not ended yet.</summary>
    public async Task<Promotion?> ForceAsync(string name, bool isPrimaryStopped, CancellationToken cancellationToken)
    {
        Link link = replica.Find(replica.State, name);
        if (replica.State is { Role: GeoRole.Primary } primary
            && await IsContestedAsync(primary, link, cancellationToken).ConfigureAwait(false))
        {
            await replica.TrySetAsync(LinkRules.Fence(primary, link, primary.Epoch), cancellationToken)
                .ConfigureAwait(false);
        }

        GeoState state = replica.State;
        if (state.Role == GeoRole.Primary || link.Arbiter is null)
        {
            return await FailoverAsync(name, cancellationToken).ConfigureAwait(false);
        }

        RequirePromotable(link);
        Instant? provenAt = state.Role == GeoRole.Standby ? contacts.RecoveryPoint.ProvenAt : null;
        try
        {
            await RevokeAsync(state, link, cancellationToken).ConfigureAwait(false);
        }
        catch (LinkException error) when (error.Error is LinkError.Unavailable or LinkError.NotFound)
        {
            await PromoteWithoutArbiterAsync(state, link, isPrimaryStopped, error, cancellationToken)
                .ConfigureAwait(false);
            return Result(provenAt is { } then ? replica.Since(then) : null);
        }

        if (await TryPromoteAsync(state, link, ArbiterStep.TakeOver, cancellationToken).ConfigureAwait(false)
            && replica.State.Role == GeoRole.Primary)
        {
            return Result(provenAt is { } at ? replica.Since(at) : null);
        }

        await replica.Group.DelayAsync(LeasePoll, cancellationToken).ConfigureAwait(false);
        return null;
    }

    /// <summary>Promotes this cluster unless its state has changed. Returns false if the arbiter refuses.</summary>
    public async Task<bool> TryPromoteAsync(
        GeoState state, Link link, ArbiterStep step, CancellationToken cancellationToken, long attempt = 0,
        long? claimed = null)
    {
        long epoch = claimed ?? LinkRules.NextEpoch(state);
        bool keepsLeases = step == ArbiterStep.Inherit
            && await LeaseHandover.TryCopyAsync(replica, contacts, state, link, cancellationToken)
                .ConfigureAwait(false);
        if (link.Arbiter is not null
            && await arbiter.ClaimAsync(link, step, epoch, cancellationToken, attempt).ConfigureAwait(false)
                is var owner
            && !arbiter.IsOwn(owner, epoch))
        {
            if (owner?.Epoch > epoch && owner.Cluster == replica.Environment.ClusterId)
            {
                // A claim that this cluster made in an earlier role has succeeded, and no lower one ever will.
                return await TryPromoteAsync(state, link, step, cancellationToken, attempt, owner.Epoch)
                    .ConfigureAwait(false);
            }

            if (owner?.Epoch >= epoch && state.Role != GeoRole.Draining)
            {
                // The other cluster took an epoch that it may never announce, and the next claim must exceed it.
                await replica.TrySetAsync(state with { Epoch = owner.Epoch }, cancellationToken).ConfigureAwait(false);
            }

            return false;
        }

        await replica.TrySetAsync(
            Promoted(state, link, epoch), cancellationToken, LinkStep.Promote, replica.NextRandom(), keepsLeases,
            isSwitchover: step == ArbiterStep.Inherit).ConfigureAwait(false);
        if (step != ArbiterStep.Inherit)
        {
            await HoldCutAsync(replica, link, cancellationToken).ConfigureAwait(false);
        }

        return true;
    }

    /// <summary>Lets a group of a primary cluster that never got its first copy start without it.</summary>
    public async Task EmptyAsync(CancellationToken cancellationToken)
    {
        if (replica.Environment.Cluster.Role is not { Role: GeoRole.Primary } cluster)
        {
            throw WrongState($"Only a primary cluster can empty '{replica.Group.Name}'. Fail over first.");
        }

        if (replica.Head is { HasData: false, Geo: { Source.IsManaged: true } state })
        {
            GeoState next = LinkRules.Promote(state, Math.Max(cluster.Epoch, state.Epoch + 1)) with
            {
                ClusterEpoch = cluster.Epoch,
                LeaseTerms = cluster.HasArbiter ? cluster.Terms : 0,
            };
            await replica.TrySetAsync(next, cancellationToken, LinkStep.Promote, replica.NextRandom())
                .ConfigureAwait(false);
        }

        if (replica.Head is not { IsPrimary: true, Geo.ClusterEpoch: > 0 })
        {
            throw new LinkException(LinkError.Unavailable, $"'{replica.Group.Name}' is changing. Retry.");
        }
    }

    public void RequirePromotable(Link link)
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

    public Promotion Result(TimeSpan? rpo) => replica.Head is { IsPrimary: true } head
        ? new Promotion(head.Geo.Epoch, head.Epochs[^1].AfterRevision, rpo)
        : throw new LinkException(
            LinkError.Unavailable, "Another change came first. Check the link's status and retry.");

    private static LinkException WrongState(string message) => new(LinkError.WrongState, message);

    private GeoState Promoted(GeoState state, Link link, long epoch) =>
        LinkRules.Succeed(LinkRules.Promote(state, epoch), new(link, replica.Head!.HistoryId, epoch));

    // Such a primary needs a new epoch. A lost peer contests nothing.
    private async Task<bool> IsContestedAsync(GeoState state, Link link, CancellationToken cancellationToken) =>
        link.Arbiter is null
            ? contacts.Peers.LastReplyOf(link)?.Peer is { Role: GeoRole.Primary } peer && peer.Epoch == state.Epoch
            : !replica.Guard.HasLease(state, replica.Group.Now)
                && !arbiter.IsOwn(await arbiter.ReadAsync(link, cancellationToken).ConfigureAwait(false), state.Epoch);

    private async Task RevokeAsync(GeoState state, Link link, CancellationToken cancellationToken)
    {
        long epoch = LinkRules.NextEpoch(state);
        ArbiterClaim owner =
            await arbiter.ClaimAsync(link, ArbiterStep.Revoke, epoch, cancellationToken).ConfigureAwait(false)
            ?? throw new LinkException(LinkError.NotFound, $"The arbiter has no record of link '{link.Name}'.");
        bool isIgnored = owner is { IsRevoked: false, IsExpired: not true } && owner.Epoch < epoch;
        LinkChecks.RequireSupported(!isIgnored, link.Arbiter!.Cluster);
    }

    private async Task PromoteWithoutArbiterAsync(
        GeoState state, Link link, bool isPrimaryStopped, LinkException cause, CancellationToken cancellationToken)
    {
        if (!isPrimaryStopped)
        {
            throw WrongState(
                $"Without the arbiter, both clusters could accept writes. {cause.Message} If you have made sure that "
                + "the primary is stopped, add --primary-is-stopped.");
        }

        GeoState next = Promoted(state, link, LinkRules.NextEpoch(state)) with { IsLeaseWaived = true };
        await replica.TrySetAsync(next, cancellationToken, LinkStep.Promote, replica.NextRandom())
            .ConfigureAwait(false);
        await HoldCutAsync(replica, link, cancellationToken).ConfigureAwait(false);
    }

    // An import of the lost writes proves from this history that nobody has changed their keys. The link's own hold
    // moves on with the failback.
    public static ValueTask HoldCutAsync(LinkedReplica replica, Link link, CancellationToken cancellationToken) =>
        replica.Head is { IsPrimary: true, FirstKept: null } store
            ? replica.Data.HoldAsync(link.Id ^ 1, store.Epochs[^1].AfterRevision, cancellationToken)
            : ValueTask.CompletedTask;
}
