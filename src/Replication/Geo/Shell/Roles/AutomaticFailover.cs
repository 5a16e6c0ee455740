using Replication.Geo.State;
using Replication.Raft.Primitives;

namespace Replication.Geo.Shell;

/// <summary>Decides when a standby's leader promotes its cluster. One loop runs the rounds.</summary>
/// <remarks>The arbiter alone prevents two primaries. These rules prevent a promotion that loses writes needlessly.
/// A round reads the lease before it claims it, because a claim that an outage delays would find the lease ended.
/// </remarks>
internal sealed class AutomaticFailover(
    LinkedReplica replica, LinkContacts contacts, ArbiterLease arbiter, RoleChanges roles)
{
    // The holder may have to time out on a dead connection before it can renew.
    private static readonly TimeSpan MinGrace = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan MinOutage = TimeSpan.FromMilliseconds(800);

    private Instant? _readAt;
    private Instant _graceEnd;
    private Instant? _expiredAt;

    /// <exception cref="LinkException">The primary has no lease, but this cluster may not replace it yet.</exception>
    public async Task RunRoundAsync(GeoState state, Link link, CancellationToken cancellationToken)
    {
        ArbiterClaim owner = await arbiter.ReadAsync(link, cancellationToken).ConfigureAwait(false);
        NoteReply(owner, link.Arbiter!.LeaseDuration);
        if (owner.Epoch > state.Epoch && owner.Cluster != replica.Environment.ClusterId)
        {
            // The other cluster may never announce that epoch, and a claim must exceed it.
            await replica.TrySetAsync(state with { Epoch = owner.Epoch }, cancellationToken).ConfigureAwait(false);
            return;
        }

        if (owner.Epoch < state.Epoch)
        {
            // The lease that has ended is not the current primary's.
            throw Waiting($"the arbiter knows only epoch {owner.Epoch}, and the link is in epoch {state.Epoch}.");
        }

        // A claim of this cluster that has succeeded cannot be undone.
        if (owner.Epoch > state.Epoch || IsDue(link, owner))
        {
            await roles.TryPromoteAsync(state, link, ArbiterStep.TakeOver, cancellationToken).ConfigureAwait(false);
        }
    }

    private static LinkException Waiting(string reason) =>
        new(LinkError.WrongState, $"The primary has not renewed its lease, but automatic failover waits: {reason}");

    private void NoteReply(ArbiterClaim owner, TimeSpan lease)
    {
        // A new leader cannot know whether the arbiter was down, so its first reply counts as the end of an outage.
        Instant now = replica.Group.Now;
        if (now - _readAt is not { } gap || (gap > lease / 2 && gap > MinOutage))
        {
            _graceEnd = now + (lease > MinGrace ? lease : MinGrace);
            _expiredAt = null;
        }

        _readAt = now;
        _expiredAt = owner.IsExpired == true ? _expiredAt ?? now : null;
    }

    private bool IsDue(Link link, ArbiterClaim owner)
    {
        Instant now = replica.Group.Now;
        PeerReply? primary = contacts.Peers.LastReplyOf(link) is { Peer.Ships: true } last
            && now - last.HeardAt < link.Arbiter!.LeaseDuration ? last : null;
        if (owner.IsExpired != true)
        {
            return false;
        }

        if (now < _graceEnd)
        {
            throw Waiting("this node has only just reached the arbiter, and the primary gets the first chance.");
        }

        if (primary is not null)
        {
            // Only a position from after the lease's end includes every acknowledged write.
            return replica.Includes(primary.Peer.Position)
                ? primary.SentAt >= _expiredAt
                : throw Waiting($"this cluster first copies through revision {primary.Peer.Position.Revision}.");
        }

        // The primary has acknowledged nothing since its lease ended, so that time adds no loss.
        Instant? provenAt = contacts.RecoveryPoint.ProvenAt;
        provenAt = provenAt is null || arbiter.RenewedAt > provenAt ? arbiter.RenewedAt : provenAt;
        TimeSpan? lag = (_expiredAt - provenAt) / (1 - replica.Environment.ClockDrift);
        return link.Arbiter!.ExcessOf(lag) is not { } excess
            ? true
            : throw Waiting($"{excess} Bring the primary back, or run 'link failover' to accept the loss.");
    }
}
