using Replication.Geo;
using Replication.Geo.State;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Standby.Shell;

/// <summary>Tells an operator the status, and how the commands that finish in the background have ended.</summary>
internal sealed class StandbyReporter(StandbyContext context, GroupSurvey survey, PeerContact contact, NodeLease lease)
{
    private const int MaxStalls = 15;
    private const int MaxWaitsForFormerPrimary = 10;

    private static readonly TimeSpan Poll = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan MaxGroupWait = TimeSpan.FromSeconds(3);

    public bool AcceptsWrites => context.Environment.Cluster.Role switch
    {
        null => true,
        { Role: null } => context.Environment.Cluster.HasRole("", GeoState.None),
        { Role: var role, Terms: var terms, IsArmed: var isArmed } =>
            role == GeoRole.Primary && (!isArmed || context.Environment.Cluster.HasLease(terms, context.Now)),
    };

    public StandbyStatus StatusOf(ClusterFacts own)
    {
        (StandbyRecord record, PeerView? peer) = (context.Record, contact.View);
        StandbyRecord? standby = record.IsSource ? peer?.Record : record;
        ClusterFacts? other = peer?.Record.IsSource != record.IsSource ? peer?.Facts : null;
        GroupCopy[] groups = Coverage.Describe(record, own, other, [.. record.Gaps.Union(standby?.Gaps ?? [])]);
        TimeSpan?[] rpos = [.. groups.Where(group => group.State != CopyState.Excluded).Select(group => group.Rpo)];
        string? obstacle = TakeoverRules.ObstacleOf(record, standby, groups) ?? DelayOf(record, own, peer);
        string[] problems = [.. RoleProblems(record, peer).Concat(own.Problems).Concat(context.Problems).Distinct()];
        return new(
            context.ClusterId,
            record.IsPaired || (context.IsPairing && record.Pair != 0) ? record.Role : null,
            record.Epoch,
            // An outage of the other cluster is one problem, and not that of each group.
            Array.ConvertAll(groups, group => problems.Contains(group.Problem) ? group with { Problem = null } : group))
        {
            Name = context.ClusterName,
            Peer = record.IsPaired ? record.Peer : null,
            PeerName = record.IsPaired ? PeerNameOf(record, peer) : null,
            PeerRole = peer?.Record.Role,
            PeerEpoch = peer?.Record.Epoch,
            SinceContact = context.Now - peer?.SentAt,
            Arbiter = record.Terms.Arbiter,
            FailsOverAutomatically = obstacle is null,
            FailoverObstacle = obstacle,
            IsFollower = record is { IsPaired: true, IsFollower: true },
            IsFailingBack = record.IsFailingBack,
            AcceptsWrites = AcceptsWrites,
            Excluded = record.Excluded,
            Rpo = rpos.Contains(null) ? null : rpos.Max(),
            Problems = problems,
            KeptCopies = Array.ConvertAll(context.Node.Kept.Copies, kept => kept.Copy),
            UnprotectedOutboxes = Coverage.SplitOutboxes(groups, own.Groups.Concat(other?.Groups ?? [])),
        };
    }

    /// <summary>Waits a moment for a switchover or failover, and then for the groups to follow. After a switchover,
    /// that includes the groups of the former primary. Writes have resumed by then.</summary>
    public async Task<StandbyMessage> AwaitPromotionAsync(long attempt, int stalls, CancellationToken cancellationToken)
    {
        Task changed = context.Changed.Next();
        StandbyRecord record = context.Record;
        if (record.Role != GeoRole.Primary && (attempt > 0 ? record.Abandoned < attempt : record.Claim is not null))
        {
            await context.WaitAsync(changed, StandbyContext.Interval, cancellationToken).ConfigureAwait(false);
            record = context.Record;
        }

        if (!record.IsSource)
        {
            return attempt > 0 && record.Abandoned >= attempt
                    ? throw new LinkException(
                        LinkError.Unavailable,
                        "The switchover is called off, and the primary resumes its writes. This standby did not "
                        + "catch up in time, or could not reach the arbiter. Check 'standby status', and retry.")
                : attempt == 0 && record.Claim is null
                    ? throw StandbyChecks.WrongState(
                        "The arbiter did not grant the failover. Check 'standby status' on both clusters, and retry.")
                : attempt > 0 && !(contact.View?.Record.Attempt == attempt) ? throw StandbyChecks.Changed()
                : new(StandbyCall.AwaitPromotion) { Attempt = attempt };
        }

        int? waitingAtFirst = null;
        for (Instant end = context.Now + MaxGroupWait; ;)
        {
            ClusterFacts own = await survey.RunAsync(cancellationToken).ConfigureAwait(false);
            bool isServing = record.Terms.Arbiter is null
                || context.Environment.Cluster.HasLease(record.Terms.Number, context.Now);
            int waiting = own.Names.Count(name => !record.Excludes(name)
                && own.Find(name) is not ({ Link: null } or { HasData: false } or { State.Role: GeoRole.Primary }));
            waitingAtFirst ??= waiting;
            if (context.Now >= end || (isServing && waiting == 0))
            {
                if (waiting > 0 && waiting < waitingAtFirst)
                {
                    return new(StandbyCall.AwaitPromotion) { Attempt = attempt, Stalls = stalls };
                }

                int draining = CountDrainingPeers();
                if (attempt > 0 && stalls < MaxWaitsForFormerPrimary
                    && !await AwaitFormerPrimaryAsync(record, cancellationToken).ConfigureAwait(false))
                {
                    stalls = CountDrainingPeers() < draining ? 0 : stalls + 1;
                    return new(StandbyCall.AwaitPromotion) { Attempt = attempt, Stalls = stalls };
                }

                string[] unavailable =
                [
                    .. own.Groups.Where(group => group is { Link: not null, HasData: false })
                        .Select(group => group.Name)
                        .Union(record.Awaited.SelectMany(store => store.Groups)
                            .Where(name => own.Find(name) is null or { Link: null, IsEmpty: true })),
                ];
                return StandbyMessage.Reply with { Promotion = new(record.Epoch, record.Promotion?.Rpo, unavailable) };
            }

            await context.DelayAsync(context.Paced(Poll), cancellationToken).ConfigureAwait(false);
        }

        int CountDrainingPeers() => contact.View?.Facts.Groups.Count(each => each.State.Role == GeoRole.Draining) ?? 0;
    }

    /// <summary>Waits a moment for a failback, and gives up on one that only fails.</summary>
    public async Task<StandbyMessage> AwaitFailbackAsync(int stalls, CancellationToken cancellationToken)
    {
        Task changed = context.Changed.Next();
        if (context.Record.IsFailingBack)
        {
            await context.WaitAsync(changed, StandbyContext.Interval, cancellationToken).ConfigureAwait(false);
        }

        StandbyRecord record = context.Record;
        ClusterFacts own = await survey.RunAsync(cancellationToken).ConfigureAwait(false);
        if (record is { IsFailingBack: false, Role: not GeoRole.Standby })
        {
            throw StandbyChecks.Changed();
        }

        string[] pending =
            record.IsFailingBack ? [.. Coverage.FailingBack(record, own, contact.View?.Facts ?? own)] : [];
        bool isStalled = pending.Length > 0 && pending.All(name => own.Find(name) is null or { Problem: not null });
        if (record.IsFailingBack && !(isStalled && stalls >= MaxStalls))
        {
            return new(StandbyCall.AwaitFailback) { Stalls = isStalled ? stalls + 1 : 0 };
        }

        GroupDivergence[]? kept =
            await new GroupInspector(context).FindKeptReportsAsync(cancellationToken).ConfigureAwait(false);
        if (kept is null && stalls < MaxStalls)
        {
            await context.DelayAsync(StandbyContext.Interval / 4, cancellationToken).ConfigureAwait(false);
            return new(StandbyCall.AwaitFailback) { Stalls = stalls + 1 };
        }

        string? problem = isStalled
            ? $"The failback goes on in the background, but makes no progress with {StandbyChecks.Quote(pending)}. "
                + (own.Find(pending[0]) is { Reports.Length: >= LinkChecks.MaxReports }
                    ? LinkChecks.TooManyReports().Message
                    : own.Find(pending[0])?.Problem ?? "It has no leader.")
            : kept is null ? "A kept copy that has lost writes has no leader. Start its nodes, and repeat the failback."
            : null;
        IEnumerable<GroupDivergence> reports =
            from each in own.Groups
            from report in each.Reports
            where report.Id == each.FailbackReportId && report.Changes > 0 && each.Link is not null
            select new GroupDivergence(each.Name, report);

        // A group that fails must not hold back the reports of the others.
        return StandbyMessage.Reply with
        {
            Reports = [.. reports, .. kept ?? []],
            Error = problem is null ? null : LinkError.Unavailable,
            ErrorText = problem,
        };
    }

    private async Task<bool> AwaitFormerPrimaryAsync(StandbyRecord record, CancellationToken cancellationToken)
    {
        for (Instant end = context.Now + StandbyContext.Interval; context.Now < end;)
        {
            await contact.RefreshAsync(cancellationToken).ConfigureAwait(false);
            if (contact.View is { } peer && StandbyRules.HasYielded(record, peer.Record, peer.Facts))
            {
                return true;
            }

            await context.DelayAsync(context.Paced(Poll), cancellationToken).ConfigureAwait(false);
        }

        return false;
    }

    // Says what would hold up an armed standby if the primary were lost now.
    private string? DelayOf(StandbyRecord record, ClusterFacts own, PeerView? peer)
    {
        TimeSpan? silence = context.Now - peer?.SentAt;
        if (record.IsSource && silence > (5 * StandbyContext.Interval) + context.ScanTime)
        {
            // Its last report says nothing about now.
            return $"The standby has not been heard from for {(int)silence.Value.TotalSeconds} s.";
        }

        GroupLag lag = TakeoverRules.Worst(record.IsSource
            ? TakeoverRules.LagsOf(peer!.Record, peer.Facts, own, TimeSpan.Zero)
            : TakeoverRules.LagsOf(record, own, peer?.Facts, silence));
        lag = record.IsSource ? lag with { Rpo = lag.Rpo + silence } : lag.AtMost(context.Now - lease.RenewedAt);
        return TakeoverRules.ExcessOf(record.Terms.Arbiter!, lag) is { } excess
            ? $"The standby would wait for an operator: {excess}"
            : !record.IsSource ? own.FailoverProblem
            : peer!.Reply.FailoverProblem is { } problem ? $"The standby reports: {problem}"
            : null;
    }

    // The settings may describe a cluster that has been replaced since.
    private string? PeerNameOf(StandbyRecord record, PeerView? peer) => peer?.Reply.ClusterName
        ?? (context.Settings is { } settings
            && settings.Definition.Source.Endpoints.Intersect(record.Peer?.Endpoints ?? []).Any()
                ? settings.PeerName
                : null);

    private IEnumerable<string> RoleProblems(StandbyRecord record, PeerView? peer)
    {
        string there = PeerNameOf(record, peer) is { } name ? $"'{name}'" : $"{record.Peer}";
        string? roles = (record, peer?.Record) switch
        {
            ({ IsPaired: false }, _) => context.IsPairing && record.Pair != 0
                ? $"The standby at {context.Settings!.Definition.Source} has not joined. See 'standby status' there."
                : null,
            ({ IsStranger: true }, _) => StandbyChecks.Stranger(record),
            ({ Claim: not null }, _) => "A failover waits for the end of the other cluster's lease.",
            ({ IsSource: false }, { IsSource: false }) when !record.IsFollower =>
                "Neither cluster is the primary. Run 'standby failover' on the one to keep.",
            ({ Role: GeoRole.Fenced }, _) =>
                $"This cluster was replaced, and may have writes that {there} lacks. Run 'standby failback' "
                + "here, which moves them into reports.",
            ({ Role: GeoRole.Primary }, { Role: GeoRole.Fenced }) =>
                $"{there} was replaced, and copies nothing. Run 'standby failback' there.",
            ({ Role: GeoRole.Primary }, { Role: GeoRole.Primary } other) when other.Epoch == record.Epoch =>
                $"{there} is a primary too. Run 'standby failover --force' on the one to keep.",
            _ => null,
        };
        string? limits = peer?.Reply.Limits is not { } theirs ? null
            : record.IsSource ? LinkChecks.CompareLimits(context.Environment.Limits, theirs)
            : LinkChecks.CompareLimits(theirs, context.Environment.Limits);
        return ((string?[])[roles, limits]).OfType<string>();
    }
}
