using Replication.Errors;
using Replication.Geo;
using Replication.Geo.Shell;

namespace Replication.Backup.Creating;

/// <summary>Finds out whether a linked group has the writes that other clusters have acknowledged.</summary>
internal static class SourceCheck
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    // Active-active clusters always trail each other a little.
    private static readonly TimeSpan MaxMergeLag = TimeSpan.FromMinutes(1);

    /// <summary>Lets a standby catch up, and lets a primary learn whether it was replaced.</summary>
    /// <returns>The role in which the group is current; null if that cannot be confirmed.</returns>
    public static async Task<GeoRole?> ConfirmAsync(LinkedGroup? links, CancellationToken token)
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
                case { Role: GeoRole.Standby }:
                    await links.CatchUpWithPrimaryAsync(default, end.Token).ConfigureAwait(false);
                    return GeoRole.Standby;
                case { Role: GeoRole.Primary }:
                    return await links.ConfirmPrimaryAsync(end.Token).ConfigureAwait(false) ? GeoRole.Primary : null;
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
}
