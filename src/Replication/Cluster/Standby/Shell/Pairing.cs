using Replication.Geo;
using Replication.Geo.State;
using Replication.Primitives;

namespace Replication.Cluster.Standby.Shell;

/// <summary>Makes two clusters a pair, by a command or by their settings. It runs on the catalogs' leaders.</summary>
internal sealed class Pairing(StandbyContext context, GroupSurvey survey, PeerContact contact, ArbiterClient arbiter)
{
    /// <summary>On the future standby: checks everything, joins the source, and takes its role.</summary>
    public async Task CreateAsync(StandbyDefinition definition, CancellationToken cancellationToken)
    {
        StandbyArguments.Validate(definition);
        PeerView source = await contact.InspectAsync(definition.Source, cancellationToken).ConfigureAwait(false);
        (Guid id, StandbyRecord record) = (source.Reply.From!.Value, context.Record);
        LinkChecks.RequireCompatible(
            new(id, default, source.Reply.Limits ?? context.Environment.Limits),
            new(context.ClusterId, default, context.Environment.Limits),
            "");
        if (definition.Target?.ClusterId is { } expected && expected != Guid.Empty && expected != context.ClusterId)
        {
            throw new LinkException(
                LinkError.WrongCluster, $"The target is {expected}, but this is {context.ClusterId}.");
        }

        if (record is { IsPaired: true, IsSource: true })
        {
            throw StandbyChecks.WrongState(
                $"This cluster is the primary of {record.Peer}. Create the standby on the cluster that is to follow, "
                + "or first run 'standby delete' here.");
        }

        if (IsJoined(record, source) && record.Role == GeoRole.Standby && !definition.DiscardDivergentWrites
            && !(record.IsFollower && definition.ReplacesStandby))
        {
            RequireSame(record, definition);
            return;
        }

        StandbyRecord wanted = record with { Excluded = Union(source.Record.Excluded, definition.Exclude) };
        wanted = wanted with { Excluded = Union(wanted.Excluded, record.IsPaired ? [] : record.Excluded) };
        ClusterFacts own = await survey.RunAsync(cancellationToken).ConfigureAwait(false);
        StandbyChecks.RequireUnused(own, id, wanted, definition.DiscardDivergentWrites);
        if (record is { Role: GeoRole.Fenced, IsStranger: false } && !definition.DiscardDivergentWrites)
        {
            throw new LinkException(
                LinkError.NotEmpty,
                "This cluster was replaced, and may have writes that the source lacks. Run 'standby failback', which "
                + "moves them into reports.");
        }

        definition = definition with
        {
            Source = definition.Source with { ClusterId = id },
            Target = new(definition.Target?.Endpoints ?? context.Node.Addresses.Current, context.ClusterId),
            Exclude = wanted.Excluded,
            Arbiter = definition.Arbiter is { } third
                ? await arbiter.ResolveAsync(third, id, cancellationToken).ConfigureAwait(false)
                : null,
        };
        await JoinAsync(definition, source, own, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Makes a former primary the standby, and lets its groups save what they have lost.</summary>
    public async Task FailBackAsync(StandbyRecord record, CancellationToken cancellationToken)
    {
        PeerView source = await contact.InspectAsync(record.Peer!, cancellationToken).ConfigureAwait(false);
        record = context.Record;
        if (record.IsSource || source.Record is not { Role: GeoRole.Primary, Pair: not 0 })
        {
            throw StandbyChecks.WrongState(
                $"A failback runs on the cluster that was replaced, but this one is {record.Role} and {record.Peer} is "
                + (source.Record.Pair == 0 ? "empty. Run 'standby failover' here." : $"{source.Record.Role}.")
                + (record.IsSource || source.Record.Pair == 0 ? ""
                    : $" Run 'standby failover' {(record.IsStranger ? "there" : "on one of them")} first."));
        }

        StandbyDefinition again = new(record.Peer!) { Target = record.Self, DiscardDivergentWrites = true };
        await JoinAsync(again, source, ClusterFacts.None, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>On the source: takes the sender as its standby, unless it has another.</summary>
    public async Task<StandbyMessage> AdmitAsync(StandbyMessage request, CancellationToken cancellationToken)
    {
        if (request.Definition is not { Target: { } target } definition || target.ClusterId != request.From)
        {
            throw new LinkException(LinkError.Invalid, "The request to join does not name its sender.");
        }

        StandbyArguments.Validate(definition);
        StandbyRecord record = context.Record;
        if (record.Role != GeoRole.Primary || (record.Pair == 0 && context.Settings is { IsPrimary: false }))
        {
            throw StandbyChecks.WrongState(
                $"The source is not the primary. Use {record.Peer ?? context.Settings?.Definition.Source} instead.");
        }

        // Fencing and a failback need this direction too.
        StandbyMessage there =
            await contact.CallAsync(target, new(StandbyCall.Heartbeat), cancellationToken).ConfigureAwait(false);
        if (StandbyRules.IsPeer(record, there) && !StandbyRules.IsPeer(record, request))
        {
            throw StandbyChecks.WrongState(
                $"The standby at {target} is running, and this cluster only has its id and settings. Give this one "
                + "an id and addresses of its own.");
        }

        bool replaces = record.IsPaired && record.Peer!.ClusterId != request.From;
        if (replaces && !definition.ReplacesStandby
            && !await HasAddressesOfAsync(request.From!.Value, record.Peer!, cancellationToken).ConfigureAwait(false))
        {
            return StandbyMessage.Reply;
        }

        // The former standby must not be able to take over. Its lease at the arbiter goes, and so do its promises.
        if (replaces && record.Terms.Arbiter is not null)
        {
            await ReleaseAsync(record, cancellationToken).ConfigureAwait(false);
        }

        ClusterFacts own = await survey.RunAsync(cancellationToken).ConfigureAwait(false);
        string[] excluded = Union(record.Excluded, definition.Exclude);
        StandbyRecord next = record with
        {
            Pair = record.Pair == 0 ? context.NextRandom() : record.Pair,
            Epoch = record.IsPaired ? record.Epoch
                : own.Groups.Select(group => group.State.Epoch).Append(record.Epoch).Max(),
            Self = record.IsPaired ? record.Self : definition.Source with { ClusterId = context.ClusterId },
            Peer = target,
            IsDeleted = false,
            Excluded = excluded,
            ExclusionsVersion = record.ExclusionsVersion + (excluded.SequenceEqual(record.Excluded) ? 0 : 1),
        };

        // A standby that joins again may be armed under the present terms, so only it can change them.
        LinkArbiter? third = definition.Arbiter ?? record.Terms.Arbiter;
        if (replaces ? third is not null : !record.IsPaired && !IsSame(third, record.Terms.Arbiter))
        {
            next = StandbyRules.WithTerms(next, new(record.Terms.Number + 1, context.NextRandom(), third));
        }

        return await context.TrySetAsync(next, cancellationToken).ConfigureAwait(false)
            ? StandbyMessage.Reply
            : throw StandbyChecks.Changed();
    }

    /// <summary>Removes the lease from the arbiter, so that no standby can take over. Returns whether it is gone.
    /// </summary>
    public async Task<bool> ReleaseAsync(StandbyRecord record, CancellationToken cancellationToken)
    {
        try
        {
            // A successor's lease must stay. Right after a renewal there can be none.
            ArbiterClaim? owner = await arbiter
                .ClaimAsync(record.Terms, ArbiterStep.Renew, record.Epoch, cancellationToken).ConfigureAwait(false);
            if (arbiter.IsOwn(owner, record.Epoch))
            {
                owner = await arbiter.ClaimAsync(record.Terms, ArbiterStep.Remove, 0, cancellationToken)
                    .ConfigureAwait(false);
            }

            return owner is null;
        }
        catch (LinkException)
        {
            return false;
        }
    }

    public async Task ConfirmFirstStartAsync(StandbyRecord record, CancellationToken cancellationToken)
    {
        if (record is { Pair: not 0, Role: GeoRole.Primary })
        {
            return;
        }

        if (record.Pair != 0 || context.Settings is not { IsPrimary: true } settings)
        {
            throw StandbyChecks.WrongState(
                "A first start is confirmed on the empty cluster that its Standby settings name as the primary.");
        }

        if (await TryInspectAsync(settings, cancellationToken).ConfigureAwait(false) is { Record.Pair: not 0 } other)
        {
            throw StandbyChecks.WrongState(
                $"This is not the first start: {settings.Definition.Source} is {other.Record.Role} in epoch "
                + $"{other.Record.Epoch}. See 'standby status' here.");
        }

        await BecomePrimaryAsync(record, settings, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>The loop that pairs a cluster by its settings.</summary>
    public async Task<TimeSpan> RunAsync(StandbyRecord record, CancellationToken cancellationToken)
    {
        if (!context.IsPairing)
        {
            return StandbyContext.Idle;
        }

        if (context.IsLeader && context.Settings is { } settings
            && (await context.ReadAsync(cancellationToken).ConfigureAwait(false)).Version == record.Version)
        {
            await PairAsync(record, settings, cancellationToken).ConfigureAwait(false);
        }

        return record.Pair == 0 ? StandbyContext.Interval / 4 : StandbyContext.Interval;
    }

    private static string[] Union(IEnumerable<string> first, IEnumerable<string> second) =>
        [.. first.Union(second).Order(StringComparer.Ordinal)];

    private static bool IsSame(LinkArbiter? first, LinkArbiter? second) =>
        (first?.Store, first?.LeaseDuration, first?.MaxLag) == (second?.Store, second?.LeaseDuration, second?.MaxLag)
        && (first?.Cluster.Endpoints ?? []).SequenceEqual(second?.Cluster.Endpoints ?? []);

    // Creating a standby again succeeds only if that standby is what the caller asked for.
    private static void RequireSame(StandbyRecord record, StandbyDefinition wanted)
    {
        string? part = wanted.Arbiter is not null && !IsSame(wanted.Arbiter, record.Terms.Arbiter) ? "another arbiter"
            : wanted.Exclude.Except(record.Excluded).Any() ? "other exclusions"
            : null;
        if (part is not null)
        {
            throw StandbyChecks.WrongState($"This cluster is already the standby, with {part}. Use 'standby update'.");
        }
    }

    private static bool HasData(ClusterFacts cluster, StandbySettings settings) => cluster.Groups.Any(
        group => !group.IsEmpty && !settings.Definition.Exclude.Contains(PartitionName.StoreOf(group.Name)));

    private bool IsJoined(StandbyRecord record, PeerView source) =>
        StandbyRules.IsPeer(record, source.Reply) && source.Record.IsPaired
        && (record.IsFollower || source.Record.Peer!.ClusterId == context.ClusterId);

    private async Task JoinAsync(
        StandbyDefinition definition, PeerView source, ClusterFacts own, CancellationToken cancellationToken)
    {
        StandbyRecord before = context.Record;
        StandbyMessage reply = await contact
            .CallAsync(definition.Source, new(StandbyCall.Join) { Definition = definition }, cancellationToken)
            .ConfigureAwait(false);
        StandbyRecord primary = reply.Record!;
        bool isFollower = primary.Peer!.ClusterId != context.ClusterId;
        if (isFollower && (definition.Arbiter is not null || definition.Exclude.Except(primary.Excluded).Any()))
        {
            throw StandbyChecks.WrongState(
                $"The source already has the standby {primary.Peer}. A further one has its exclusions, and no arbiter. "
                + "If that standby is gone for good, add --replace.");
        }

        // A failback must not take an older list of the source's stores for the whole.
        contact.Keep(source);
        await context.ChangeAsync(
            record =>
            {
                if (record is { IsSource: true, IsPaired: true }
                    || ((record.Role, record.Pair) != (before.Role, before.Pair) && !record.IsStranger)
                    || (record.Pair == primary.Pair && record.Epoch > primary.Epoch))
                {
                    throw StandbyChecks.Changed();
                }

                // Terms that this standby has changed, and attempts that it has abandoned, stay so.
                bool isSamePair = record.IsPaired && record.Pair == primary.Pair;
                if (isSamePair && record.Claim is not null)
                {
                    // The arbiter may already refuse the primary, which would then stay without a lease.
                    throw StandbyChecks.WrongState("A failover to this cluster is under way. Wait until it has ended.");
                }

                StandbyRecord next = new(record.Version, primary.Pair, GeoRole.Standby, primary.Epoch)
                {
                    Self = definition.Target,
                    Peer = definition.Source,
                    IsFollower = isFollower,
                    Successor = isFollower ? primary.Peer : null,
                    Terms = isFollower ? StandbyTerms.None
                        : isSamePair && record.Terms.Number > primary.Terms.Number ? record.Terms
                        : primary.Terms,
                    Excluded = primary.Excluded,
                    ExclusionsVersion = primary.ExclusionsVersion,
                    Abandoned = Math.Max(primary.Abandoned, isSamePair ? record.Abandoned : 0),
                    IsFailingBack = definition.DiscardDivergentWrites,
                };
                if (definition.Arbiter is { } third && !IsSame(third, next.Terms.Arbiter))
                {
                    next = StandbyRules.WithTerms(next, new(next.Terms.Number + 1, context.NextRandom(), third));
                }

                return next with
                {
                    IsArmed = isSamePair && record is { Role: GeoRole.Standby, IsArmed: true }
                        && record.Terms.Id == next.Terms.Id,
                    Awaited = [.. Coverage.Awaited(next, source.Facts, own)],
                };
            },
            cancellationToken).ConfigureAwait(false);
    }

    // A region may come back under a new id.
    private async Task<bool> HasAddressesOfAsync(Guid cluster, ClusterAddress former, CancellationToken token)
    {
        try
        {
            await contact.CallAsync(former with { ClusterId = cluster }, new(StandbyCall.Heartbeat), token)
                .ConfigureAwait(false);
            return true;
        }
        catch (LinkException)
        {
            return false;
        }
    }

    private async Task PairAsync(StandbyRecord record, StandbySettings settings, CancellationToken cancellationToken)
    {
        (ClusterAddress peer, ClusterAddress self) = (settings.Definition.Source, settings.Definition.Target!);
        bool hasData = HasData(await survey.RunAsync(cancellationToken).ConfigureAwait(false), settings);
        PeerView other;
        try
        {
            other = await contact.InspectAsync(peer, cancellationToken).ConfigureAwait(false);
        }
        catch (LinkException) when (record.Pair == 0 && settings.IsPrimary && hasData)
        {
            await BecomePrimaryAsync(record, settings, cancellationToken).ConfigureAwait(false);
            return;
        }
        catch (LinkException error)
        {
            string problem = record.Pair != 0 || hasData ? "The clusters are not paired."
                : "This cluster is empty, and takes no writes until it reaches the other one."
                    + (settings.IsPrimary ? " If this is the first start, run 'standby create --first-start'." : "");
            throw new LinkException(error.Error, $"{problem} {error.Message}");
        }

        bool namesThis = other.Record.Peer is { } named
            && (named.ClusterId == context.ClusterId || named.Endpoints.Intersect(self.Endpoints).Any());
        if (namesThis && hasData && other.Record is not { IsDeleted: true, Promotion: null })
        {
            // A restored or rebuilt region must not go on beside the one that has the pair's history.
            StandbyRecord fenced = StandbyRules.Estrange(
                record,
                other.Record,
                context.NextRandom(),
                self with { ClusterId = context.ClusterId },
                peer with { ClusterId = other.Reply.From!.Value });
            await context.TrySetAsync(fenced, cancellationToken).ConfigureAwait(false);
        }
        else if (other.Record is { Pair: not 0, Role: GeoRole.Primary }
            && (namesThis || !settings.IsPrimary || !hasData))
        {
            // A standby that has been replaced or updated since keeps its terms.
            bool keepsTerms = other.Record.Peer is not null;
            await CreateAsync(
                keepsTerms ? settings.Definition with { Arbiter = null, Exclude = [] } : settings.Definition,
                cancellationToken).ConfigureAwait(false);
        }
        else if (other.Record.Pair != 0)
        {
            throw StandbyChecks.WrongState(other.Record.IsSource
                ? $"{peer} is a primary too. Run 'standby create --yes' on the cluster that is to follow."
                : $"This cluster has lost the data that {peer} has copied. Run 'standby failover' there. This one then "
                    + "becomes the standby by itself.");
        }
        else if (record.Pair == 0 && settings.IsPrimary)
        {
            if (!hasData && (HasData(other.Facts, settings) || other.Facts.Names.Any(n => other.Facts.Find(n) is null)))
            {
                throw StandbyChecks.WrongState(
                    $"The settings name this empty cluster as the primary, but {peer} may have data. If it has, "
                    + "correct Standby:Primary in both regions.");
            }

            await BecomePrimaryAsync(record, settings, cancellationToken).ConfigureAwait(false);
        }
    }

    private async Task<PeerView?> TryInspectAsync(StandbySettings settings, CancellationToken cancellationToken)
    {
        try
        {
            return await contact.InspectAsync(settings.Definition.Source, cancellationToken).ConfigureAwait(false);
        }
        catch (LinkException)
        {
            return null;
        }
    }

    private async Task BecomePrimaryAsync(StandbyRecord record, StandbySettings settings, CancellationToken token) =>
        await context.TrySetAsync(
            record with { Pair = context.NextRandom(), Excluded = Union(record.Excluded, settings.Definition.Exclude) },
            token).ConfigureAwait(false);
}
