using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Transport;

namespace Replication.Tests.Hosting;

/// <summary>Makes a node report a key quota, as one with a custom engine does.</summary>
/// <param name="inner">The node's transport.</param>
/// <param name="quota">Returns the quota to report; null to leave the reports unchanged.</param>
internal sealed class OlderPeers(ITransport inner, Func<long?> quota) : DelegatingTransport(inner)
{
    public override void Send(NodeId receiver, PeerMessage message) => base.Send(
        receiver,
        message is ResourceReport report && quota() is { } bytes
            ? new ResourceReport(report.Group, bytes, report.IsDiskFull, report.WantsReply)
            : message);
}
