using System.Diagnostics.Metrics;
using Replication.Diagnostics;
using Replication.Groups.Resources;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.Runtime.Scrubbing;
using Replication.Storage.Wal;

namespace Replication.Runtime;

/// <summary>Registers the gauges of a host. They read published state, and never wait for an executor.</summary>
internal sealed class HostGauges(ReplicationMetrics metrics, Func<IEnumerable<HostedGroup>> groups)
{
    private static readonly KeyValuePair<string, object?> MemoryQuota = new(MetricNames.QuotaName, "memory");
    private static readonly KeyValuePair<string, object?> LogQuota = new(MetricNames.QuotaName, "log");

    public void Register(
        ReplicaHostOptions options, WriteAheadLog log, NodeMemory memory, Func<long?> diskBytes, Func<HostScrub?> scrub)
    {
        RegisterConsensus();
        RegisterRequests(memory.Requests);
        new EngineGauges(metrics, groups).Register();
        new LogGauges(groups).Register(metrics);
        new IndexGauges(groups).Register(metrics);
        PerGroup(MetricNames.LogSize, "By", "Payload bytes of the retained log.", g => g.Client.Status.LogBytes);
        PerGroup(MetricNames.Watchers, "{watch}", "Open watches.", group => group.Store?.WatchCount);
        PerGroup(MetricNames.Damaged, null, "1 while this replica, or another file of the node, is damaged.",
            group => group.Client.Status.Damage is null ? 0 : 1,
            () => scrub() is { Count: > 0 } found ? found.DamagedFile is null ? 0 : 1 : null);
        PerGroup(MetricNames.DamageFound, "{event}", "How often damage was found since the start.",
            group => group.Client.Repair?.Count, () => scrub() is { Count: > 0 } found ? found.Count : null);
        PerGroup(MetricNames.WatcherLimit, "{watch}", "The most watches that a store accepts.",
            group => group.Store?.Watches.Slots.Limit);
        PerNode(MetricNames.LogSpan, "Disk that the write-ahead log of all groups takes.", () => log.RetainedBytes);
        PerNode(MetricNames.DiskAvailable, "Free disk space, less what the next checkpoints need.",
            diskBytes);
        PerNode(MetricNames.DiskReserve, "The available disk space below which writes are rejected.",
            () => options.DiskReserveBytes);
        PerQuota(MetricNames.QuotaUsage, "Use of a quota.", () => memory.Keys.Bytes,
            group => group.Client.Status.LogQuotaBytes);
        PerQuota(MetricNames.QuotaLimit, "The use at which writes are rejected.",
            () => memory.Keys.MaxBytes, _ => options.LogBytesMax);
    }

    // During a change of members, both the old and the new voters need a majority.
    private static long SpareVoters(GroupStatus status)
    {
        Membership members = status.Raft.Membership;
        return members.Outgoing.Count > 0
            ? Math.Min(SpareOf(members.Members), SpareOf(members.Outgoing))
            : SpareOf(members.Members);

        int SpareOf(IEnumerable<RaftMember> set)
        {
            NodeId[] voters = [.. set.Where(member => member.Votes).Select(member => member.Id)];
            int active = voters.Count(
                id => id == status.Raft.Leader || status.Peers.Any(peer => peer.Peer == id && peer.IsActive));
            return active - ((voters.Length / 2) + 1);
        }
    }

    private void RegisterRequests(RequestMemory memory)
    {
        PerNode(MetricNames.RequestMemoryUsage, "Memory that requests, responses and streams have reserved.",
            () => memory.UsedBytes + memory.Calls.UsedBytes);
        PerNode(MetricNames.RequestMemoryLimit, "The budget for requests, responses and streams.",
            () => memory.LimitBytes + memory.Calls.LimitBytes);
        metrics.Observe<long>(MetricNames.RequestMemoryWaiting, "{call}", "Calls that wait for memory.",
            () => [new(memory.Waiting)]);
        metrics.Observe<long>(MetricNames.RequestMemoryRefused, "{call}",
            "Calls that were refused for lack of memory since the start.", () => [new(memory.Refusals)]);
    }

    private void RegisterConsensus()
    {
        // A node that was removed, or is not added yet, has no leader to miss.
        PerStatus(MetricNames.HasLeader, null, "1 if this node knows a leader.",
            status => status.Raft.Membership.Find(metrics.Node) is null || status.IsInTransit ? null
                : status.Raft.Leader.IsNone ? 0 : 1);
        PerStatus(MetricNames.IsLeader, null, "1 if this node leads.",
            status => status.Raft.Role == RaftRole.Leader ? 1 : 0);
        PerStatus(MetricNames.SpareVoters, "{node}", "Leader: how many more voters can fail.",
            status => status.Raft.Role == RaftRole.Leader ? SpareVoters(status) : null);
        PerStatus(MetricNames.ApplyLag, "{entry}", "How far the applied entry is behind the commit index.",
            status => status.IsInTransit ? null : status.Raft.CommitIndex - status.AppliedId.Index);
        PerPeer(MetricNames.FollowerLag, "{entry}", "Leader: committed entries that a member lacks.",
            (status, peer) => Math.Max(0, status.Raft.CommitIndex.Value - peer.MatchIndex.Value));
        PerPeer(MetricNames.FollowerActive, null, "Leader: 1 if a member responded within the election timeout.",
            (_, peer) => peer.IsActive ? 1 : 0);
    }

    private void PerNode(string name, string description, Func<long?> bytes) =>
        metrics.Observe<long>(name, "By", description, () => bytes() is >= 0 and long known ? [new(known)] : []);

    private void PerQuota(string name, string description, Func<long> memory, Func<HostedGroup, long> log) =>
        metrics.Observe(name, "By", description, () => groups()
            .Select(group => new Measurement<long>(log(group), LogQuota, Instruments.Group(group.Name)))
            .Prepend(new Measurement<long>(memory(), MemoryQuota)));

    private void PerStatus(string name, string? unit, string description, Func<GroupStatus, long?> read) =>
        PerGroup(name, unit, description, group => read(group.Client.Status));

    private void PerGroup(
        string name, string? unit, string description, Func<HostedGroup, long?> read, Func<long?>? ofNode = null) =>
        metrics.Observe(name, unit, description, () => (
            from hosted in groups().OrderBy(each => each.Name, StringComparer.Ordinal)
            let value = read(hosted)
            where value is not null
            select new Measurement<long>(value.Value, Instruments.Group(hosted.Name)))
            .Concat(ofNode?.Invoke() is { } own ? [new Measurement<long>(own, Instruments.Group("(node)"))] : []));

    // Leaves out the target of a move, which is expected to be behind.
    private void PerPeer(string name, string? unit, string description, Func<GroupStatus, PeerStatus, long> read) =>
        metrics.Observe(name, unit, description, () =>
            from hosted in groups()
            let status = hosted.Client.Status
            from peer in status.Peers
            where !status.IsPlaced || status.Raft.Membership.IsVoter(peer.Peer)
            select new Measurement<long>(
                read(status, peer), Instruments.Group(hosted.Name), new(MetricNames.PeerId, peer.Peer.Value)));
}
