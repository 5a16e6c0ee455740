using Replication.Backup.Creating;
using Replication.Backup.Format;
using Replication.Backup.Scheduling;
using Replication.Encryption;
using Replication.Geo.State;
using Replication.Raft.Primitives;

namespace Replication.Hosting;

/// <summary>Shows a host to its backup schedule. Thread-safe.</summary>
internal sealed class ScheduledNode(
    ReplicaHostDefinition definition, HostedGroups groups, IBackupSource source, string[] named) : IScheduledNode
{
    private readonly string[] _named = [.. named.Order(StringComparer.Ordinal)];

    public IBackupSource Source => source;

    public IKeyWrapper? Keys => definition.Options.Keys;

    // If no named group exists, some node must still try, and report that.
    public bool IsLeader => Find(_named.Concat(groups.Names)).FirstOrDefault()?.Client.Status.Raft.Role
        == RaftRole.Leader;

    public ClusterHistory History
    {
        get
        {
            Dictionary<string, GroupState> states = [];
            (bool follows, bool leads) = (false, false);
            foreach (HostedGroup group in Scheduled)
            {
                GroupHead? head = (GroupHead?)group.Duties?.Machine.PublishedHead ?? group.LogMachine?.PublishedHead;
                follows |= head is { IsPrimary: false };
                leads |= head is { IsPrimary: true, Geo.Links.Length: > 0 };
                states[group.Name] =
                    new(group.Name, group.Record.Kind!.Value, "", definition.Directory.Incarnation, 0, 0, 0)
                    {
                        Origin = head is { Epochs.Length: > 0 } ? CopyOrigin.Of(head) : null,
                        IsInCatalog = group.Record.IsFromCatalog,
                    };
            }

            return new(definition.Options.ClusterId, states, IsStandby: follows && !leads);
        }
    }

    private IEnumerable<HostedGroup> Scheduled => Find(_named.Length > 0 ? _named : groups.Names);

    public async Task CatchUpAsync(CancellationToken cancellationToken)
    {
        foreach (HostedGroup group in Scheduled)
        {
            await group.Client.ReadIndexForManyAsync(mayUseLease: false, cancellationToken).ConfigureAwait(false);
        }
    }

    private IEnumerable<HostedGroup> Find(IEnumerable<string> names) => names.Select(groups.Find).OfType<HostedGroup>();
}
