using Replication.Cluster.Levels.Gates.Shell;
using Replication.Kv;
using Replication.Raft.Primitives;
using Replication.Runtime;

namespace Replication.Cluster.Levels.Legacy.Shell;

/// <summary>Finds out whether the members of any kind of group have left release 0.2 for good.</summary>
/// <remarks>A state machine or a custom engine has no format gate. But a node that belongs to an upgraded store or
/// log cannot be rolled back either.</remarks>
internal sealed class UpgradeEvidence(HostedGroup group)
{
    // The wait must end well before a remote client's AttemptTimeout.
    private const int Waits = 20;

    private static readonly TimeSpan Delay = TimeSpan.FromMilliseconds(50);

    private readonly FormatWait _own = new(group.Client, group.Gate);

    public async ValueTask RequireAsync(string feature, CancellationToken cancellationToken)
    {
        if (group.IsUserCode)
        {
            group.Client.ThrowIfUnreadable();
            await group.Client.ReadIndexForManyAsync(mayUseLease: false, cancellationToken).ConfigureAwait(false);
            for (int i = 0; i < Waits && group.Upgraded!.ExpectsRecord && FindMissing() is not null; i++)
            {
                await group.Client.DelayAsync(Delay, cancellationToken).ConfigureAwait(false);
            }

            RequireOfMembers(feature);
        }
        else if (!await _own.ReachAsync(Feature.LeaseOwners, cancellationToken).ConfigureAwait(false))
        {
            throw new KeyValueStoreException(StoreError.UpgradePending, _own.Explain(Feature.LeaseOwners, feature));
        }
    }

    private NodeId? FindMissing() => group.Upgraded!.FindMissing(group);

    private void RequireOfMembers(string feature)
    {
        if (FindMissing() is { } node)
        {
            throw new KeyValueStoreException(
                StoreError.UpgradePending,
                $"'{group.Name}' cannot tell that node {node} has finished its upgrade to release 0.3, which {feature} "
                + "needs. Every member must also belong to an upgraded store or log with the built-in engine, and a "
                + "learner must be running.");
        }
    }
}
