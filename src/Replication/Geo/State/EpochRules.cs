using Replication.Cluster.Levels;
using Replication.Storage.Engine;

namespace Replication.Geo.State;

/// <summary>Keeps the epoch of a group's history above those of its other copies, while link commands are applied.
/// </summary>
internal static class EpochRules
{
    /// <summary>Records the epochs that a command shows to be in use. Call it before the command takes effect.
    /// </summary>
    public static void Learn(GroupHead head, LinkCommand command)
    {
        if (!head.Has(Feature.ChosenEpochs))
        {
            return;
        }

        head.LearnEpoch(command switch
        {
            { KnownEpoch: int epoch } => epoch,

            // The group is about to take its source's history, whose epoch may be lower.
            { Step: LinkStep.Attach or LinkStep.Switch } => head.Epoch,

            // The link's epoch also counts the promotions that this cluster heard of before its upgrade.
            { Step: LinkStep.Promote, State: { } state } => state.Epoch - 1,

            // An arbiter tells only the link's epoch. Each promotion raised the history's too.
            { State: { } state } when state.Epoch > head.Geo.Epoch => head.Epoch + state.Epoch - head.Geo.Epoch,

            // The standby may take the next epoch without ever saying so.
            { State.Role: GeoRole.Draining } => head.Epoch + 1,
            _ => 0,
        });
    }

    /// <summary>Creates the command after which a cluster accepts writes only in an epoch or above.</summary>
    public static LinkCommand Raise(GroupHead head, int epoch, long random) =>
        new(LinkStep.SetState, head.Geo.Version) { KnownEpoch = epoch - 1, RaisesEpoch = true, Number = random };

    /// <summary>Starts the history that such a command asks of a primary. Returns whether it did.</summary>
    public static bool TryRaise(GroupHead head, LinkCommand command)
    {
        bool isDue = command.RaisesEpoch && head.Has(Feature.ChosenEpochs) && head.IsPrimary
            && head.Epoch <= command.KnownEpoch;
        if (isDue)
        {
            head.BeginEpoch(command.Number, new HybridTimestamp(long.MaxValue));
        }

        return isDue;
    }
}
