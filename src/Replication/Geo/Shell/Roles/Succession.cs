using Replication.Geo.State;

namespace Replication.Geo.Shell;

/// <summary>Fences a replaced primary when it meets its successor, although one of them has lost the link.</summary>
internal static class Succession
{
    /// <summary>Acts on a probe. Returns the reply if the sender is a primary that this cluster has replaced, and
    /// their link is gone here; otherwise null.</summary>
    public static async ValueTask<LinkMessage?> MeetAsync(
        LinkedReplica replica, LinkContacts contacts, LinkMessage probe, CancellationToken cancellationToken)
    {
        if (probe.Predecessor is { Link.IsWhole: true } own && own.Link.Self.ClusterId == probe.From)
        {
            await replica.ChangeAsync(
                state => replica.Head is { } head && head.Geo == state
                    ? LinkRules.Yield(head, replica.Environment.ClusterId, own)
                    : null,
                cancellationToken).ConfigureAwait(false);
        }

        // The reply is that of an intact link, whose higher epoch fences the sender.
        return probe.Sender is { } sender && replica.State.Find(probe.Link)?.Id != probe.LinkId
            && replica.State.Predecessors?.FirstOrDefault(record => record.Replaces(
                probe.From, sender.Role, sender.Epoch, probe.LinkId, sender.Position.Point.HistoryId)) is { } replaced
                ? LinkMessage.Reply with { Sender = contacts.OwnState(replaced.Link, probe.WantsSegments) }
                : null;
    }
}
