using Replication.Groups.Formats;
using Replication.Groups.Shell;
using Replication.Kv;

namespace Replication.Hosting;

/// <summary>Finds out whether the members of any kind of group have left release 0.2 for good.</summary>
/// <remarks>A state machine or a custom engine has no format gate. But a node that belongs to an upgraded store or
/// log cannot be rolled back either.</remarks>
internal sealed class UpgradeEvidence(HostedGroup group)
{
    private readonly FormatWait _own = new(group.Client, GateOf(group));

    public async ValueTask RequireAsync(string feature, CancellationToken cancellationToken)
    {
        if (group.IsUserCode)
        {
            group.Client.ThrowIfUnreadable();
            await group.Client.ReadIndexForManyAsync(mayUseLease: false, cancellationToken).ConfigureAwait(false);
            RequireOfMembers(feature);
        }
        else if (!await _own.ReachAsync(GroupFormat.Upgraded, cancellationToken).ConfigureAwait(false))
        {
            throw new KeyValueStoreException(StoreError.UpgradePending, _own.Explain(feature));
        }
    }

    private static FormatGate? GateOf(HostedGroup group) => group.Duties?.Gate ?? (FormatGate?)group.LogDuties;

    private void RequireOfMembers(string feature)
    {
        // Only a running group has links.
        IEnumerable<HostedGroup> upgraded =
            group.Siblings.Where(other => other.Links is not null && GateOf(other)?.Format >= GroupFormat.Upgraded);
        foreach (var member in group.Client.Status.Raft.Membership.Members)
        {
            if (!upgraded.Any(other => other.Client.Status.Raft.Membership.Find(member.Id) is not null))
            {
                throw new KeyValueStoreException(
                    StoreError.UpgradePending,
                    $"'{group.Name}' cannot tell that node {member.Id} has finished its upgrade to release 0.3, which "
                    + $"{feature} needs. Every member must also belong to an upgraded store or log with the built-in "
                    + "engine.");
            }
        }
    }
}
