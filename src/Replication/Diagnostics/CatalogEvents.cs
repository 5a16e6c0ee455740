using Microsoft.Extensions.Logging;

namespace Replication.Diagnostics;

/// <summary>Log events of the replicated catalog, 5400 to 5499 and 3960 to 3979.</summary>
internal static partial class CatalogEvents
{
    [LoggerMessage(5400, LogLevel.Warning,
        "The catalog lists '{GroupName}', but this node has another group of that name, so it does not host the "
        + "catalog's. Take the name out of the node's startup definition, or remove the node's own group.")]
    public static partial void CatalogNameConflict(this ILogger logger, string groupName);

    [LoggerMessage(5401, LogLevel.Warning, "This node could not {Work}, and keeps trying. {Reason}")]
    public static partial void CatalogWorkFailed(this ILogger logger, string work, string reason);

    [LoggerMessage(5403, LogLevel.Warning, "A catalog message from node {Peer} was ignored. {Reason}")]
    public static partial void CatalogMessageIgnored(this ILogger logger, int peer, string reason);

    [LoggerMessage(3960, LogLevel.Error,
        "The quorum recovery lost '{GroupName}', because this node has no complete replica of it. It stays "
        + "unavailable. Run 'replication recover' with --fill or --empty. If the cluster has no record yet, "
        + "export what remains of '{Store}', delete it, create it again, and import the data.")]
    public static partial void PlacedGroupLost(this ILogger logger, string groupName, string store);
}
