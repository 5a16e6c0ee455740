using Replication.Groups.Shell;

namespace Replication.Cluster.Levels.Gates.Shell;

/// <summary>Lets a call wait briefly for a group that is about to move to a newer format. Thread-safe.</summary>
internal sealed class FormatWait(GroupClient group, FormatGate? gate)
{
    // The wait must end well before a remote client's AttemptTimeout, or that client never gets the refusal.
    private const int Waits = 20;

    private static readonly TimeSpan Delay = TimeSpan.FromMilliseconds(50);

    private volatile bool _hasWaited;

    /// <summary>Gets the nodes that have not agreed, as text.</summary>
    public string Missing => gate?.NameMissing(group.Status.Raft.Leader) ?? "this node";

    /// <summary>Returns whether this node has applied the entry that gives the group a feature.</summary>
    public async ValueTask<bool> ReachAsync(Feature feature, CancellationToken cancellationToken)
    {
        int format = FormatLevels.RowOf(feature).GroupFormat;
        if (gate?.Format < format)
        {
            await CatchUpAsync(cancellationToken).ConfigureAwait(false);
            for (int i = 0; i < Waits && gate.Format < format && gate.IsWilling && !_hasWaited; i++)
            {
                await group.DelayAsync(Delay, cancellationToken).ConfigureAwait(false);
            }

            if (gate.Format < format)
            {
                // An upgrade can take days, so later calls fail at once.
                _hasWaited = true;
                await CatchUpAsync(cancellationToken).ConfigureAwait(false);
            }
        }

        return gate?.Format >= format;
    }

    /// <summary>Says why a use of a feature, such as "a deadline", is refused.</summary>
    public string Explain(Feature feature, string use) =>
        $"'{group.Name}' has not finished its upgrade to release {FormatLevels.RowOf(feature).Release}, which {use} "
        + $"needs. It is waiting for {Missing}. Every member must be running and upgraded, use the built-in engine, "
        + "and not hold the upgrade (HoldUpgrade, or EnableRevisions set to false).";

    private async ValueTask CatchUpAsync(CancellationToken cancellationToken)
    {
        group.ThrowIfUnreadable();
        await group.ReadIndexForManyAsync(mayUseLease: false, cancellationToken).ConfigureAwait(false);
    }
}
