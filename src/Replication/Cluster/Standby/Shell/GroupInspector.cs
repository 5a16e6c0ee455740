using Replication.Geo;
using Replication.Geo.State;
using Replication.Primitives;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Standby.Shell;

/// <summary>Asks the nodes about a few groups, for what a survey leaves out. Thread-safe.</summary>
internal sealed class GroupInspector(StandbyContext context)
{
    /// <summary>Gets the histories that the deletion of a store's groups records; none unless this is a primary.
    /// </summary>
    /// <exception cref="QuorumUnavailableException">A switchover is under way, which would lose the deletion.
    /// </exception>
    public async Task<Dictionary<string, DeletedHistory>> PrepareDeletionAsync(
        string[] groups, CancellationToken cancellationToken)
    {
        // Deleting a copy on the standby must never count as a deletion once the roles have changed.
        if (context.Refresh() is not { Pair: not 0, IsSource: true } record || record.Excludes(groups[0])
            || KeptName.IsKept(groups[0]))
        {
            return [];
        }

        InspectedGroup[] found =
            context.Node.Kept.MayKeep(groups[0]) ? await RunAsync(groups, cancellationToken).ConfigureAwait(false) : [];
        return context.Refresh().Role == GeoRole.Primary
            ? found.ToDictionary(group => group.Name, group => group.History, StringComparer.Ordinal)
            : throw new QuorumUnavailableException(
                $"'{PartitionName.StoreOf(groups[0])}' was not deleted, because the primary is changing. Check "
                    + "'replication standby status', and repeat the call on the primary.",
                RejectReason.NoQuorum,
                NodeId.None);
    }

    /// <summary>Gets the reports of the copies that were set aside in this epoch; null if one does not reply yet.
    /// </summary>
    public async Task<GroupDivergence[]?> FindKeptReportsAsync(CancellationToken cancellationToken)
    {
        string[] groups =
        [
            .. context.Node.Kept.Copies
                .Where(kept => kept.Copy.KeptUntil is null && kept.ClusterEpoch == context.Record.Epoch)
                .SelectMany(kept => kept.Groups),
        ];
        InspectedGroup[] found = await RunAsync(groups, cancellationToken).ConfigureAwait(false);
        return found.Count(group => group.IsLeader) < groups.Length ? null :
        [
            .. found.Where(group => group.Report is { Changes: > 0 })
                .Select(group => new GroupDivergence(group.Name, group.Report!)),
        ];
    }

    public InspectedGroup[] Serve(string[] groups) =>
    [
        .. from name in groups
           let replica = context.Node.Kept.Find(name)?.Replica
           let head = replica?.Head
           where head is { Epochs.Length: > 0 }
           let leads = replica!.IsLeader
           let position = new LinkPosition(head!.Epochs, head.Revision, Closed: 0) { Segments = head.Segments }
           select new InspectedGroup(
               name, leads, head.Revision, DeletedHistory.Of(position, leads, groups.Length),
               Array.Find(head.Geo.Reports, report => report.Id == head.Geo.FailbackReportId)),
    ];

    // A store without a quorum must remain deletable, so the most advanced replica stands in for a leader.
    private async Task<InspectedGroup[]> RunAsync(string[] groups, CancellationToken cancellationToken)
    {
        InspectedGroup[] own = Serve(groups);
        if (own.Count(group => group.IsLeader) == groups.Length)
        {
            return own;
        }

        byte[] request = new StandbyMessage(StandbyCall.Inspect) { Names = groups }.Encode();
        InspectedGroup[][] others = await Task
            .WhenAll(context.Node.Peers.Select(node => AskAsync(node, request, cancellationToken)))
            .ConfigureAwait(false);
        return
        [
            .. others.SelectMany(each => each).Concat(own).GroupBy(group => group.Name, StringComparer.Ordinal)
                .Select(same => same.MaxBy(group => (group.IsLeader, group.Revision))!),
        ];
    }

    private async Task<InspectedGroup[]> AskAsync(NodeId node, byte[] request, CancellationToken token)
    {
        try
        {
            return StandbyMessage.DecodeReply(
                await context.Node.AskAsync(node, request, StandbyContext.Interval, token).ConfigureAwait(false))
                .Inspected ?? [];
        }
        catch (ReplicationException)
        {
            // Another replica may reply.
            return [];
        }
    }
}
