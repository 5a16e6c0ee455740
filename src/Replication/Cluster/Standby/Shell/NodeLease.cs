using Replication.Geo;
using Replication.Geo.State;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Standby.Shell;

/// <summary>Keeps the lease of a primary's node, from the arbiter and from the standby's promises.</summary>
/// <remarks>Each source has its own loop, so that a call to a lost site never delays the other.</remarks>
internal sealed class NodeLease(StandbyContext context, PeerContact contact, ArbiterClient arbiter)
{
    private const int RenewalsPerLease = 5;

    // An election must not cost a short lease.
    private static readonly TimeSpan QuorumGrace = TimeSpan.FromSeconds(3);

    // A standby that hears of the next epoch before it has committed its promotion gives the switchover up.
    private static readonly TimeSpan PromotionGrace = TimeSpan.FromSeconds(3);

    private volatile Confirmation? _quorum;
    private volatile Confirmation? _renewal;
    private volatile Replacement? _replaced;

    /// <summary>Gets when this node last asked for a lease that it got. A successor has acknowledged no write before,
    /// which bounds the lag right after a switchover.</summary>
    public Instant? RenewedAt => _renewal?.At;

    /// <summary>Confirms that this node has a quorum. One without serves nothing, and must not keep the lease.
    /// </summary>
    public async Task<TimeSpan> ConfirmAsync(StandbyRecord record, CancellationToken cancellationToken)
    {
        if (!Needs(record))
        {
            return StandbyContext.Idle;
        }

        await ReadAsync(cancellationToken).ConfigureAwait(false);
        return StandbyContext.Interval / 2;
    }

    public async Task<TimeSpan> RenewAsync(StandbyRecord record, CancellationToken cancellationToken)
    {
        if (!await IsCurrentAsync(record, cancellationToken).ConfigureAwait(false))
        {
            return StandbyContext.Idle;
        }

        // A cluster that was promoted without the arbiter still has to take the former primary's place there.
        Instant sentAt = context.Now;
        ArbiterClaim? owner = await ClaimAsync(record.IsLeaseWaived ? ArbiterStep.Inherit : ArbiterStep.Renew)
            .ConfigureAwait(false);
        if (owner is null && (record.IsLeaseWaived || !record.IsArmed))
        {
            owner = await ClaimAsync(ArbiterStep.Create).ConfigureAwait(false);
        }

        if (arbiter.IsOwn(owner, record.Epoch))
        {
            Grant(record, sentAt);
            if (record.IsLeaseWaived)
            {
                await context.TrySetAsync(record with { IsLeaseWaived = false }, cancellationToken)
                    .ConfigureAwait(false);
            }

            return PeriodOf(record);
        }

        if (owner is null || owner.Epoch < record.Epoch)
        {
            throw StandbyChecks.WrongState(
                $"The arbiter has lost data, so only the standby keeps this cluster's lease. {ArbiterClient.Repair}");
        }

        if (record.IsLeaseWaived)
        {
            // The other cluster has this epoch or a later one, and serves as soon as it runs.
            await context.TrySetAsync(record with { IsLeaseWaived = false }, cancellationToken).ConfigureAwait(false);
        }

        Replacement replaced = _replaced = IsReplaced(record) ? _replaced! : new(record.Terms.Id, record.Epoch, sentAt);
        if (record.Role == GeoRole.Draining && owner.Epoch == record.Epoch + 1
            && owner.Cluster == record.Peer!.ClusterId)
        {
            // The standby has inherited. If it is lost before it says so, this cluster must be able to take over.
            if (sentAt - replaced.Since >= PromotionGrace)
            {
                await context.TrySetAsync(StandbyRules.Yield(record), cancellationToken).ConfigureAwait(false);
            }

            return PeriodOf(record);
        }

        throw StandbyChecks.WrongState(
            "The arbiter refuses this cluster's lease, because a failover has begun. Run 'standby failback' here once "
            + "the other cluster is the primary, or 'standby failover --force' to replace it.");

        Task<ArbiterClaim?> ClaimAsync(ArbiterStep step) =>
            arbiter.ClaimAsync(record.Terms, step, record.Epoch, cancellationToken);
    }

    public async Task<TimeSpan> AskPromiseAsync(StandbyRecord record, CancellationToken cancellationToken)
    {
        // Without the arbiter's lease for good, the cluster lets its promises end, and the standby takes over.
        if (!await IsCurrentAsync(record, cancellationToken).ConfigureAwait(false) || IsReplaced(record))
        {
            return StandbyContext.Idle;
        }

        Instant sentAt = context.Now;
        StandbyMessage request = new(StandbyCall.Promise) { Record = record with { Awaited = [], Gaps = [] } };
        if ((await contact.CallAsync(record.Peer!, request, cancellationToken).ConfigureAwait(false)).IsGranted)
        {
            Grant(record, sentAt);
            return PeriodOf(record);
        }

        return PeriodOf(record) / 2;
    }

    private static bool Needs(StandbyRecord record) =>
        record is { IsPaired: true, IsSource: true, Terms.Arbiter: not null };

    private static TimeSpan PeriodOf(StandbyRecord record) => record.Terms.Arbiter!.LeaseDuration / RenewalsPerLease;

    private bool IsReplaced(StandbyRecord record) =>
        _replaced is { } replaced && (replaced.Terms, replaced.Epoch) == (record.Terms.Id, record.Epoch);

    private async Task<bool> IsCurrentAsync(StandbyRecord record, CancellationToken cancellationToken)
    {
        if (Needs(record) && !(context.Now - _quorum?.At <= QuorumGrace))
        {
            await ReadAsync(cancellationToken).ConfigureAwait(false);
        }

        return Needs(record) && context.Record.Version == record.Version;
    }

    private async Task ReadAsync(CancellationToken cancellationToken)
    {
        Instant askedAt = context.Now;
        StandbyRecord record = await context.ReadAsync(cancellationToken).ConfigureAwait(false);
        _quorum = new(askedAt);
        if (Needs(record) && record.IsLeaseWaived)
        {
            Grant(record, askedAt);
        }
    }

    private void Grant(StandbyRecord record, Instant askedAt)
    {
        _renewal = new(askedAt);
        TimeSpan duration = record.Terms.Arbiter!.LeaseDuration * (1 - context.Environment.ClockDrift);
        context.Environment.Cluster.Leased(record.Terms.Number, askedAt + duration);
    }

    private sealed record Confirmation(Instant At);

    private sealed record Replacement(long Terms, long Epoch, Instant Since);
}
