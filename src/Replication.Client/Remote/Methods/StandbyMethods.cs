using Replication.Errors;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Remote;

/// <summary>The methods of the StandbyAdmin service. They name no group, so their rules apply to all.</summary>
internal static class StandbyMethods
{
    public static readonly RemoteMethod<StandbyRequest, StandbyStatusResponse> GetStatus =
        new("StandbyAdmin/GetStatus", CallKind.Read, AccessRule.Visible);

    public static readonly RemoteMethod<CreateStandbyRequest, StandbyChangeResponse> Create =
        new("StandbyAdmin/Create", CallKind.Write, AccessRule.Admin);

    public static readonly RemoteMethod<StandbyRequest, StandbyChangeResponse> ConfirmFirstStart =
        new("StandbyAdmin/ConfirmFirstStart", CallKind.Write, AccessRule.Admin);

    public static readonly RemoteMethod<StandbyRequest, StandbyComparison> Verify =
        new("StandbyAdmin/Verify", CallKind.Read, AccessRule.Admin);

    public static readonly RemoteMethod<UpdateStandbyRequest, StandbyChangeResponse> Update =
        new("StandbyAdmin/Update", CallKind.Write, AccessRule.Admin);

    public static readonly RemoteMethod<StartEmptyRequest, StandbyChangeResponse> StartEmpty =
        new("StandbyAdmin/StartEmpty", CallKind.Write, AccessRule.Admin) { AuditWords = r => [r.Name] };

    public static readonly RemoteMethod<RestoreKeptCopyRequest, StandbyChangeResponse> Restore =
        new("StandbyAdmin/Restore", CallKind.Write, AccessRule.Admin) { AuditWords = r => [r.KeptCopy, r.Name] };

    public static readonly RemoteMethod<DeleteStandbyRequest, StandbyChangeResponse> Delete =
        new("StandbyAdmin/Delete", CallKind.Write, AccessRule.Admin)
        {
            AuditWords = r => r.IsPeerStopped ? ["peer-is-stopped"] : [],
        };

    public static readonly RemoteMethod<StandbyRequest, StandbyPromotionResponse> Switchover =
        new("StandbyAdmin/Switchover", CallKind.Write, AccessRule.Admin);

    public static readonly RemoteMethod<StandbyFailoverRequest, StandbyPromotionResponse> Failover =
        new("StandbyAdmin/Failover", CallKind.Write, AccessRule.Admin)
        {
            AuditWords = r => r.IsPrimaryStopped ? ["primary-is-stopped"] : r.Force ? ["force"] : [],
        };

    public static readonly RemoteMethod<StandbyRequest, StandbyChangeResponse> Failback =
        new("StandbyAdmin/Failback", CallKind.Write, AccessRule.Admin);

    public static RemoteMethod[] All =>
    [
        GetStatus, Create, ConfirmFirstStart, Verify, Update, StartEmpty, Restore, Delete, Switchover, Failover,
        Failback,
    ];
}
