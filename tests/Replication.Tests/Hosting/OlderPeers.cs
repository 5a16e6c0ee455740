using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using Replication.Transport;

namespace Replication.Tests.Hosting;

/// <summary>Makes a node report a key quota as release 0.2 does, or see its peers as release 0.1.</summary>
/// <param name="inner">The node's transport.</param>
/// <param name="quota">Returns the quota to report; null to leave the reports unchanged.</param>
/// <param name="isFirstRelease">Tells whether a node speaks only the first protocol.</param>
internal sealed class OlderPeers(ITransport inner, Func<long?> quota, Func<NodeId, bool>? isFirstRelease = null)
    : ITransport
{
    public ValueTask StartAsync(ITransportHandler handler, CancellationToken cancellationToken) =>
        inner.StartAsync(handler, cancellationToken);

    public void Send(NodeId receiver, PeerMessage message) => inner.Send(
        receiver,
        message is ResourceReport report && quota() is { } bytes
            ? new ResourceReport(report.Group, bytes, report.IsDiskFull, report.WantsReply)
            : message);

    public void SetMembers(IReadOnlyList<ClusterMember> members) => inner.SetMembers(members);

    public int ProtocolVersionOf(NodeId peer) =>
        isFirstRelease?.Invoke(peer) == true ? 1 : inner.ProtocolVersionOf(peer);

    public ValueTask DisposeAsync() => inner.DisposeAsync();
}
