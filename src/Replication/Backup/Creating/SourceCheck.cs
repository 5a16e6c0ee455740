using Replication.Geo;
using Replication.Geo.Shell;
using Replication.Raft.Primitives;

namespace Replication.Backup.Creating;

/// <summary>Finds out whether a linked group has the writes that other clusters have acknowledged.</summary>
internal static class SourceCheck
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);

    // Active-active clusters always trail each other a little.
    private static readonly TimeSpan MaxMergeLag = TimeSpan.FromMinutes(1);

    /// <summary>Lets a standby catch up, and lets a primary learn whether it was replaced.</summary>
    /// <param name="links">The group's links; null if it can have none.</param>
    /// <param name="began">When the backup began.</param>
    /// <param name="followedAt">Gets when the cluster's standby was last known not to have taken over.</param>
    /// <param name="token">Ends the wait.</param>
    /// <returns>The role in which the group is current; null if that cannot be confirmed.</returns>
    public static async Task<GeoRole?> ConfirmAsync(
        LinkedGroup? links, Instant began, Func<Instant?> followedAt, CancellationToken token)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(token);
        end.CancelAfter(Timeout);
        try
        {
            switch (links?.Status)
            {
                case null:
                    return GeoRole.Primary;
                case { ActiveActive: not null, Links: var peers }:
                    return peers.All(peer => peer is { IsPaused: false, Error: null } && peer.Rpo <= MaxMergeLag)
                        ? GeoRole.Primary
                        : null;
                case { Role: GeoRole.Standby } when links.Replica.State.Source is { IsManaged: true }:
                    return await AwaitHeartbeatAsync(
                        links, began, () => links.Contacts.RecoveryPoint.ProvenAt >= began, end.Token)
                        .ConfigureAwait(false) ? GeoRole.Standby : null;
                case { Role: GeoRole.Standby }:
                    await links.CatchUpWithPrimaryAsync(default, end.Token).ConfigureAwait(false);
                    return GeoRole.Standby;
                case { Role: GeoRole.Primary }:
                    // With an arbiter, the lease is the confirmation.
                    bool isFollowed = links.Replica.State is not { ManagedLink: not null, LeaseTerms: 0 }
                        || await AwaitHeartbeatAsync(links, began, () => followedAt() >= began, end.Token)
                            .ConfigureAwait(false);
                    return isFollowed && await links.ConfirmPrimaryAsync(end.Token).ConfigureAwait(false)
                        ? GeoRole.Primary
                        : null;
                default:
                    return null;
            }
        }
        catch (Exception error) when (error is ReplicationException or OperationCanceledException)
        {
            // The other cluster may be lost, which makes a backup of this one all the more valuable.
            token.ThrowIfCancellationRequested();
            return null;
        }
    }

    // One heartbeat answers for all groups of a standby cluster, so they share the wait and the timeout. A
    // heartbeat that is known to fail is not waited for.
    private static async Task<bool> AwaitHeartbeatAsync(
        LinkedGroup links, Instant began, Func<bool> hasAnswered, CancellationToken token)
    {
        while (!hasAnswered() && links.Replica.Group.Now < began + Timeout
            && links.Replica.State.ManagedLink is { } link && links.Contacts.Errors.Of(link, LinkJob.Probe) is null)
        {
            await links.Replica.Group.DelayAsync(PollInterval, token).ConfigureAwait(false);
        }

        return hasAnswered();
    }
}
