using Microsoft.Extensions.Logging;

namespace Replication.Diagnostics;

/// <summary>Log events about a store's history, 3760 to 3769.</summary>
internal static partial class HistoryEvents
{
    [LoggerMessage(3760, LogLevel.Warning,
        "Store '{GroupName}' discarded the history before revision {Revision}, which no etcd client has compacted, to "
        + "stay within {LimitBytes} bytes in total and {RevisionBytes} per revision. Older watches and lists must "
        + "start again. Compact more often, raise MaxHistoryBytes, add disk space, or delete less data at once "
        + "('replication delete --in-steps').")]
    public static partial void EtcdHistoryTrimmed(
        this ILogger logger, string groupName, long revision, long limitBytes, long revisionBytes);
}
