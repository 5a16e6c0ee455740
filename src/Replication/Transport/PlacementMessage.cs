using Replication.Hosting;

namespace Replication.Transport;

/// <summary>Carries a packet between placement agents. It is addressed to the node, not to a group.</summary>
internal sealed class PlacementMessage(byte[] packet) : PeerMessage(default)
{
    public byte[] Packet => packet;

    public override bool IsBulk => packet.Length > 64 * 1024;

    public override int SizeBytes => packet.Length + 16;
}
