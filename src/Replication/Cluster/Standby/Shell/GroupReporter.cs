using System.Runtime.CompilerServices;
using Replication.Geo;
using Replication.Geo.Shell;
using Replication.Geo.State;

namespace Replication.Cluster.Standby.Shell;

/// <summary>Describes the groups that this node leads. Thread-safe.</summary>
internal sealed class GroupReporter(StandbyContext context)
{
    // A group without a quorum must not hold up the others.
    private static readonly TimeSpan ConfirmTime = TimeSpan.FromMilliseconds(700);

    private readonly ConditionalWeakTable<LinkedGroup, Described> _last = [];

    /// <param name="confirms">Whether a primary's positions must include every write acknowledged so far.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public async Task<List<GroupFacts>> DescribeAsync(bool confirms, CancellationToken cancellationToken)
    {
        LinkedGroup[] led = [.. context.Node.Groups.Where(group => group.Replica.IsLeader)];
        Task<bool>[] confirmed = Array.ConvertAll(
            led,
            group => confirms && group.Replica.State is { Role: GeoRole.Primary, ClusterEpoch: > 0 }
                ? ConfirmAsync(group.Replica, cancellationToken)
                : Task.FromResult(false));
        await context.WaitAsync(Task.WhenAll(confirmed), ConfirmTime + (context.ScanTime / 2), cancellationToken)
            .ConfigureAwait(false);
        await context.Node.Catalog.LeaveStepAsync();
        List<GroupFacts> facts = new(led.Length);
        for (int at = 0; at < led.Length; at++)
        {
            try
            {
                if (Describe(led[at], confirmed[at] is { IsCompletedSuccessfully: true, Result: true }) is { } group)
                {
                    facts.Add(group);
                }
            }
            catch (Exception error) when (error is ReplicationException or ObjectDisposedException)
            {
                // The replica is moving, damaged or deleted, and is reported like one without a leader.
            }
        }

        return facts;
    }

    /// <summary>Gets the recovery points of this node's replicas of some groups, whether or not it leads them.
    /// </summary>
    public GroupLag[] LagsOf(HashSet<string> names) =>
    [
        .. context.Node.Groups.Where(group => names.Contains(group.Replica.Group.Name))
            .Select(group => new GroupLag(group.Replica.Group.Name, group.Staleness)),
    ];

    private static async Task<bool> ConfirmAsync(LinkedReplica replica, CancellationToken cancellationToken)
    {
        try
        {
            await replica.Group.ReadIndexAsync(mayUseLease: false, cancellationToken).ConfigureAwait(false);
            return true;
        }
        catch (Exception error) when (error is ReplicationException or ObjectDisposedException)
        {
            return false;
        }
    }

    private GroupFacts? Describe(LinkedGroup group, bool isConfirmed)
    {
        LinkedReplica replica = group.Replica;
        if (replica.Head is not { } head)
        {
            return null;
        }

        Link? link = head.Geo.ManagedLink;
        LinkStatus? status = link is null ? null : group.Contacts.Peers.StatusOf(link, head);
        Inputs inputs = new(
            head,
            replica.LogTime,
            link is null ? GroupRules.ObstacleOf(context.Record, head) : status!.Error,
            link is null ? null : group.Contacts.Errors.Of(link, LinkJob.Copy),
            status?.Lag);
        if (!_last.TryGetValue(group, out Described? last) || !last.Inputs.IsSame(inputs))
        {
            _last.AddOrUpdate(group, last = new(inputs, Read(group, inputs)));
        }

        PeerState state = last.Facts.State with
        {
            Rpo = status?.Rpo,
            IsCurrent = isConfirmed && last.Facts.State.Role == GeoRole.Primary
                && replica.Guard.IsActive(head.Geo, replica.Group.Now),
        };
        return last.Facts with { State = state };
    }

    private GroupFacts Read(LinkedGroup group, Inputs inputs) => group.Replica.Read((state, head) =>
    {
        (GeoState geo, ILinkedData data) = (head.Geo, group.Replica.Data);
        Link? link = geo.ManagedLink;
        ClusterAddress nowhere = new([]);
        PeerState own = group.Contacts.OwnState(link ?? new("", 0, nowhere, nowhere, []), state, head);
        return new GroupFacts(
            context.NextRandom(), group.Replica.Group.Name, own with { Limits = null, Primary = null })
        {
            Link = link?.Name,
            LinkId = link?.Id ?? 0,
            LeaseTerms = geo.LeaseTerms,
            HasData = head.HasData,
            IsWritten = head.IsWritten,
            IsEmpty = geo is { Source: null, Mesh: null } && data.IsEmpty(state),
            HasLeases = geo.Role == GeoRole.Draining && data is ILinkedLeases leases
                && leases.ReadLeases(state, from: 0, maxBytes: 1).Balances is [_, ..],
            IsActiveActive = geo.Mesh is not null,
            Source = geo.Source?.Peer.ClusterId,
            Peers = [.. geo.Links.Where(each => each is { IsWhole: true, IsManaged: false })
                .Select(l => l.Peer.ClusterId)],
            Problem = inputs.Problem,
            Lag = inputs.Lag,
            Reports = geo.Reports,
            FailbackReportId = geo.FailbackReportId,
            OutboxStore = head.HasData ? data.FindOutboxStore(state) : null,
        };
    });

    private sealed record Inputs(GroupHead Head, HybridTimestamp LogTime, string? Problem, string? CopyError, long? Lag)
    {
        public bool IsSame(Inputs other) => ReferenceEquals(Head, other.Head)
            && (LogTime, Problem, CopyError, Lag) == (other.LogTime, other.Problem, other.CopyError, other.Lag);
    }

    private sealed record Described(Inputs Inputs, GroupFacts Facts);
}
