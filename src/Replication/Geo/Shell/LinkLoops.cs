using Replication.Diagnostics;
using Replication.Geo.Merging.Shell;
using Replication.Geo.State;
using Replication.Raft.Primitives;

namespace Replication.Geo.Shell;

/// <summary>The background work of a linked group on one node: probing, copying, and the arbiter's lease.</summary>
internal sealed class LinkLoops(LinkedReplica replica, LinkContacts contacts, ArbiterLease arbiter)
{
    private const int RenewalsPerLease = 5;

    private static readonly TimeSpan Fast = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan Retry = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan Slow = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan WarningInterval = TimeSpan.FromMinutes(1);

    private readonly AutomaticFailover _failover = new(replica, contacts, arbiter, new(replica, contacts, arbiter));
    private readonly Switchover _switchover = new(replica, contacts, arbiter);
    private readonly OutboxGate _outbox = new(replica, contacts);
    private (GeoRole, long) _logged;
    private Instant _warnAt;

    public MeshLoops Mesh { get; } = new(replica, contacts);

    public Task RunAsync(CancellationToken stop) => Task.WhenAll(
        RepeatAsync(ProbeAsync, stop), RepeatAsync(CopyAsync, stop, isNudged: true), RepeatAsync(ArbitrateAsync, stop),
        RepeatAsync(ConfirmQuorumAsync, stop), RepeatAsync(Mesh.RunAsync, stop),
        contacts.Addresses.Directory is null
            ? Task.CompletedTask
            : RepeatAsync(new AddressUpkeep(replica, contacts).RunAsync, stop));

    // Runs a job again after the delay that it returns, or as soon as the state changes.
    private async Task RepeatAsync(
        Func<GeoState, CancellationToken, Task<TimeSpan>> job, CancellationToken stop, bool isNudged = false)
    {
        try
        {
            while (true)
            {
                stop.ThrowIfCancellationRequested();
                replica.Group.ThrowIfStopped();
                Task changed = replica.StateChanged.Next();
                (GeoState state, long nudges) = (replica.State, replica.Nudges);
                TimeSpan delay = Retry;
                try
                {
                    delay = await job(state, stop).ConfigureAwait(false);
                }
                catch (Exception error) when (!stop.IsCancellationRequested)
                {
                    // A replica cannot be read for a while when it joins, replays its log or is repaired.
                    Warn(error);
                }

                Instant next = replica.Group.Now + delay;
                while (replica.State.Version == state.Version && (!isNudged || replica.Nudges == nudges)
                    && next - replica.Group.Now is { Ticks: > 0 } left)
                {
                    await replica.Group.WaitAsync(changed, left, stop).ConfigureAwait(false);
                    changed = replica.StateChanged.Next();
                }
            }
        }
        catch (Exception error) when (
            error is OperationCanceledException or ObjectDisposedException or ReplicationException)
        {
            // The group has stopped.
        }
    }

    private async Task<TimeSpan> ProbeAsync(GeoState state, CancellationToken stop)
    {
        if (_logged != (state.Role, state.Epoch))
        {
            _logged = (state.Role, state.Epoch);
            replica.Environment.Logger.GeoRoleIs(replica.Group.Name, state.Role.ToString(), state.Epoch);
        }

        // An edge can neither replace the primary nor always be dialed.
        IEnumerable<Link> links = state.Source is { } source ? [source] : state.Links.Where(link => link.IsWhole);

        // The node's heartbeat stands in for the probes of a managed link.
        links = links.Where(link => !link.IsManaged || replica.Environment.Cluster.Role is { IsFollower: true });
        if (state.ManagedLink is not null && !links.Any())
        {
            return WarningInterval;
        }

        bool[] reached = await Task.WhenAll(links.Select(link => TryAsync(link, LinkJob.Probe, async () =>
        {
            // The other cluster may have lost the link, and still act as the primary that this one has replaced.
            LinkMessage request = new(LinkCall.Probe, link.Name)
            {
                Predecessor = contacts.Errors.Of(link, LinkJob.Probe) is not null
                    && state.Predecessors?.FirstOrDefault(each => each.Link.Peer.ClusterId == link.Peer.ClusterId)
                        is { } record ? record with { Link = link } : null,
            };
            PeerState peer = (await contacts.CallAsync(link, request, stop).ConfigureAwait(false)).Sender!;
            if (replica.IsLeader)
            {
                await _switchover.FinishAsync(link, peer, stop).ConfigureAwait(false);
            }
        }, stop))).ConfigureAwait(false);
        return state.Role is GeoRole.Standby or GeoRole.Draining && reached is [true] && replica.IsLeader
            ? Retry
            : Slow;
    }

    private async Task<TimeSpan> CopyAsync(GeoState state, CancellationToken stop)
    {
        LinkPuller puller = new(replica, contacts, _outbox, () => contacts.Errors.Clear(state.Source, LinkJob.Copy));
        if (state.ManagedLink is { } link && (state.SourceName ?? link.Name) == link.Name)
        {
            bool isDue = puller.HasWork && (state.SourceName is null
                || (contacts.NeedsRound(link) && contacts.Errors.Of(link, LinkJob.Probe) is null));
            return !isDue ? WarningInterval
                : await TryAsync(link, LinkJob.Copy, () => puller.RunRoundAsync(stop), stop).ConfigureAwait(false)
                    ? Fast
                : Slow;
        }

        return !puller.HasWork ? (state.Role == GeoRole.Primary ? Slow : Fast)
            : await TryAsync(state.Source, LinkJob.Copy, () => puller.RunRoundAsync(stop), stop).ConfigureAwait(false)
                ? TimeSpan.Zero
                : Retry;
    }

    private async Task<TimeSpan> ArbitrateAsync(GeoState state, CancellationToken stop)
    {
        if (state.ArbitratedLink is not { Arbiter.LeaseDuration: var duration } link)
        {
            return WarningInterval;
        }

        bool isReached = await TryAsync(link, LinkJob.Arbiter, async () =>
        {
            if (state.Role == GeoRole.Primary)
            {
                await arbiter.RenewAsync(state, link, stop).ConfigureAwait(false);
            }
            else if (state.Role == GeoRole.Draining && replica.IsLeader)
            {
                await _switchover.ResumeIfDueAsync(state, link, stop).ConfigureAwait(false);
            }
            else if (state.Role == GeoRole.Standby && !link.IsPaused && replica.Head!.HasData && replica.IsLeader
                && (await replica.CatchUpAsync(stop).ConfigureAwait(false)).Version == state.Version)
            {
                await _failover.RunRoundAsync(state, link, stop).ConfigureAwait(false);
            }
        }, stop).ConfigureAwait(false);
        return state.Role == GeoRole.Draining ? Fast
            : isReached ? duration / RenewalsPerLease
            : state.Role == GeoRole.Primary ? Fast : Retry;
    }

    // It has its own loop, so that an election does not delay a renewal.
    private async Task<TimeSpan> ConfirmQuorumAsync(GeoState state, CancellationToken stop)
    {
        if (state is not { Role: GeoRole.Primary, ArbitratedLink.Arbiter.LeaseDuration: var duration })
        {
            return WarningInterval;
        }

        await arbiter.ConfirmQuorumAsync(stop).ConfigureAwait(false);
        return duration / RenewalsPerLease;
    }

    private async Task<bool> TryAsync(Link? link, LinkJob job, Func<Task> work, CancellationToken stop)
    {
        try
        {
            await work().ConfigureAwait(false);
            contacts.Errors.Clear(link, job);
            return true;
        }
        catch (Exception error) when (!stop.IsCancellationRequested)
        {
            // A link resumes after any failure, and its status shows the last one. The heartbeat logs the outage of
            // a whole cluster once.
            replica.Group.ThrowIfStopped();
            if (link is not { IsManaged: true }
                || error is not LinkException { Error: LinkError.Unavailable or LinkError.WrongState })
            {
                Warn(error);
            }

            contacts.Errors.Set(link, job, error.Message);
            return false;
        }
    }

    // Throws instead if the group has stopped. A replica that does not serve yet is no fault of the link.
    private void Warn(Exception error)
    {
        replica.Group.ThrowIfStopped();
        if (error is not GroupRemovedException && replica.Group.Now >= _warnAt)
        {
            _warnAt = replica.Group.Now + WarningInterval;
            replica.Environment.Logger.LinkFails(replica.Group.Name, error.Message);
        }
    }
}
