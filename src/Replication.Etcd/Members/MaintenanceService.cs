using Replication.Access;
using Replication.Etcd.Calls;
using Replication.Etcd.Protocol;
using Replication.Hosting;
using Replication.Storage.Engine;

namespace Replication.Etcd.Members;

/// <summary>Reports this node's status, alarms and health.</summary>
internal sealed class MaintenanceService(EtcdStore store, ReplicaHost host)
{
    /// <summary>The etcd release whose behavior clients may expect. Patroni cannot parse a suffix.</summary>
    public const string Version = "3.6.0";

    public bool HasFailed => host.Fault is not null;

    public bool IsLearner => !store.Replica.Group.Status.Raft.Membership.IsVoter(host.NodeId);

    private bool IsOutOfSpace =>
        host.Vitals is { DiskAvailableBytes: >= 0 } vitals && vitals.DiskAvailableBytes < vitals.DiskReserveBytes;

    public StatusResponse Status()
    {
        GroupStatus status = store.Replica.Group.Status;

        // etcdctl divides by the size.
        long bytes = Math.Max(1, (host.FindGroup(status.Name)?.Engine as LsmEngine)?.DataBytes ?? 0);
        StatusResponse response = new()
        {
            Header = store.Header(),
            Version = Version,
            DbSize = bytes,
            DbSizeInUse = bytes,
            Leader = (ulong)status.Raft.Leader.Value,
            RaftIndex = (ulong)status.Raft.CommitIndex.Value,
            RaftTerm = (ulong)status.Raft.CurrentTerm.Value,
            RaftAppliedIndex = (ulong)status.AppliedId.Index.Value,
            IsLearner = IsLearner,
            DowngradeInfo = new(),
        };
        response.Errors.AddRange(status.Raft.Leader.IsNone ? [EtcdErrors.NoLeader().Status.Detail] : []);
        response.Errors.AddRange(IsOutOfSpace ? [$"memberID:{host.NodeId.Value} alarm:NOSPACE"] : []);
        return response;
    }

    public AlarmResponse Alarm(AlarmRequest request)
    {
        if (request.Action != AlarmRequest.Types.AlarmAction.Get)
        {
            throw EtcdErrors.Unsupported("alarms can only be listed. They end when their cause does.");
        }

        AlarmResponse response = new() { Header = store.Header() };
        if (IsOutOfSpace && request.Alarm is AlarmType.None or AlarmType.Nospace)
        {
            response.Alarms.Add(new AlarmMember { MemberID = (ulong)host.NodeId.Value, Alarm = AlarmType.Nospace });
        }

        return response;
    }

    /// <summary>Succeeds without work, because the engine reclaims space by itself.</summary>
    public DefragmentResponse Defragment(EtcdCall call)
    {
        call.Access?.All(AccessRights.Admin, KeyRange.All);
        return new() { Header = store.Header() };
    }

    /// <summary>Gets why the node is unhealthy, in words that anyone may read; null if it is healthy.</summary>
    public async Task<string?> FindProblemAsync(bool needsQuorum, bool needsSpace, CancellationToken cancellationToken)
    {
        try
        {
            if (needsQuorum)
            {
                if (!LeaderMonitor.HasLeader(store))
                {
                    return "RAFT NO LEADER";
                }

                await store.Replica.CatchUpLocallyAsync(cancellationToken).ConfigureAwait(false);
            }

            store.RequireServing();
            return needsSpace && IsOutOfSpace ? "ALARM NOSPACE" : null;
        }
        catch (Exception e) when (EtcdErrors.From(e) is not null)
        {
            return e is NotPrimaryException ? "NOT PRIMARY" : "NOT READY";
        }
    }
}
