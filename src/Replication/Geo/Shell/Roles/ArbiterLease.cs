using Replication.Geo.State;
using Replication.Raft.Primitives;

namespace Replication.Geo.Shell;

/// <summary>This node's dealings with a link's arbiter.</summary>
/// <remarks>Each node of the primary renews the lease itself, and counts it from when it asked. The arbiter counts from
/// later and never early, so every node has stopped before a takeover succeeds.</remarks>
internal sealed class ArbiterLease(LinkedReplica replica, LinkContacts contacts)
{
    // An election must not cost a short lease.
    private static readonly TimeSpan MinQuorumGrace = TimeSpan.FromSeconds(3);

    private volatile Confirmation? _quorum;
    private volatile Confirmation? _renewal;

    /// <summary>Gets when this node last asked for a renewal that it got. A successor has acknowledged no write before,
    /// which bounds the lag right after a switchover.</summary>
    public Instant? RenewedAt => _renewal?.At;

    /// <summary>Makes a claim, and returns the owner afterwards; null if there is none.</summary>
    public async ValueTask<ArbiterClaim?> ClaimAsync(
        Link link, ArbiterStep step, long epoch, CancellationToken cancellationToken, long attempt = 0)
    {
        (ClusterAddress cluster, string store, TimeSpan duration) = link.Arbiter!;
        Instant sentAt = replica.Group.Now;
        LinkMessage request = new(LinkCall.Arbitrate, link.Name)
        {
            LinkId = link.Id,
            Claim = new ArbiterClaim(step, replica.Environment.ClusterId, epoch, duration) { Attempt = attempt },
        };
        LinkMessage reply = await contacts.CallAsync(cluster, store, request, cancellationToken).ConfigureAwait(false);
        if (IsOwn(reply.Claim, epoch))
        {
            replica.Guard.Leased(link.Id, sentAt + (duration * (1 - replica.Environment.ClockDrift)));
        }

        return reply.Claim;
    }

    /// <summary>Gets the owner without a change: nobody owns epoch 0, so its renewal always fails.</summary>
    /// <remarks>An arbiter below format 6 does not repeat the attempt, and is refused. Renewals do not check that, so
    /// that the primary stays writable.</remarks>
    public async ValueTask<ArbiterClaim> ReadAsync(Link link, CancellationToken cancellationToken)
    {
        ArbiterClaim owner =
            await ClaimAsync(link, ArbiterStep.Renew, epoch: 0, cancellationToken, attempt: 1).ConfigureAwait(false)
            ?? throw new LinkException(
                LinkError.NotFound,
                $"The arbiter has no record of link '{link.Name}', so it cannot fail over. Update or delete the link.");
        LinkChecks.RequireSupported(owner.Attempt == 1, link.Arbiter!.Cluster);
        return owner;
    }

    public bool IsOwn(ArbiterClaim? owner, long epoch) =>
        owner?.Cluster == replica.Environment.ClusterId && owner.Epoch == epoch;

    public async Task ConfirmQuorumAsync(CancellationToken cancellationToken)
    {
        Instant askedAt = replica.Group.Now;
        await replica.CatchUpAsync(cancellationToken).ConfigureAwait(false);
        _quorum = new(askedAt);
    }

    /// <summary>Renews the primary's lease, or fences it if another cluster has taken over. A node without a quorum
    /// serves nothing, so it soon stops renewing.</summary>
    /// <exception cref="LinkException">This cluster has no lease, and has not been replaced.</exception>
    public async Task RenewAsync(GeoState state, Link link, CancellationToken cancellationToken)
    {
        TimeSpan lease = link.Arbiter!.LeaseDuration;
        if (replica.Group.Now - _quorum?.At is not { } age || (age > lease && age > MinQuorumGrace))
        {
            await ConfirmQuorumAsync(cancellationToken).ConfigureAwait(false);
        }

        // A cluster that was promoted without the arbiter still has to take the former primary's place there.
        ArbiterStep step = state.IsLeaseWaived ? ArbiterStep.Inherit : ArbiterStep.Renew;
        Instant askedAt = replica.Group.Now;
        ArbiterClaim? owner = await ClaimAsync(link, step, state.Epoch, cancellationToken).ConfigureAwait(false);
        if (owner is null && state.IsLeaseWaived)
        {
            owner = await ClaimAsync(link, ArbiterStep.Create, state.Epoch, cancellationToken).ConfigureAwait(false);
        }

        bool isOwn = IsOwn(owner, state.Epoch);
        _renewal = isOwn ? new(askedAt) : _renewal;
        GeoState? next = isOwn ? (state.IsLeaseWaived ? state with { IsLeaseWaived = false } : null)
            : owner?.Epoch > state.Epoch || (state.IsLeaseWaived && owner is not null)
                ? LinkRules.Fence(state, link, Math.Max(owner.Epoch, state.Epoch))
            : null;
        if (next is not null)
        {
            await replica.TrySetAsync(next, cancellationToken).ConfigureAwait(false);
        }
        else if (!isOwn)
        {
            throw owner is null
                ? new LinkException(
                    LinkError.NotFound,
                    $"The arbiter has no record of link '{link.Name}'. Delete the link to resume writes.")
                : new LinkException(
                    LinkError.WrongState,
                    "The arbiter refuses to renew the lease: a forced failover has begun, or the arbiter has lost "
                    + "data. Run 'link failover --force' on the cluster that is to be the primary.");
        }
    }

    private sealed record Confirmation(Instant At);
}
