using Replication.Geo.State;
using Replication.Kv.History;
using Replication.Storage.Identity;

namespace Replication.Geo.Shell;

/// <summary>Proposes the commands that <see cref="EpochRules"/> applies.</summary>
internal static class EpochChanges
{
    /// <summary>Records the epoch of a copy that can be a primary. After a failure, the next contact does.</summary>
    public static async ValueTask NoteEpochAsync(this LinkedReplica replica, Link link, PeerState peer)
    {
        int epoch = peer.Position.Point.Epoch;
        if (link.IsWhole && replica.Head is { } head && epoch > head.HighestEpoch)
        {
            await replica.ProposeAsync(new(LinkStep.SetState, head.Geo.Version) { KnownEpoch = epoch })
                .ConfigureAwait(false);
            await replica.Group.LeaveStepAsync();
        }
    }

    public static async Task<LinkMessage> RaiseEpochAsync(
        this LinkedReplica replica, long epoch, CancellationToken cancellationToken)
    {
        if (epoch is < 1 or > EpochFloors.Max)
        {
            throw new LinkException(
                LinkError.Invalid, $"The epoch is {epoch}; it must be from 1 to {EpochFloors.Max}.");
        }

        while (replica.Head is { } head && head.WriteEpoch < epoch)
        {
            // A change of the links that comes first voids the command.
            LinkCommand command = EpochRules.Raise(head, (int)epoch, replica.NextRandom());
            _ = replica.TookEffect(await replica.ProposeAsync(command).ConfigureAwait(false));
            await replica.CatchUpAsync(cancellationToken).ConfigureAwait(false);
        }

        return LinkMessage.Reply with { Epoch = replica.Head!.WriteEpoch };
    }

    public static void RequireUnusedEpoch(this LinkedReplica replica)
    {
        if (replica.Head?.HighestEpoch >= HistoryIds.LastPromotedEpoch)
        {
            throw new LinkException(
                LinkError.WrongState,
                $"'{replica.Group.Name}' has used its {HistoryIds.LastPromotedEpoch} epochs. Delete the link to make "
                + "this copy writable, and move its data to a store or log with a new name.");
        }
    }
}
