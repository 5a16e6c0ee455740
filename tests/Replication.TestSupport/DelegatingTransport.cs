using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.TestSupport;

/// <summary>The base of a test's <see cref="TestCluster.WrapTransport"/>. Every peer counts as connected.</summary>
public abstract class DelegatingTransport(ITransport inner) : ITransport
{
    public virtual void Send(NodeId receiver, PeerMessage message) => inner.Send(receiver, message);

    public virtual int ProtocolVersionOf(NodeId peer) => inner.ProtocolVersionOf(peer);

    public virtual bool IsConnectedTo(NodeId peer) => true;

    public ValueTask StartAsync(ITransportHandler handler, CancellationToken cancellationToken) =>
        inner.StartAsync(handler, cancellationToken);

    public void SetMembers(IReadOnlyList<ClusterMember> members) => inner.SetMembers(members);

    public ValueTask DisposeAsync() => inner.DisposeAsync();
}
