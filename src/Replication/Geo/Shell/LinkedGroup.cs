using System.Collections.Concurrent;
using Replication.Geo.Merging.Shell;
using Replication.Geo.State;
using Replication.Primitives;
using Replication.Raft.Primitives;

namespace Replication.Geo.Shell;

/// <summary>The links of one group on one node: puts their parts together, and serves the group's readers and writers.
/// Nothing runs until the group has a link.</summary>
internal sealed class LinkedGroup
{
    private readonly ConcurrentDictionary<long, Waits> _waits = new(concurrencyLevel: 1, capacity: 0);
    private readonly LinkedReplica _replica;
    private readonly LinkContacts _contacts;
    private readonly LinkLoops _loops;
    private readonly CancellationToken _stop;
    private long _version;
    private int _mayAnnounce;

    public LinkedGroup(LinkedReplica replica, CancellationToken stop)
    {
        (_replica, _stop) = (replica, stop);
        replica.Group.AwaitCommitsWhile(() => replica.Published.HasWaiters);
        replica.Guard.Cluster = (replica.Environment.Cluster, PartitionName.StoreOf(replica.Group.Name));
        replica.Guard.IsKept = KeptName.IsKept(replica.Group.Name);
        _contacts = new LinkContacts(replica);
        ArbiterLease arbiter = new(replica, _contacts);
        _loops = new LinkLoops(replica, _contacts, arbiter);
        Server = new LinkServer(
            replica, _contacts, arbiter, () => Status,
            new MeshServer(replica, new MeshSetup(replica, _contacts, _loops.Mesh)));
    }

    public LinkServer Server { get; }

    public LinkedReplica Replica => _replica;

    public LinkContacts Contacts => _contacts;

    public RestoreTarget Restore => new(_replica);

    public GroupLinks Operator => new((request, token) => Server.CallAsync(request, new(IsOperator: true), token));

    /// <summary>Gets the background loops, which end with the group or the stop token.</summary>
    public Task Running { get; private set; } = Task.CompletedTask;

    /// <inheritdoc cref="RecoveryPoint.Age"/>
    public TimeSpan? Staleness => _contacts.RecoveryPoint.Age;

    public GeoStatus Status => _replica.Head is not { Geo: var state } head
        ? new(_replica.Environment.ClusterId, GeoRole.Primary, 1, 0, false, [], [])
        : _loops.Mesh.AddTo(new(
            _replica.Environment.ClusterId, state.Role, state.Epoch, head.HasData ? head.Revision : 0,
            !head.HasData || head.Progress.Seed is not null || state.IsFailingBack,
            _replica.Guard.IsKept ? [] : [.. state.Links.Select(link => _contacts.Peers.StatusOf(link, head))],
            state.Reports));

    /// <summary>Called once when the node has started, and after each publication. Never blocks.</summary>
    public void Published()
    {
        long version = _replica.State.Version;
        if (version == 0 || _replica.Guard.IsKept)
        {
            return;
        }

        _replica.Published.Raise();
        long before = Interlocked.Exchange(ref _version, version);
        if (before == 0)
        {
            Running = _replica.Environment.Spawn(() => _loops.RunAsync(_stop));
        }
        else if (before != version)
        {
            _replica.StateChanged.Raise();
        }

        if ((before != version || _mayAnnounce == 1) && !Server.IsShipping
            && (Interlocked.Exchange(ref _mayAnnounce, 0) == 1 || _replica.State.Role == GeoRole.Draining))
        {
            _ = _replica.Environment.Spawn(AnnounceAsync);
        }
    }

    /// <summary>Acts on what a heartbeat says about the other end of the managed link.</summary>
    public async Task HeardAsync(Link link, PeerState peer, Instant sentAt)
    {
        try
        {
            _contacts.Errors.Clear(link, LinkJob.Probe);
            bool leads = _replica.IsLeader;
            if (leads || peer.Epoch <= _replica.State.Epoch)
            {
                await _contacts.RepliedAsync(link, peer, sentAt, _stop).ConfigureAwait(false);
            }

            if (leads && _replica.State.Role == GeoRole.Primary && peer.Needs is not null)
            {
                Volatile.Write(ref _mayAnnounce, 1);
                await Server.Shipper.AdvanceHoldAsync(link, peer, _stop).ConfigureAwait(false);
            }
            else if (leads)
            {
                _contacts.CopyIfBehind(link);
            }
        }
        catch (Exception error)
            when (error is ReplicationException or ObjectDisposedException or OperationCanceledException)
        {
            // The next heartbeat says it again.
        }
    }

    public NotPrimaryException Refusal() => _replica.Guard.Refusal(_replica.Group.Name);

    /// <summary>Refuses a linearizable read of a state, after its read barrier.</summary>
    public void RequirePrimary(GroupHead head)
    {
        if ((head.Geo.Version > 0 || _replica.Environment.Cluster.Role is not null)
            && !_replica.Guard.IsActive(head.Geo, _replica.Group.Now))
        {
            throw Refusal();
        }
    }

    /// <summary>Tells whether this is still the primary, by its arbiter or else by asking every standby of a
    /// single link.</summary>
    /// <exception cref="LinkException">A standby cannot be reached.</exception>
    public async Task<bool> ConfirmPrimaryAsync(CancellationToken cancellationToken)
    {
        GeoState state = _replica.State;
        if (_replica.IsPlaced && state.Links.Any(link => _contacts.Errors.Of(link, LinkJob.Probe) is not null))
        {
            // Otherwise a backup would wait for the lost cluster once for each partition.
            return false;
        }

        await Task.WhenAll(state.Links.Where(link => link.IsWhole && !link.IsManaged && state.ArbitratedLink is null)
            .Select(link => _contacts.ProbeAsync(link, cancellationToken).AsTask())).ConfigureAwait(false);
        return _replica.Guard.IsActive(_replica.State, _replica.Group.Now);
    }

    /// <summary>On a standby, waits for every write that the primary has acknowledged so far.</summary>
    /// <param name="timestamp">A log time that the primary should reach first, or 0.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <exception cref="QuorumUnavailableException">That is not possible now.</exception>
    public async ValueTask CatchUpWithPrimaryAsync(HybridTimestamp timestamp, CancellationToken cancellationToken)
    {
        string? problem = $"its role is {_replica.State.Role}.";
        try
        {
            // A disconnected edge fails at once; the background probes notice when the primary is back.
            if (_replica.State is { Role: GeoRole.Standby, Source: { } link }
                && (problem = _contacts.Errors.Of(link, LinkJob.Probe)) is null
                && await _contacts.ProbeAsync(link, cancellationToken, timestamp.Value).ConfigureAwait(false)
                    is { IsCurrent: true } source
                && await _replica.WaitAsync(
                    () => _replica.Includes(source.Position),
                    link.IsPaused ? TimeSpan.Zero : _replica.Environment.ReadTimeout, cancellationToken)
                    .ConfigureAwait(false))
            {
                if (source.Role == GeoRole.Draining)
                {
                    // This cluster may have taken over already, unknown to the source and to this node.
                    await _replica.CatchUpAsync(cancellationToken).ConfigureAwait(false);
                }

                return;
            }
        }
        catch (LinkException error)
        {
            problem = error.Message;
        }

        throw new QuorumUnavailableException(
            $"This copy of '{_replica.Group.Name}' cannot catch up with the primary now: "
            + (problem ?? "the link is paused or behind."), RejectReason.NoQuorum, NodeId.None);
    }

    /// <summary>Finds the link that a GeoAcked write names; null if it is the standby's, and may yet be created.
    /// </summary>
    /// <exception cref="KeyValueStoreException">There is none, so the name may be a mistake.</exception>
    public async ValueTask<Link?> FindAsync(string name, bool hasFallback, CancellationToken cancellationToken)
    {
        Link? link = Find(_replica.State, name)
            ?? Find(await _replica.CatchUpAsync(cancellationToken).ConfigureAwait(false), name);
        if (link is not null || (hasFallback && name == Link.ManagedName))
        {
            return link;
        }

        if (name != Link.ManagedName || _replica.Environment.Cluster.Role is not { } cluster
            || cluster.Excluded.Contains(PartitionName.StoreOf(_replica.Group.Name)))
        {
            throw new KeyValueStoreException(
                StoreError.LinkNotFound,
                $"'{_replica.Group.Name}' has no link '{name}' to acknowledge the write. Create the link or the "
                + "standby, or choose another durability.");
        }

        if (cluster is { Role: GeoRole.Primary, Peer: not null })
        {
            // A new store gets its link in a moment.
            await _replica.WaitAsync(
                () => _replica.State.ManagedLink is not null, _replica.Environment.WriteTimeout, cancellationToken)
                .ConfigureAwait(false);
        }

        return _replica.State.ManagedLink
            ?? (_replica.Guard.IsActive(_replica.State, _replica.Group.Now) ? null : throw Refusal());
    }

    /// <summary>Tells why a write could not reach its durability, and so must not be proposed; or null.</summary>
    public ValueTask<string?> FindObstacleAsync(Link? link, bool hasFallback) =>
        hasFallback ? default
        : link is null ? new(WriteAdmission.Explain($"No standby copies '{_replica.Group.Name}' yet", Link.ManagedName))
        : WaitsOf(link).Admission.FindObstacleAsync(link);

    /// <summary>Waits for the other cluster's copy of a committed write. Never throws.</summary>
    /// <returns>True if it has one, false if the write falls back, and null if its outcome is unknown.</returns>
    public async ValueTask<bool?> ConfirmAsync(
        Link? link, bool hasFallback, StorePosition position, CancellationToken cancellationToken)
    {
        bool isConfirmed = link is not null && (hasFallback
            ? await WaitsOf(link).Brief.WaitAsync(link, position, cancellationToken).ConfigureAwait(false)
            : await WaitsOf(link).Full.WaitAsync(link, position, cancellationToken).ConfigureAwait(false));

        // A cluster that has been replaced meanwhile knows that the write may be lost.
        bool mayFallBack = hasFallback && _replica.State.Role is GeoRole.Primary or GeoRole.Draining;
        return isConfirmed || mayFallBack ? isConfirmed : null;
    }

    private static Link? Find(GeoState state, string name) =>
        (name == Link.ManagedName ? state.ManagedLink : null) ?? state.Find(name);

    // Tells a standby whose stream has ended that there is something to copy. Otherwise it waits for its heartbeat.
    private async Task AnnounceAsync()
    {
        try
        {
            if (_replica.IsLeader && _replica.State.ManagedLink is { } link && LinkRules.Ships(_replica.State, link))
            {
                await _contacts.CallInTurnAsync(link, new(LinkCall.Probe, link.Name), _stop).ConfigureAwait(false);
            }
        }
        catch (Exception error)
            when (error is ReplicationException or ObjectDisposedException or OperationCanceledException)
        {
            // The heartbeat reports an outage.
        }
    }

    private Waits WaitsOf(Link link) => _waits.GetOrAdd(link.Id, static (_, group) =>
    {
        Confirmations full = new(group._replica, group._contacts, group._stop);
        return new(new(group._replica, group._contacts, group._stop), full, new(group._replica, group._contacts, full));
    }, this);

    private sealed record Waits(WriteAdmission Admission, Confirmations Full, FallbackWait Brief);
}
