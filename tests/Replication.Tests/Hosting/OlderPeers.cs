using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Tests.Hosting;

/// <summary>Makes a node report a key quota as release 0.2 does, or see its peers as release 0.1.</summary>
/// <param name="inner">The node's transport.</param>
/// <param name="quota">Returns the quota to report; null to leave the reports unchanged.</param>
/// <param name="isFirstRelease">Tells whether a node speaks only the first protocol.</param>
internal sealed class OlderPeers(ITransport inner, Func<long?> quota, Func<NodeId, bool>? isFirstRelease = null)
    : DelegatingTransport(inner)
{
    public override void Send(NodeId receiver, PeerMessage message) => base.Send(
        receiver,
        message is ResourceReport report && quota() is { } bytes
            ? new ResourceReport(report.Group, bytes, report.IsDiskFull, report.WantsReply)
            : message);

    public override int ProtocolVersionOf(NodeId peer) =>
        isFirstRelease?.Invoke(peer) == true ? 1 : base.ProtocolVersionOf(peer);
}
