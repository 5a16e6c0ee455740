using Microsoft.Extensions.Logging;
using Replication.Raft;

namespace Replication.Cluster.Record.Shell;

/// <summary>The log messages of the cluster's record.</summary>
internal static partial class RecordEvents
{
    [LoggerMessage(5600, LogLevel.Information,
        "Node {Node} agreed to the formats of release {Release}. Earlier releases cannot open its directory any "
        + "more.")]
    public static partial void RecordPromised(this ILogger logger, int node, string release);

    [LoggerMessage(5601, LogLevel.Error,
        "'{GroupName}' starts on the cluster's founders {Founders}, but the members are now {Members}. Give it those "
        + "members with 'replication members --groups NAME --add ID=ADDRESS'. Declared groups start on the current "
        + "members once the cluster has its record.")]
    public static partial void FoundedOnOldMembers(
        this ILogger logger, string groupName, Membership founders, Membership members);

    [LoggerMessage(5602, LogLevel.Warning,
        "'{GroupName}' is declared, but has not started. The catalog chooses its members, and needs {Need}.")]
    public static partial void DeclarationWaits(this ILogger logger, string groupName, string need);

    [LoggerMessage(5603, LogLevel.Information, "Node {Node} has HoldUpgrade, so it agrees to no newer formats.")]
    public static partial void UpgradeHeld(this ILogger logger, int node);
}
