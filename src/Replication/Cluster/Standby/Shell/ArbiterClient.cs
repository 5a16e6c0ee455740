using Replication.Geo;
using Replication.Geo.State;

namespace Replication.Cluster.Standby.Shell;

/// <summary>Calls the arbiter, which keeps the cluster's lease as it does that of a single link.</summary>
internal sealed class ArbiterClient(StandbyContext context)
{
    public const string Repair = "Run 'standby update --arbiter' on the standby, with the same or another arbiter.";

    /// <summary>Makes a claim, and returns the owner afterwards; null if there is none.</summary>
    public async Task<ArbiterClaim?> ClaimAsync(
        StandbyTerms terms, ArbiterStep step, long epoch, CancellationToken cancellationToken, long attempt = 0)
    {
        LinkMessage request = new(LinkCall.Arbitrate, Link.ManagedName)
        {
            LinkId = terms.Id,
            Claim = new(step, context.ClusterId, epoch, terms.Arbiter!.LeaseDuration) { Attempt = attempt },
        };
        return (await CallAsync(terms.Arbiter, request, cancellationToken).ConfigureAwait(false)).Claim;
    }

    /// <summary>Gets the owner without a change: nobody owns epoch 0, so its renewal always fails.</summary>
    public Task<ArbiterClaim?> ReadAsync(StandbyTerms terms, CancellationToken cancellationToken) =>
        ClaimAsync(terms, ArbiterStep.Renew, epoch: 0, cancellationToken);

    public bool IsOwn(ArbiterClaim? owner, long epoch) => owner?.Cluster == context.ClusterId && owner.Epoch == epoch;

    /// <summary>Checks that an arbiter is a third cluster of this release, and pins its id.</summary>
    public async Task<LinkArbiter> ResolveAsync(LinkArbiter arbiter, Guid peer, CancellationToken cancellationToken)
    {
        GroupProfile profile =
            (await CallAsync(arbiter, new(LinkCall.Describe, ""), cancellationToken).ConfigureAwait(false)).Profile!;
        if (profile.ClusterId == context.ClusterId || profile.ClusterId == peer)
        {
            throw new LinkException(
                LinkError.WrongCluster,
                $"The arbiter at {arbiter.Cluster} is the primary or the standby. Use a third cluster.");
        }

        // Only an arbiter that knows switchovers repeats their number, and only for a key that has an owner.
        arbiter = arbiter with { Cluster = arbiter.Cluster with { ClusterId = profile.ClusterId } };
        StandbyTerms trial = new(0, context.NextRandom(), arbiter);
        ArbiterClaim? owner =
            await ClaimAsync(trial, ArbiterStep.Create, epoch: 1, cancellationToken, attempt: 1).ConfigureAwait(false);
        await ClaimAsync(trial, ArbiterStep.Remove, epoch: 0, cancellationToken).ConfigureAwait(false);
        return owner is { Attempt: 1 } ? arbiter : throw new LinkException(
            LinkError.Incompatible,
            $"The arbiter at {arbiter.Cluster} has not finished its upgrade to release 0.5. Upgrade all its nodes, and "
            + "remove HoldUpgrade.");
    }

    private async Task<LinkMessage> CallAsync(LinkArbiter arbiter, LinkMessage request, CancellationToken token)
    {
        Guid id = arbiter.Cluster.ClusterId;
        byte[] bytes = (request with { From = context.ClusterId, To = id == Guid.Empty ? null : id }).Encode();
        try
        {
            return LinkMessage.DecodeReply(await context.Environment.Transport!
                .CallAsync(arbiter.Cluster, arbiter.Store, bytes, token).ConfigureAwait(false));
        }
        catch (ReplicationException error)
        {
            throw new LinkException(
                (error as LinkException)?.Error ?? LinkError.Unavailable,
                $"The arbiter at {arbiter.Cluster} does not serve its store '{arbiter.Store}': {error.Message}");
        }
    }
}
