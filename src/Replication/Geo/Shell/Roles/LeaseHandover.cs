using Replication.Geo.State;
using Replication.Indexing;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Geo.Shell;

/// <summary>The leases of a linked store.</summary>
internal interface ILinkedLeases
{
    LeasePage ReadLeases(EngineSnapshot state, long from, int maxBytes);

    /// <summary>Commits a page on a standby. It has no effect if the link state has another version by then.</summary>
    ValueTask AdoptLeasesAsync(long version, LeasePage page, CancellationToken cancellationToken);
}

/// <summary>Carries the remaining time of leases through a switchover. The change feed has no keep-alives, but a
/// draining source accepts none, so what it reports is final.</summary>
internal static class LeaseHandover
{
    /// <summary>Copies all leases from the source. If it returns false, the promotion must restart them.</summary>
    public static async Task<bool> TryCopyAsync(
        LinkedReplica replica, LinkContacts contacts, GeoState state, Link link, CancellationToken cancellationToken)
    {
        if (replica.Data is not ILinkedLeases leases)
        {
            return false;
        }

        try
        {
            for (long from = 0; from < long.MaxValue;)
            {
                LinkMessage request = new(LinkCall.ReadLeases, link.Name) { Leases = new(from) };
                LinkMessage reply = await contacts.CallAsync(link, request, cancellationToken).ConfigureAwait(false);
                if (reply.Leases is not { Balances: not null } page || page.From != from)
                {
                    return false;
                }

                await leases.AdoptLeasesAsync(state.Version, page, cancellationToken).ConfigureAwait(false);
                from = page.Before;
            }

            return true;
        }
        catch (ReplicationException)
        {
            // Writes have stopped, so a source that fails now must not block the promotion.
            cancellationToken.ThrowIfCancellationRequested();
            return false;
        }
    }

    /// <summary>Replies with a page if this cluster is draining for the sender.</summary>
    public static LinkMessage Serve(LinkedReplica replica, Link link, LinkMessage request) =>
        replica.Read((state, head) => replica.Data is ILinkedLeases leases && request.Leases is { From: >= 0 } asked
            && head.Geo.Role == GeoRole.Draining && head.Geo.SourceName == link.Name
            && head.Geo.Epoch == request.Sender?.Epoch
                ? LinkMessage.Reply with { Leases = leases.ReadLeases(state, asked.From, replica.BatchBytes) }
                : LinkMessage.Reply);

    /// <summary>Refuses to stream an index to a standby that cannot store it.</summary>
    public static LinkMessage RequireReadable(LinkMessage message, LinkMessage request) =>
        request.Sender?.AllowsIndexRules != true
        && ShippedIndexes.HasVersion2((message.Position ?? message.Seed?.At)?.Indexes)
            ? throw new LinkException(
                LinkError.Incompatible, "The source has indexes that need release 0.6. Finish the standby's upgrade.")
            : message;
}
