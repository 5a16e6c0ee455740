using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Replication.Diagnostics;
using Replication.Groups.Resources;
using Replication.Groups.Scheduling;
using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Runtime;

/// <summary>Passes what the transport receives to the groups' executors, the catalog and the controller.</summary>
internal sealed class PeerMessageRouter(
    HostParts parts, ConcurrentDictionary<GroupId, GroupPlace> places, ExecutorLoop[] executors, HostClock clock,
    ILogger logger) : IPacedHandler
{
    private const int UnknownMax = 1024;
    private static readonly TimeSpan WarnAfter = TimeSpan.FromSeconds(3);

    // When the first message arrived for each group that this node does not have; null once that is logged.
    private readonly ConcurrentDictionary<GroupId, long?> _unknown = [];
    private volatile bool _isDisconnected;

    /// <summary>Gets or sets what sees every message, as a sign of life.</summary>
    public Action<NodeId, PeerMessage>? Observer { get; set; }

    /// <summary>Gets or sets the receiver of the replicated catalog's messages.</summary>
    public Action<NodeId, CatalogMessage>? CatalogReceived { get; set; }

    /// <summary>Gets or sets the receiver of the placement agents' messages.</summary>
    public Action<NodeId, PlacementMessage>? PlacementReceived { get; set; }

    /// <summary>Gets or sets the receiver of the recovery agents' messages.</summary>
    public Action<NodeId, RecoveryMessage>? RecoveryReceived { get; set; }

    /// <summary>Gets or sets what recognizes placed groups, which nobody has to create by hand.</summary>
    public Func<GroupId, bool> IsPlaced { get; set; } = _ => false;

    /// <summary>Gets or sets what recognizes dormant groups, of which the start has warned.</summary>
    public Func<GroupId, bool> IsDormant { get; set; } = _ => false;

    /// <summary>Gets or sets what finds a group's name in the cluster's record.</summary>
    public Func<GroupId, string?> NameOf { get; set; } = _ => null;

    public LeaderPoll Leaders { get; } = new(parts.Transport, id => places.GetValueOrDefault(id)?.Group.Status.Raft);

    public bool IsFull => executors[0].Executor.Turn.Memory.Received.IsFull;

    public int MinPooledBytesOf(GroupId group) => places.GetValueOrDefault(group)?.Group.MinPooledBytes ?? int.MaxValue;

    /// <summary>Drops all further messages.</summary>
    public void Disconnect() => _isDisconnected = true;

    /// <summary>Notes that this node now has a group.</summary>
    public void GroupAdded(GroupId group) => _unknown.TryRemove(group, out _);

    /// <inheritdoc/>
    public void Received(NodeId from, PeerMessage message)
    {
        // The handshake refuses a lost node too, but a connection may be older than the recovery.
        if (_isDisconnected || parts.Directory.Refuses(from))
        {
            parts.Directory.Observer?.Contacted(new(from));
            parts.Metrics.Dropped();
            return;
        }

        Observer?.Invoke(from, message);
        if (message is HealthReport)
        {
            return;
        }

        if (places.TryGetValue(message.Group, out GroupPlace? place))
        {
            PeerBacklog backlog = place.Loop.Executor.Turn.Memory.Received;
            backlog.Add(PeerBacklog.SizeOf(message));
            place.Loop.Inbox.Add(new PeerArrival(place.Group, from, message, backlog));
            CallHold.Start(place.Loop.Inbox, StepBy.Caller);
            return;
        }

        if (message is ClockReport report)
        {
            clock.Received(from, report);
            return;
        }

        if (message is PlacementMessage placement)
        {
            if (!Leaders.TryReceive(from, placement))
            {
                PlacementReceived?.Invoke(from, placement);
            }

            return;
        }

        if (message is RecoveryMessage recovery)
        {
            RecoveryReceived?.Invoke(from, recovery);
            return;
        }

        if (message is CatalogMessage catalog)
        {
            CatalogReceived?.Invoke(from, catalog);
            return;
        }

        parts.Metrics.Dropped();
        if (!parts.Catalog.IsRemoved(message.Group) && !parts.Catalog.IsFreed(message.Group))
        {
            ReportUnknown(from, message.Group);
        }
        else if (message is ForwardedProposal proposal)
        {
            // It may be a copy of one that was executed before the group was removed.
            parts.Transport.Send(from, new ForwardedProposalReply(
                message.Group, proposal.RequestId, new ProposalCompletion { Outcome = WriteOutcome.Indeterminate }));
        }
    }

    /// <inheritdoc/>
    public void Received(NodeId from, ReadOnlySpan<PeerMessage> messages)
    {
        using HeldCalls held = new(isHolding: true);
        foreach (PeerMessage message in messages)
        {
            Received(from, message);
        }
    }

    /// <inheritdoc/>
    public void Disconnected(NodeId peer) => Lost(peer, hasClosed: false);

    /// <inheritdoc/>
    public void Closed(NodeId peer) => Lost(peer, hasClosed: true);

    private void Lost(NodeId peer, bool hasClosed)
    {
        foreach (ExecutorLoop executor in executors)
        {
            executor.Inbox.Post(new PeerLoss(peer, hasClosed));
        }
    }

    // A joining node hears of groups just before it creates them. Otherwise the messages go on, and are logged once.
    private void ReportUnknown(NodeId from, GroupId group)
    {
        if (!_unknown.TryGetValue(group, out long? first))
        {
            if (_unknown.Count < UnknownMax && !IsPlaced(group) && !IsDormant(group))
            {
                _unknown.TryAdd(group, parts.TimeProvider.GetTimestamp());
            }
        }
        else if (first is { } since && parts.TimeProvider.GetElapsedTime(since) >= WarnAfter
            && _unknown.TryUpdate(group, null, first) && !IsPlaced(group))
        {
            logger.UnknownGroup(from.Value, NameOf(group) is { } name ? $"'{name}'" : group.ToString());
        }
    }
}
