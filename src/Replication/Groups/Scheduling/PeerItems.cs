using Replication.Groups.Resources;
using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Groups.Scheduling;

/// <summary>A message that arrived for a group, and the backlog in which it is counted, if any.</summary>
internal sealed class PeerArrival(ReplicaGroup group, NodeId from, PeerMessage message, PeerBacklog? backlog = null)
    : ExecutorItem
{
    private readonly PeerMessage _message = Retained(message);

    public override ReplicaGroup? Addressee => group;

    public int SizeBytes => _message.SizeBytes;

    public override void Deliver(GroupExecutor executor)
    {
        executor.Turn.Batch.ReceivedBytes += backlog is null ? 0 : PeerBacklog.SizeOf(_message);
        group.Received(from, _message);
        _message.Release();
    }

    public override void Refuse(Exception error) => backlog?.Add(-PeerBacklog.SizeOf(_message));

    private static PeerMessage Retained(PeerMessage message)
    {
        message.Retain();
        return message;
    }
}

/// <summary>The way to a peer broke.</summary>
internal sealed class PeerLoss(NodeId peer, bool hasClosed) : ExecutorItem
{
    public override void Deliver(GroupExecutor executor) => executor.Disconnected(peer, hasClosed);
}
