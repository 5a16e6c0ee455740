using Replication.Hosting;

namespace Replication.Transport;

/// <summary>Carries a packet of a recovery from lost nodes. It is addressed to the node, not to a group.</summary>
internal sealed class RecoveryMessage(byte[] packet) : PeerMessage(default)
{
    public byte[] Packet => packet;

    public override bool IsBulk => packet.Length > 4096;

    public override int SizeBytes => packet.Length + 16;
}
