using Replication.Geo.State;
using Replication.Raft.Primitives;

namespace Replication.Geo.Shell;

/// <summary>This node's dealings with a link's arbiter.</summary>
/// <remarks>Each node of the primary renews the lease itself, and counts it from when it asked. The arbiter counts from
/// later and never early, so every node has stopped before a takeover succeeds.</remarks>
internal sealed class ArbiterLease(LinkedReplica replica, LinkContacts contacts)
{
    /// <summary>Makes a claim, and returns the owner afterwards; null if there is none.</summary>
    public async ValueTask<ArbiterClaim?> ClaimAsync(
        Link link, ArbiterStep step, long epoch, CancellationToken cancellationToken)
    {
        (ClusterAddress cluster, string store, TimeSpan duration) = link.Arbiter!;
        Instant sentAt = replica.Group.Now;
        LinkMessage request = new(LinkCall.Arbitrate, link.Name)
        {
            LinkId = link.Id,
            Claim = new ArbiterClaim(step, replica.Environment.ClusterId, epoch, duration),
        };
        LinkMessage reply = await contacts.CallAsync(cluster, store, request, cancellationToken).ConfigureAwait(false);
        if (IsOwn(reply.Claim, epoch))
        {
            replica.Guard.Leased(link.Id, sentAt + (duration * (1 - replica.Environment.ClockDrift)));
        }

        return reply.Claim;
    }

    /// <summary>Gets the owner without a change: nobody owns epoch 0, so its renewal always fails.</summary>
    public async ValueTask<ArbiterClaim> ReadAsync(Link link, CancellationToken cancellationToken) =>
        await ClaimAsync(link, ArbiterStep.Renew, epoch: 0, cancellationToken).ConfigureAwait(false)
        ?? throw new LinkException(
            LinkError.NotFound,
            $"The arbiter has no record of link '{link.Name}', so it cannot fail over. Update or delete the link.");

    public bool IsOwn(ArbiterClaim? owner, long epoch) =>
        owner?.Cluster == replica.Environment.ClusterId && owner.Epoch == epoch;

    /// <summary>Renews the primary's lease, or fences it if another cluster has taken over.</summary>
    public async Task RenewAsync(GeoState state, Link link, CancellationToken cancellationToken)
    {
        ArbiterClaim owner =
            await ClaimAsync(link, ArbiterStep.Renew, state.Epoch, cancellationToken).ConfigureAwait(false)
            ?? throw new LinkException(
                LinkError.NotFound,
                $"The arbiter has no record of link '{link.Name}'. Delete the link to resume writes.");
        if (owner.Epoch > state.Epoch)
        {
            await replica.TrySetAsync(LinkRules.Fence(state, link, owner.Epoch), cancellationToken)
                .ConfigureAwait(false);
        }
    }
}
