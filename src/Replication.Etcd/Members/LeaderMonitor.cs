using Replication.Etcd.Calls;
using Replication.Raft;

namespace Replication.Etcd.Members;

/// <summary>Tells a lost quorum from an election. Kubernetes rebuilds its caches when it hears "no leader".</summary>
internal sealed class LeaderMonitor(EtcdStore store)
{
    public static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);

    // Checks are counted instead of time, so that a pause of the process counts once.
    private const int MaxMisses = 12;

    private volatile int _misses;

    public bool IsLeaderless => _misses >= MaxMisses && !HasLeader(store);

    public static bool HasLeader(EtcdStore store)
    {
        RaftStatus status = store.Replica.Group.Status.Raft;
        return !status.Leader.IsNone && status.Membership.Find(store.Replica.Node) is not null;
    }

    public void Check() => _misses = HasLeader(store) ? 0 : Math.Min(_misses + 1, MaxMisses);
}
