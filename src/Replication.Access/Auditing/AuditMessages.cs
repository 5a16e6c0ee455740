using Microsoft.Extensions.Logging;

namespace Replication.Access.Auditing;

/// <summary>The structured logs of the audit trail.</summary>
internal static partial class AuditMessages
{
    public static void Write(ILogger logger, AuditEvent entry)
    {
        switch (entry.Kind)
        {
            case AuditKind.PolicyLoaded:
                PolicyLoaded(logger, entry.Detail);
                break;
            case AuditKind.PolicyRejected:
                PolicyRejected(logger, entry.Detail);
                break;
            case AuditKind.Dropped:
                Dropped(logger, entry.Count);
                break;
            default:
                bool isAllowed = entry.Kind is AuditKind.Admin or AuditKind.Allowed;
                LogLevel level = isAllowed ? LogLevel.Information : LogLevel.Warning;
                Decision(
                    logger, level, entry.Kind, entry.Principal, entry.Region, entry.Operation, entry.Store,
                    entry.Target, entry.Count, entry.Detail);
                break;
        }
    }

    [LoggerMessage(6105, LogLevel.Warning, "Cannot write the audit log '{Log}'; events are queued. {Reason}")]
    public static partial void Unavailable(ILogger logger, string log, string reason);

    [LoggerMessage(8700, LogLevel.Warning, "Check the access policy: {Warning}")]
    public static partial void PolicyDoubtful(ILogger logger, string warning);

    [LoggerMessage(EventId = 6101, Message = "Audit {Kind}: principal={Principal} region={Region} "
        + "operation={Operation} store={Store} target={Target} count={Count} detail={Detail}")]
    private static partial void Decision(
        ILogger logger, LogLevel level, AuditKind kind, string? principal, string? region, string? operation,
        string? store, string? target, long count, string? detail);

    [LoggerMessage(6102, LogLevel.Information, "Loaded the access policy {Detail}")]
    private static partial void PolicyLoaded(ILogger logger, string? detail);

    [LoggerMessage(6103, LogLevel.Error, "Rejected the access policy: {Detail}")]
    private static partial void PolicyRejected(ILogger logger, string? detail);

    [LoggerMessage(6104, LogLevel.Warning, "The audit log lacks {Count} events, because its queue was full")]
    private static partial void Dropped(ILogger logger, long count);
}
