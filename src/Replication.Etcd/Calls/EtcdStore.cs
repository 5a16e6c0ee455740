using Grpc.Core;
using Microsoft.Extensions.Logging;
using Replication.Etcd.Protocol;
using Replication.Groups.Resources;
using Replication.Kv.EtcdMode.Shell;
using Replication.Kv.History;
using Replication.Kv.Shell;

namespace Replication.Etcd.Calls;

/// <summary>The served store, without access checks. Thread-safe.</summary>
internal sealed class EtcdStore(KeyValueStore store, TimeProvider time, ILogger logger)
{
    public KeyValueStore Store => store;

    public LocalReplica Replica => store.Replica;

    public RequestMemory Memory => Replica.Environment.Requests;

    /// <summary>Gets the most that a lone list may cost. It may return a quarter of the node's memory limit, if that
    /// is not much more than a third of the heap.</summary>
    public long MaxListBytes => Math.Clamp(
        (Replica.Environment.MemoryLimitBytes / 4) + (2 * ListWriter.MaxBufferedBytes),
        Memory.LimitBytes, Memory.LimitBytes / 8 * 11);

    public TimeProvider Time => time;

    public ILogger Logger => logger;

    /// <summary>Gets whether the store still waits for an entry that it needs before it can be served.</summary>
    public bool IsStarting => Replica.Head is not { } head
        || (head is { IsPrimary: true, IsImporting: false } && !EtcdServing.MayServe(Replica, head));

    public ResponseHeader Header() => Header(Replica.Head!.Revision);

    public ResponseHeader Header(long revision) => new()
    {
        // Patroni rejects a lower term under the same id, and a new history may have one.
        ClusterId = (ulong)Replica.Head!.HistoryId,
        MemberId = (ulong)Replica.Node.Value,
        RaftTerm = (ulong)Replica.Group.StatusTerm,
        Revision = revision,
    };

    /// <summary>Gets the head, or throws if etcd clients must not see this store's revisions.</summary>
    public StoreHead RequireServing()
    {
        Replica.Group.ThrowIfUnreadable();
        StoreHead? head = Replica.Head;
        if (head is not null)
        {
            Replica.Links?.RequirePrimary(head);
        }

        string? obstacle = head is null ? "it has no revisions yet" : EtcdServing.FindObstacle(Replica, head);
        return obstacle is null ? head! : throw EtcdErrors.Of(
            StatusCode.Unavailable,
            $"store '{store.Name}' is not ready for etcd clients: {obstacle}. If this lasts, see the node's log.");
    }
}
