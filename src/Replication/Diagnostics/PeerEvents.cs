using Microsoft.Extensions.Logging;

namespace Replication.Diagnostics;

/// <summary>Log lines of what arrives from peers: 2090 to 2099; a network package has the rest of the block.</summary>
internal static partial class PeerEvents
{
    [LoggerMessage(2090, LogLevel.Warning,
        "Dropping messages from peer {Peer} for group {GroupId}, which does not exist on this node. Create the group "
        + "on this node too, or deploy the version that defines it.")]
    public static partial void UnknownGroup(this ILogger logger, int peer, string groupId);
}
