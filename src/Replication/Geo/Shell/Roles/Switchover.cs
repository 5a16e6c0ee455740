using Replication.Geo.State;

namespace Replication.Geo.Shell;

/// <summary>Both sides of a switchover. Each step is one conditional log entry, so any of them can be repeated.
/// </summary>
/// <remarks>A standby promotes itself only for an attempt that it has not abandoned. A primary resumes only once the
/// standby has committed that, or the arbiter refuses the standby's claim. A timeout alone could leave two primaries.
/// </remarks>
internal sealed class Switchover(LinkedReplica replica, LinkContacts contacts, ArbiterLease arbiter)
{
    private static readonly TimeSpan CatchUpTime = TimeSpan.FromSeconds(5);

    // By then a working standby has taken over or given up.
    private static readonly TimeSpan MaxDrainTime = 3 * CatchUpTime;

    private readonly RoleChanges _roles = new(replica, contacts, arbiter);

    /// <summary>On the standby: checks that it can follow, stops the primary, and takes over.</summary>
    public async Task<Promotion> RunAsync(string name, CancellationToken cancellationToken)
    {
        Link link = replica.Find(replica.State, name);
        PeerState source = await contacts.ProbeAsync(link, cancellationToken).ConfigureAwait(false);
        if (replica.State.Role != GeoRole.Primary)
        {
            _roles.RequirePromotable(link);
            if (replica.State.Role != GeoRole.Standby || link.IsPaused || !source.Ships)
            {
                throw new LinkException(
                    LinkError.WrongState,
                    $"A switchover needs a running link from a primary to a standby, but this cluster is "
                    + $"{replica.State.Role}{(link.IsPaused ? " and paused" : "")} and the other is {source.Role}.");
            }

            if (source.Role == GeoRole.Primary)
            {
                await CheckAsync(link, source, cancellationToken).ConfigureAwait(false);
            }

            source = await DrainAndPromoteAsync(link, source, cancellationToken).ConfigureAwait(false);
        }

        // A failover may have come first, for example by the arbiter while the source was draining.
        bool isLossless = source.Role != GeoRole.Primary
            && LinkRules.CommonRevision(source.Position, replica.Position.Epochs) == source.Position.Revision
            && HistorySegments.Agrees(replica.Head!.Segments, source.Position.Revision, source.Position.SegmentId);
        return _roles.Result(isLossless ? TimeSpan.Zero : null);
    }

    /// <summary>On the primary: stops the writes. The epoch and the attempt void a delayed request.</summary>
    public ValueTask DrainAsync(Link link, LinkMessage request, CancellationToken cancellationToken) =>
        replica.ChangeAsync(
            state => state.Role == GeoRole.Primary && state.Epoch == request.Sender?.Epoch
                && (request.Attempt == 0 || request.Attempt > state.Abandoned)
                    ? state with
                    {
                        Role = GeoRole.Draining,
                        SourceName = replica.Find(state, link.Name).Name,
                        Attempt = request.Attempt,
                    }
                    : null,
            cancellationToken);

    /// <summary>On the standby: takes over from a source that has stopped for it, or calls the attempt off.</summary>
    public async Task FinishAsync(Link link, PeerState source, CancellationToken cancellationToken)
    {
        GeoState state = replica.State;
        bool mayCallOff = source.Attempt > 0;
        if (source is not { Role: GeoRole.Draining, Ships: true } || state.Epoch != source.Epoch
            || !(state.Role == GeoRole.Standby || (state.Role == GeoRole.Fenced && mayCallOff)))
        {
            return;
        }

        try
        {
            if (mayCallOff && (source.Attempt <= state.Abandoned || state.Role == GeoRole.Fenced))
            {
                throw new LinkException(LinkError.Unavailable, "The standby could not take over.");
            }

            await ReachAsync(source, mayCallOff, cancellationToken).ConfigureAwait(false);
            if (mayCallOff)
            {
                await RequireSpaceAsync().ConfigureAwait(false);
            }
        }
        catch (LinkException error) when (mayCallOff)
        {
            await CallOffAsync(link, source, error, cancellationToken).ConfigureAwait(false);
            return;
        }

        await _roles.TryPromoteAsync(state, link, ArbiterStep.Inherit, cancellationToken, source.Attempt)
            .ConfigureAwait(false);
        await contacts.ProbeAsync(link, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>On a draining primary with an arbiter: resumes if the standby has given up or takes too long.</summary>
    public async Task ResumeIfDueAsync(GeoState state, Link link, CancellationToken cancellationToken)
    {
        if (state.Attempt == 0 || link.Name != state.SourceName || !(contacts.Peers.DrainingFor > MaxDrainTime
            || (contacts.Peers.LastReplyOf(link) is { } last && LinkRules.IsCalledOff(state, link, last.Peer))))
        {
            return;
        }

        ArbiterClaim? owner = await arbiter
            .ClaimAsync(link, ArbiterStep.Abandon, state.Epoch, cancellationToken, state.Attempt).ConfigureAwait(false);
        if (arbiter.IsOwn(owner, state.Epoch) && owner!.Attempt == state.Attempt)
        {
            await replica.TrySetAsync(LinkRules.Resume(state), cancellationToken).ConfigureAwait(false);
        }
    }

    // Writes stop only for a standby that could take them, and is close.
    private async Task CheckAsync(Link link, PeerState source, CancellationToken cancellationToken)
    {
        GroupProfile profile =
            await contacts.DescribeAsync(link.Peer, replica.Group.Name, cancellationToken).ConfigureAwait(false);
        LinkChecks.RequireCompatible(profile, replica.Profile, replica.Group.Name);
        if (link.Arbiter is not null)
        {
            await arbiter.ReadAsync(link, cancellationToken).ConfigureAwait(false);
        }

        await RequireSpaceAsync().ConfigureAwait(false);
        await ReachAsync(source, mayCallOff: false, cancellationToken).ConfigureAwait(false);
    }

    // No state has this version, so the entry has no effect. It is admitted like any that adds data.
    private async Task RequireSpaceAsync()
    {
        ProposalCompletion trial = await replica
            .ProposeAsync(new(LinkStep.Apply, Version: -1) { Payload = new byte[1] }).ConfigureAwait(false);
        await replica.Group.LeaveStepAsync();
        if (trial.Reason is RejectReason.DiskFull or RejectReason.MemoryFull)
        {
            throw new LinkException(
                LinkError.WrongState,
                $"This standby could accept no writes ({trial.Reason}). Run 'replication doctor' here, free or add "
                + "space, and repeat the switchover.");
        }

        _ = replica.TookEffect(trial);
    }

    // Returns only if this cluster has left the attempt's epoch, as by a promotion on another node.
    private async Task CallOffAsync(
        Link link, PeerState source, LinkException cause, CancellationToken cancellationToken)
    {
        await replica.ChangeAsync(
            state => state.Epoch == source.Epoch && state.Abandoned < source.Attempt
                ? state with { Abandoned = source.Attempt }
                : null,
            cancellationToken).ConfigureAwait(false);
        if (replica.State.Epoch == source.Epoch)
        {
            await contacts.ProbeAsync(link, cancellationToken).ConfigureAwait(false);
            throw new LinkException(
                cause.Error, $"The switchover is called off, and the primary resumes its writes. {cause.Message}");
        }
    }

    // From the request on, a failure does not mean that the clusters are as they were.
    private async Task<PeerState> DrainAndPromoteAsync(Link link, PeerState before, CancellationToken cancellationToken)
    {
        PeerState? source = null;
        try
        {
            LinkMessage request = new(LinkCall.Drain, link.Name)
            {
                Attempt = Math.Max(replica.State.Abandoned, before.Abandoned) + 1,
            };
            source = (await contacts.CallAsync(link, request, cancellationToken).ConfigureAwait(false)).Sender!;
            await FinishAsync(link, source, cancellationToken).ConfigureAwait(false);
            if (replica.State.Role == GeoRole.Primary
                && contacts.Peers.LastReplyOf(link) is { Peer.Role: GeoRole.Draining })
            {
                // The link's own loop took over first, and may not have told the former primary yet.
                await contacts.ProbeAsync(link, cancellationToken).ConfigureAwait(false);
            }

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

    private async Task ReachAsync(PeerState source, bool mayCallOff, CancellationToken cancellationToken)
    {
        if (!await replica.WaitAsync(() => replica.Includes(source.Position), CatchUpTime, cancellationToken)
            .ConfigureAwait(false))
        {
            throw new LinkException(
                LinkError.Unavailable,
                $"The standby is at revision {replica.Head!.Revision} and did not reach {source.Position.Revision} in "
                + (mayCallOff ? "time. Retry when the lag is lower."
                    : source.Role == GeoRole.Draining
                        ? "time. Writes have stopped, and the switchover completes by itself when it does."
                    : "time, so this attempt did not stop the writes. Retry when the lag is lower."));
        }
    }
}
