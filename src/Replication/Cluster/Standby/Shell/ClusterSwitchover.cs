using Replication.Geo;
using Replication.Geo.State;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Standby.Shell;

/// <summary>Both sides of a cluster's switchover. They run on the catalogs' leaders, and any step can be repeated.
/// </summary>
/// <remarks>A standby promotes itself only for an attempt that it has not abandoned. A primary resumes only once the
/// standby has committed that, or the arbiter refuses the standby's claim. A timeout alone could leave two primaries.
/// </remarks>
internal sealed class ClusterSwitchover(
    StandbyContext context, GroupSurvey survey, PeerContact contact, ArbiterClient arbiter)
{
    private static readonly TimeSpan CatchUpTime = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan Poll = TimeSpan.FromMilliseconds(20);

    private (long Attempt, int Steps, Instant At) _progress;

    // Progress shows only after several surveys and heartbeats, each of which goes over all groups.
    private TimeSpan MaxStallTime => CatchUpTime + (5 * context.ScanTime);

    // By then a working standby has taken over or given up.
    private TimeSpan MaxDrainTime => MaxStallTime + TimeSpan.FromSeconds(2);

    /// <summary>On the standby: checks that it can take over, and stops the primary. Returns the attempt.</summary>
    public async Task<long> BeginAsync(StandbyRecord record, CancellationToken cancellationToken)
    {
        if (record is not { Role: GeoRole.Standby, IsFollower: false })
        {
            throw StandbyChecks.WrongState(record.IsFollower
                ? "This is a further standby, which cannot take over."
                : $"A switchover runs on the standby, but this cluster is {record.Role}. See 'standby status'.");
        }

        StandbyRecord primary = await CheckAsync(cancellationToken).ConfigureAwait(false);
        record = context.Record;
        long attempt = primary.Role == GeoRole.Draining && primary.Attempt > record.Abandoned ? primary.Attempt
            : Math.Max(record.Abandoned, Math.Max(primary.Abandoned, primary.Attempt)) + 1;
        try
        {
            // The primary replies within seconds, also while its jobs are still stopping.
            for (Instant start = context.Now; ;)
            {
                StandbyMessage request =
                    new(StandbyCall.Drain) { Attempt = attempt, IsForced = context.Now - start > CatchUpTime };
                StandbyMessage reply =
                    await contact.CallAsync(record.Peer!, request, cancellationToken).ConfigureAwait(false);
                if (reply.Jobs == 0)
                {
                    await contact.BeatAsync(cancellationToken).ConfigureAwait(false);
                    return reply.Record?.Attempt == attempt ? attempt : throw StandbyChecks.Changed();
                }
            }
        }
        catch (LinkException error) when (error.Error == LinkError.Unavailable)
        {
            throw new LinkException(
                error.Error,
                "The primary may have stopped its writes. If so, the switchover completes or is called off by itself "
                + $"once the clusters are connected; check 'standby status'. {error.Message}");
        }
    }

    /// <summary>On the primary: has the hosted jobs release their locks, and then stops the writes.</summary>
    public async Task<StandbyMessage> DrainAsync(StandbyMessage request, CancellationToken cancellationToken)
    {
        if (ReferenceEquals(Drained(context.Record), context.Record))
        {
            return StandbyMessage.Reply;
        }

        for (Instant end = context.Now + StandbyContext.Interval; !request.IsForced;)
        {
            int jobs = (await survey.AskAllAsync(cancellationToken, stopsJobs: true).ConfigureAwait(false)).Jobs;
            if (jobs == 0)
            {
                break;
            }

            if (context.Now >= end)
            {
                return StandbyMessage.Reply with { Jobs = jobs };
            }

            await context.DelayAsync(context.Paced(Poll), cancellationToken).ConfigureAwait(false);
        }

        await context.ChangeAsync(Drained, cancellationToken).ConfigureAwait(false);
        return StandbyMessage.Reply;

        StandbyRecord Drained(StandbyRecord own) =>
            StandbyRules.IsPeer(own, request) ? StandbyRules.Drain(own, request.Record!, request.Attempt) : own;
    }

    /// <summary>The loop that takes over from a drained primary, calls the attempt off, or resumes.</summary>
    public async Task<TimeSpan> RunAsync(StandbyRecord record, CancellationToken cancellationToken)
    {
        long attempt = record.Role == GeoRole.Draining ? record.Attempt
            : record is { IsSource: false, IsFollower: false }
                && contact.View?.Record is { Role: GeoRole.Draining } peer
                && peer.Epoch == record.Epoch && peer.Attempt > record.Abandoned ? peer.Attempt
            : 0;
        if (attempt == 0 || !record.IsPaired)
        {
            return StandbyContext.Idle;
        }

        if (!context.IsLeader)
        {
            _progress = default;
            return StandbyContext.Interval / 4;
        }

        TimeSpan waited = TimeWithoutProgress(record, attempt);
        if (record.Role == GeoRole.Draining)
        {
            await ResumeIfDueAsync(record, waited, cancellationToken).ConfigureAwait(false);
            return context.Paced(StandbyContext.Interval / 4);
        }

        if (waited > MaxStallTime || record is not { Role: GeoRole.Standby, Claim: null })
        {
            await context.TrySetAsync(record with { Abandoned = attempt }, cancellationToken).ConfigureAwait(false);
        }
        else
        {
            await TryPromoteAsync(record, attempt, cancellationToken).ConfigureAwait(false);
        }

        return context.Paced(Poll);
    }

    // Only a new high counts, so groups that vanish from a survey and return cannot keep the writes stopped.
    private TimeSpan TimeWithoutProgress(StandbyRecord record, long attempt)
    {
        (ClusterFacts own, ClusterFacts peer) = (survey.Last, contact.View?.Facts ?? ClusterFacts.None);
        int steps = record.IsSource
            ? StandbyRules.CountDrainSteps(record, attempt, own, peer)
            : StandbyRules.CountDrainSteps(record, attempt, peer, own);
        if (_progress.Attempt != attempt || steps > _progress.Steps)
        {
            _progress = (attempt, steps, context.Now);
        }

        return context.Now - _progress.At;
    }

    // Writes stop only for a standby that could take them, and is close. Returns the primary's record.
    private async Task<StandbyRecord> CheckAsync(CancellationToken cancellationToken)
    {
        for (Instant end = context.Now + CatchUpTime; ;)
        {
            PeerView primary = await contact.BeatAsync(cancellationToken).ConfigureAwait(false);
            ClusterFacts own = await survey.AskAllAsync(cancellationToken).ConfigureAwait(false);
            StandbyRecord record = context.Record;
            string? refusal = !primary.Record.IsSource || record.Role != GeoRole.Standby
                    ? $"this cluster is {record.Role}, and the other is {primary.Record.Role}."
                : own.IsFull
                    ? "this standby could accept no writes. Run 'replication doctor' here, and free or add space."
                : LinkChecks.CompareLimits(
                    primary.Reply.Limits ?? context.Environment.Limits, context.Environment.Limits);
            TimeSpan maxRpo = MaxStallTime;
            GroupCopy? behind = Array.Find(
                Coverage.Describe(record, own, primary.Facts, record.Gaps),
                group => group is not ({ State: CopyState.Excluded } or { State: CopyState.Copied, Problem: null })
                    || (group.State == CopyState.Copied && primary.Record.Role == GeoRole.Primary
                        && !(group.Rpo <= maxRpo)));
            if (refusal is null && behind is null)
            {
                if (record.Terms.Arbiter is not null)
                {
                    await arbiter.ReadAsync(record.Terms, cancellationToken).ConfigureAwait(false);
                }

                return primary.Record;
            }

            if (refusal is not null || context.Now >= end)
            {
                throw new LinkException(
                    refusal is null && behind!.Problem is null ? LinkError.Unavailable : LinkError.WrongState,
                    "The switchover did not stop any writes, because " + (refusal
                        ?? $"'{behind!.Name}' has no current copy. "
                            + (behind.Problem ?? "Retry when it has caught up.")));
            }

            await context.DelayAsync(context.Paced(StandbyContext.Interval / 4), cancellationToken)
                .ConfigureAwait(false);
        }
    }

    private async Task TryPromoteAsync(StandbyRecord record, long attempt, CancellationToken cancellationToken)
    {
        // A drained group does not change, so the primary is asked only until all are.
        PeerView? primary = contact.View;
        if (primary is null || primary.Facts.Names.Any(name => !record.Excludes(name)
            && primary.Facts.Find(name) is not { IsOtherCopy: true }
            && primary.Facts.Find(name)?.State.Attempt != attempt))
        {
            primary = await contact.BeatAsync(cancellationToken).ConfigureAwait(false);
        }

        ClusterFacts own = await survey.RunAsync(cancellationToken).ConfigureAwait(false);
        if (primary.Record.Attempt != attempt || !StandbyRules.IsDrained(record, attempt, primary.Facts, own))
        {
            return;
        }

        if (primary.Facts.Deletions.Length > 0
            && own.Stores.Any(store => DeletionRules.IsDeleted(store, own, primary.Facts)))
        {
            // The promotion would bring a deleted store back.
            return;
        }

        if (primary.Record.Terms.Id != record.Terms.Id)
        {
            // The primary could still call the attempt off at its former arbiter.
            await contact.BeatAsync(cancellationToken).ConfigureAwait(false);
            return;
        }

        long epoch = record.Epoch + 1;
        bool isGranted = record.Terms.Arbiter is null || arbiter.IsOwn(
            await arbiter.ClaimAsync(record.Terms, ArbiterStep.Inherit, epoch, cancellationToken, attempt)
                .ConfigureAwait(false),
            epoch);
        string[] leased = [.. primary.Facts.Groups.Where(group => group.HasLeases).Select(group => group.Name)];
        await context.TrySetAsync(
            isGranted
                ? StandbyRules.Promote(record, epoch, new(attempt, TimeSpan.Zero, leased)) with { Gaps = [] }
                : record with { Abandoned = attempt },
            cancellationToken).ConfigureAwait(false);
    }

    private async Task ResumeIfDueAsync(StandbyRecord record, TimeSpan waited, CancellationToken cancellationToken)
    {
        if (waited <= MaxDrainTime)
        {
            return;
        }

        if (record.Terms.Arbiter is not null
            && await arbiter
                .ClaimAsync(record.Terms, ArbiterStep.Abandon, record.Epoch, cancellationToken, record.Attempt)
                .ConfigureAwait(false) is { } owner
            && arbiter.IsOwn(owner, record.Epoch) && owner.Attempt == record.Attempt)
        {
            await context.TrySetAsync(StandbyRules.Resume(record), cancellationToken).ConfigureAwait(false);
            return;
        }

        throw StandbyChecks.WrongState(
            $"Writes have stopped for a switchover that {record.Peer} has neither finished nor called off. If it stays "
            + "away, run 'standby failover' here.");
    }
}
