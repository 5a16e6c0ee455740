using Replication.Geo;
using Replication.Geo.State;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Standby.Shell;

/// <summary>Promotes a cluster without its primary, by an operator's command or by the arbiter. It runs on the
/// catalog's leader.</summary>
/// <remarks>The grant and the end of the promises prevent two primaries. The other rules prevent a promotion that loses
/// writes needlessly.</remarks>
internal sealed class ClusterFailover(
    StandbyContext context, GroupSurvey survey, PeerContact contact, ArbiterClient arbiter, Promises promises,
    NodeLease lease, KeptCopies kept)
{
    // After an outage of the arbiter, the primary may have to time out on a dead connection before it can renew.
    private static readonly TimeSpan MinGrace = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan MinOutage = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan Poll = TimeSpan.FromMilliseconds(250);

    private Instant? _readAt;
    private Instant _graceEnd;
    private Instant? _expiredAt;

    /// <summary>Decides an operator's failover. With an arbiter, the loop finishes it.</summary>
    public async Task BeginAsync(StandbyRecord record, StandbyMessage request, CancellationToken cancellationToken)
    {
        if (record.IsFollower || record.IsStranger)
        {
            throw StandbyChecks.WrongState(record.IsStranger
                ? StandbyChecks.Stranger(record)
                : "This is a further standby, which cannot take over. Run 'standby delete' to make it writable.");
        }

        if (record.Role == GeoRole.Primary
            && !await IsContestedAsync(record, request, cancellationToken).ConfigureAwait(false))
        {
            return;
        }

        ArbiterClaim? owner = record.Terms.Arbiter is null
            ? null
            : await ReadOwnerAsync(record, request, cancellationToken).ConfigureAwait(false);
        if (owner is not null && !request.IsForced && record.Claim is null && !IsLeaseOver(record, owner))
        {
            throw StandbyChecks.WrongState(
                "The other cluster may still hold its lease. If it is down, retry after that, in about "
                + $"{Math.Ceiling(record.Terms.Arbiter!.LeaseDuration.TotalSeconds)} s. If it runs, use a switchover, "
                + "or take the lease away with 'standby failover --force'.");
        }

        Instant start = context.Now;
        ClusterFacts own = await survey.RunAsync(cancellationToken).ConfigureAwait(false);
        while (owner is null && context.Record is { IsSource: false } current
            && await kept.SetReplacedAsideAsync(current, own, cancellationToken).ConfigureAwait(false))
        {
            own = await survey.RunAsync(cancellationToken).ConfigureAwait(false);
        }

        await context.ChangeAsync(
            now => (now.Role, now.Epoch, now.Terms.Id) != (record.Role, record.Epoch, record.Terms.Id) ? now
                : owner is null ? Promoted(now, StandbyRules.FailoverEpoch(now, own), own, start) with
                {
                    IsLeaseWaived = now.Terms.Arbiter is not null,
                }
                : (now.IsSource ? StandbyRules.Fence(now, now.Epoch) : now) with
                {
                    Claim = new(
                        now.Claim?.Epoch ?? StandbyRules.FailoverEpoch(now, own, owner.Epoch),
                        request.IsForced || now.Claim is { IsForced: true }),
                },
            cancellationToken).ConfigureAwait(false);
    }

    /// <summary>The loop that finishes a claim, and makes one when the primary is lost.</summary>
    /// <exception cref="LinkException">The primary has no lease, but this cluster may not replace it yet.</exception>
    public async Task<TimeSpan> RunAsync(StandbyRecord record, CancellationToken cancellationToken)
    {
        if (record is not { IsPaired: true, IsFollower: false, Terms.Arbiter: { } terms })
        {
            return StandbyContext.Idle;
        }

        if (record.IsSource)
        {
            await ReclaimAsync(record, cancellationToken).ConfigureAwait(false);
            return StandbyContext.Interval;
        }

        // Asking makes a new leader start its assumed promise.
        Instant promisedUntil = promises.EndOf(terms.LeaseDuration);
        if (!context.IsLeader)
        {
            (_readAt, _expiredAt) = (null, null);
        }
        else if (record.Claim is { } claim)
        {
            await FinishAsync(record, claim, cancellationToken).ConfigureAwait(false);
        }
        else if (record is { Role: GeoRole.Standby, IsArmed: true, IsFailingBack: false })
        {
            await WatchAsync(record, cancellationToken).ConfigureAwait(false);

            // Nothing can happen before the promise ends.
            return promisedUntil - context.Now > 2 * StandbyContext.Interval
                ? StandbyContext.Interval
                : Poll;
        }

        return Poll;
    }

    private static LinkException Waiting(string reason) =>
        StandbyChecks.WrongState($"The primary has not renewed its lease, but automatic failover waits: {reason}");

    private bool IsLeaseOver(StandbyRecord record, ArbiterClaim owner) =>
        owner.IsExpired == true && context.Now >= promises.EndOf(record.Terms.Arbiter!.LeaseDuration);

    // Such a primary needs a new epoch. A lost peer contests nothing.
    private async Task<bool> IsContestedAsync(StandbyRecord record, StandbyMessage request, CancellationToken token)
    {
        bool isContested = (contact.View?.Record is { Role: GeoRole.Primary } peer && peer.Epoch == record.Epoch)
            || (record.Terms.Arbiter is not null
                && !context.Environment.Cluster.HasLease(record.Terms.Number, context.Now)
                && !arbiter.IsOwn(await ReadOwnerAsync(record, request, token).ConfigureAwait(false), record.Epoch));
        return !isContested || request.IsForced ? isContested : throw StandbyChecks.WrongState(
            "This cluster was the primary, but the other one may have replaced it. Check 'standby status' there. To "
            + "make this one the only primary, add --force.");
    }

    // Returns null if the operator goes ahead without the arbiter.
    private async Task<ArbiterClaim?> ReadOwnerAsync(
        StandbyRecord record, StandbyMessage request, CancellationToken cancellationToken)
    {
        string problem;
        try
        {
            if (await arbiter.ReadAsync(record.Terms, cancellationToken).ConfigureAwait(false) is { } owner
                && (owner.Epoch >= record.Epoch || owner.Cluster == context.ClusterId))
            {
                return owner;
            }

            problem = "The arbiter does not know the current primary.";
        }
        catch (LinkException error)
        {
            problem = error.Message;
        }

        return request.IsPeerStopped ? null : throw StandbyChecks.WrongState(
            $"Without the arbiter, both clusters could accept writes. {problem} If you have made sure that the other "
            + "cluster is stopped, add --primary-is-stopped.");
    }

    private async Task FinishAsync(StandbyRecord record, FailoverClaim claim, CancellationToken cancellationToken)
    {
        ArbiterClaim? owner = null;
        try
        {
            if (claim.IsForced)
            {
                await arbiter.ClaimAsync(record.Terms, ArbiterStep.Revoke, claim.Epoch, cancellationToken)
                    .ConfigureAwait(false);
            }

            owner = await arbiter.ClaimAsync(record.Terms, ArbiterStep.TakeOver, claim.Epoch, cancellationToken)
                .ConfigureAwait(false);
        }
        catch (LinkException) when (!claim.IsForced)
        {
            // A primary that comes back needs the promises, all the more without the arbiter.
        }

        if (arbiter.IsOwn(owner, claim.Epoch))
        {
            if (await promises.HaveEndedAsync(record.Terms.Arbiter!.LeaseDuration, cancellationToken)
                .ConfigureAwait(false))
            {
                Instant start = context.Now;
                ClusterFacts own = await survey.RunAsync(cancellationToken).ConfigureAwait(false);
                if (!await kept.SetReplacedAsideAsync(record, own, cancellationToken).ConfigureAwait(false))
                {
                    await context.TrySetAsync(Promoted(record, claim.Epoch, own, start), cancellationToken)
                        .ConfigureAwait(false);
                }
            }
        }
        else if (!claim.IsForced || owner is null || owner.Epoch >= claim.Epoch)
        {
            await context.TrySetAsync(record with { Claim = null }, cancellationToken).ConfigureAwait(false);
        }
    }

    // A claim that was withdrawn may still have cost the primary its lease for good. An armed standby then takes over.
    // Otherwise the primary claims a new epoch itself.
    private async Task ReclaimAsync(StandbyRecord record, CancellationToken cancellationToken)
    {
        if (context.IsLeader && record.Role == GeoRole.Primary && StaysPassive(contact.View)
            && !context.Environment.Cluster.HasLease(record.Terms.Number, context.Now)
            && await arbiter.ReadAsync(record.Terms, cancellationToken).ConfigureAwait(false) is { } owner
            && owner.Epoch >= record.Epoch && !arbiter.IsOwn(owner, record.Epoch)
            && StaysPassive(await contact.BeatAsync(cancellationToken).ConfigureAwait(false)))
        {
            ClusterFacts own = await survey.RunAsync(cancellationToken).ConfigureAwait(false);
            FailoverClaim claim = new(StandbyRules.FailoverEpoch(record, own, owner.Epoch), IsForced: true);
            await context.TrySetAsync(
                StandbyRules.Fence(record, record.Epoch) with { Claim = claim }, cancellationToken)
                .ConfigureAwait(false);
        }

        static bool StaysPassive(PeerView? peer) => peer?.Record is { IsSource: false, Claim: null }
            and not { Role: GeoRole.Standby, IsArmed: true, IsFailingBack: false };
    }

    // It reads the lease before it claims it, because a claim that an outage delays would find the lease ended.
    private async Task WatchAsync(StandbyRecord record, CancellationToken cancellationToken)
    {
        LinkArbiter terms = record.Terms.Arbiter!;
        ArbiterClaim? owner = await arbiter.ReadAsync(record.Terms, cancellationToken).ConfigureAwait(false);
        Instant now = context.Now;
        if (now - _readAt is { } gap && gap > MinOutage && gap > terms.LeaseDuration / 2)
        {
            (_graceEnd, _expiredAt) = (now + (terms.LeaseDuration > MinGrace ? terms.LeaseDuration : MinGrace), null);
        }

        _readAt = now;
        if (owner is null || owner.Epoch < record.Epoch)
        {
            throw StandbyChecks.WrongState(
                "The arbiter does not know the current primary, so there is no automatic failover. "
                + ArbiterClient.Repair);
        }

        _expiredAt = IsLeaseOver(record, owner) ? _expiredAt ?? now : null;
        if (_expiredAt is not { } end)
        {
            return;
        }

        if (now < _graceEnd)
        {
            throw Waiting("this node has only just reached the arbiter again, and the primary gets the first chance.");
        }

        ClusterFacts own = await survey.RunAsync(cancellationToken).ConfigureAwait(false);
        if (await IsDueAsync(record, own, surveyedAt: now, end, cancellationToken).ConfigureAwait(false))
        {
            FailoverClaim claim = new(StandbyRules.FailoverEpoch(record, own, owner.Epoch), IsForced: false);
            await context.TrySetAsync(record with { Claim = claim }, cancellationToken).ConfigureAwait(false);
        }
    }

    private async Task<bool> IsDueAsync(
        StandbyRecord record, ClusterFacts own, Instant surveyedAt, Instant end, CancellationToken cancellationToken)
    {
        (LinkArbiter terms, PeerView? peer) = (record.Terms.Arbiter!, contact.View);

        // A primary that has stopped but can be reached hands over what it has.
        if (peer is not null && end - peer.SentAt < terms.LeaseDuration / 2)
        {
            bool isComplete = peer.SentAt >= end && TakeoverRules.HasEverything(record, own, peer.Facts);
            if (isComplete || (peer.Record.IsSource && context.Now < end + MinOutage))
            {
                return isComplete;
            }
        }

        GroupLag[] behind =
        [
            .. TakeoverRules.LagsOf(record, own, peer?.Facts, surveyedAt - peer?.SentAt)
                .Select(lag => lag.AtMost(surveyedAt - lease.RenewedAt)).Where(lag => ExcessOf(lag) is not null),
        ];
        if (behind is [])
        {
            return true;
        }

        // A leader that has just restarted has no proof, but the other replicas may.
        ILookup<string, TimeSpan?> proofs = (await survey
            .AskReplicasAsync(Array.ConvertAll(behind, lag => lag.Name), cancellationToken).ConfigureAwait(false))
            .ReplicaLags.ToLookup(lag => lag.Name, lag => lag.Rpo);
        return ExcessOf(TakeoverRules.Worst(behind.Select(lag => lag.AtMost(proofs[lag.Name].Min())))) is not { } excess
            ? true
            : throw Waiting($"{excess} Bring the primary back, or run 'standby failover' to accept the loss.");

        // The primary has acknowledged nothing since its lease ended, so that time adds no loss.
        string? ExcessOf(GroupLag lag) =>
            TakeoverRules.ExcessOf(terms, lag with { Rpo = lag.Rpo - (surveyedAt - end) });
    }

    private StandbyRecord Promoted(StandbyRecord record, long epoch, ClusterFacts own, Instant surveyedAt)
    {
        TimeSpan? rpo = record.Role != GeoRole.Standby ? null
            : TakeoverRules.RpoOf(record, own) + ((context.Now - surveyedAt) / (1 - context.Environment.ClockDrift));
        return StandbyRules.Promote(record, epoch, new(Attempt: 0, rpo, []));
    }
}
