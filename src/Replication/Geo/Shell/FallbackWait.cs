using Replication.Geo.State;
using Replication.Raft.Primitives;

namespace Replication.Geo.Shell;

/// <summary>Limits how long GeoAcked writes that have a fallback wait for one link. Thread-safe.</summary>
internal sealed class FallbackWait(LinkedReplica replica, LinkContacts contacts, Confirmations confirmations)
{
    // A primary hears from its standby every second.
    private static readonly TimeSpan ReplyLifetime = TimeSpan.FromSeconds(3);

    private volatile Miss? _miss;

    // By default, this is shorter than a client's AttemptTimeout.
    private TimeSpan Limit => replica.Environment.WriteTimeout / 10;

    /// <summary>Tells whether the other cluster has committed a position in time. Never throws.</summary>
    public async ValueTask<bool> WaitAsync(Link link, StorePosition position, CancellationToken cancellationToken)
    {
        if (IsKnownToBeLate(link))
        {
            return false;
        }

        Task<bool> confirmed = confirmations.WaitAsync(link, position, cancellationToken).AsTask();
        if (await replica.TryWaitAsync(confirmed, Limit).ConfigureAwait(false))
        {
            return await confirmed.ConfigureAwait(false);
        }

        _miss = new(position, replica.Group.Now);
        return false;
    }

    private bool IsKnownToBeLate(Link link)
    {
        (Instant now, TimeSpan timeout) = (replica.Group.Now, replica.Environment.WriteTimeout);
        PeerReply? last = contacts.Peers.LastReplyOf(link);

        // After a write has waited in vain, others wait only once the standby has it, or to try again.
        if (_miss is { } miss && now - miss.At < timeout && !miss.IsOverAt(last))
        {
            return true;
        }

        // Nothing probes an edge, so its last reply says nothing about the present.
        return link.IsWhole && (last is not { Peer: var peer, HeardAt: var heardAt }
            ? contacts.Errors.Of(link, LinkJob.Probe) is not null
            : peer.IsPaused || peer.RefusesToCopy || peer.Rpo > timeout || now - heardAt > ReplyLifetime + Limit);
    }

    private sealed record Miss(StorePosition Position, Instant At)
    {
        public bool IsOverAt(PeerReply? reply) =>
            reply is not null && reply.SentAt >= At && reply.Peer.Position.Revision >= Position.Revision;
    }
}
