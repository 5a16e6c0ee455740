using Replication.Kv.History;
using Replication.Kv.Shell;

namespace Replication.Kv.EtcdMode.Shell;

/// <summary>Decides whether etcd clients may see a state.</summary>
internal static class EtcdServing
{
    public static string ExplainPlaced(string store) =>
        $"Store '{store}' is placed or partitioned, and etcd mode needs one group on every node. Use a store that was "
        + "created without --replicas and --partitions.";

    public static bool MayServe(LocalReplica replica, StoreHead head) => FindObstacle(replica, head) is null;

    /// <summary>Gets the reason why they may not; null if they may.</summary>
    public static string? FindObstacle(LocalReplica replica, StoreHead head) => head switch
    {
        { IsPrimary: false } => "this cluster is not the primary",
        { Import.IsActive: true } => "an import from etcd has not finished",
        { IsEtcd: false } => "the store is not in etcd mode yet",
        _ when IsEpochDue(replica, head) => "the store has not begun its epoch after a recovery or restore yet",
        _ => null,
    };

    private static bool IsEpochDue(LocalReplica replica, StoreHead head) =>
        head.Incarnation < replica.Incarnation || head.Epoch < replica.Environment.MinEpoch();
}
