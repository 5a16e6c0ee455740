using Replication.Groups.Resources;

namespace Replication.Grpc.Budgeting;

/// <summary>What the path of a call tells about its use of memory, on the node's port and the etcd port.</summary>
internal static class CallTraits
{
    public static bool IsEtcd(string path) =>
        path.StartsWith("/etcdserverpb.", StringComparison.Ordinal) || path.StartsWith("/v3", StringComparison.Ordinal);

    public static bool IsEtcdWatch(string path) => path is "/etcdserverpb.Watch/Watch";

    public static bool IsRenewalStream(string path) => MethodOf(path) is "LeaseKeepAlive" or "keepalive";

    /// <summary>Tells whether the client sends any number of messages.</summary>
    public static bool IsDuplex(string path) => IsEtcdWatch(path) || MethodOf(path)
        is "PipelineMany" or "WatchMany" or "HashData" or "ServerReflectionInfo" or "LeaseKeepAlive";

    /// <summary>Tells whether a stream only reads, and its client can continue it with another call.</summary>
    public static bool IsResumable(string path) => MethodOf(path)
        is "Watch" or "watch" or "WatchMany" or "ReadChanges" or "RangeStream" or "ReadStream" or "Subscribe" or "Pull";

    /// <summary>Tells whether a stream would have to start over, and so may stall for longer.</summary>
    public static bool IsBackup(string path) => MethodOf(path) is "Export";

    public static CallPriority PriorityOf(string path) => MethodOf(path) switch
    {
        "KeepAlive" or "Revoke" or "CommitConsumer" or "Check" or "Status" or "GetMembers" or "GetReport"
            or "RevokeLease" or "GetBasis"
            or "LeaseRevoke" or "revoke" or "status" or "health" or "readyz" or "livez" => CallPriority.Essential,
        _ => IsResumable(path) || IsRenewalStream(path) ? CallPriority.Stream : CallPriority.Ordinary,
    };

    private static ReadOnlySpan<char> MethodOf(string path) => path.AsSpan(path.LastIndexOf('/') + 1);
}
