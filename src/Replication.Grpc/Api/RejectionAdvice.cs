using Replication.Groups;

namespace Replication.Grpc.Api;

using RejectReason = Replication.Grpc.Api.V1.RejectReason;

/// <summary>The limit and the remedy for each rejection that an exhausted resource causes.</summary>
internal static class RejectionAdvice
{
    /// <summary>Appends the advice for a reason, if there is any, to an error message.</summary>
    public static string AppendTo(string message, RejectReason reason) => message + reason switch
    {
        RejectReason.MemoryFull =>
            " The keys have reached the memory quota of a member with a custom engine (option MemoryLimitBytes). "
            + "Delete keys, or give that member more memory.",
        RejectReason.DiskFull =>
            " Free disk space is below DiskReserveBytes. Delete keys or add space; reads and deletes still work.",
        RejectReason.LogFull =>
            " The log has reached LogBytesMax. Retry after the next checkpoint, raise LogBytesMax or use a faster "
            + "disk.",
        RejectReason.Overloaded =>
            $" The group's write queue is full ({GroupSettings.WaitingMax} waiting writes, or no room within "
            + "WriteTimeout), or its sessions hold too many unacknowledged results. Retry with backoff, send fewer "
            + "writes at once and complete finished request ids.",
        _ => "",
    };
}
