using Google.Protobuf.Collections;
using Replication.Errors;
using Replication.Grpc.Api.V1;

namespace Replication.Grpc.Remote;

/// <summary>The methods for the catalog and the nodes. A change that is already done is not done again.</summary>
internal static class ClusterMethods
{
    private const int MaxListed = 16;

    public static readonly RemoteMethod<CreateStoreRequest, CreateStoreResponse> CreateStore =
        new("Catalog/CreateStore", CallKind.RepeatableWrite, AccessRule.Admin, r => r.Group) { IsNodeLocal = true };

    public static readonly RemoteMethod<CreatePlacedStoreRequest, CreateStoreResponse> CreatePlacedStore =
        new("Catalog/CreatePlacedStore", CallKind.RepeatableWrite, AccessRule.Admin, r => r.Group)
        {
            IsNodeLocal = true,
        };

    // Its handler checks the rights on the original name.
    public static readonly RemoteMethod<CreateRestoredStoreRequest, CreateStoreResponse> CreateRestoredStore =
        new("Catalog/CreateRestoredStore", CallKind.RepeatableWrite, AccessRule.Admin, r => r.Group)
        {
            IsNodeLocal = true,
        };

    public static readonly RemoteMethod<UpdateStoreRequest, UpdateStoreResponse> UpdateStore =
        new("Catalog/UpdateStore", CallKind.RepeatableWrite, AccessRule.Admin, r => r.Group) { IsNodeLocal = true };

    public static readonly RemoteMethod<DeleteStoreRequest, DeleteStoreResponse> DeleteStore =
        new("Catalog/DeleteStore", CallKind.RepeatableWrite, AccessRule.WriteAdmin, r => r.Group)
        {
            IsNodeLocal = true,
        };

    public static readonly RemoteMethod<PurgeStoreRequest, PurgeStoreResponse> PurgeStore =
        new("Catalog/PurgeStore", CallKind.RepeatableWrite, AccessRule.WriteAdmin, r => r.Group)
        {
            IsNodeLocal = true,
            AuditWords = r => [$"{r.Step}"],
        };

    public static readonly RemoteMethod<ListStoresRequest, ListStoresResponse> ListStores =
        new("Catalog/ListStores", CallKind.Read, AccessRule.Status, r => r.Group) { IsNodeLocal = true };

    public static readonly RemoteMethod<GetPlacementRequest, PlacementReport> GetPlacement =
        new("ClusterNodes/GetPlacement", CallKind.Read, AccessRule.Status);

    public static readonly RemoteMethod<AddNodeRequest, AddNodeResponse> AddNode =
        new("ClusterNodes/AddNode", CallKind.RepeatableWrite, AccessRule.Admin)
        {
            AuditWords = r => [$"+{r.Node?.NodeId}"],
        };

    public static readonly RemoteMethod<EnrollNodeRequest, EnrollNodeResponse> EnrollNode =
        new("ClusterNodes/EnrollNode", CallKind.RepeatableWrite, AccessRule.Admin)
        {
            AuditWords = r => r.Replaces == 0 ? [$"+{r.Address}"] : [$"+{r.Address}", $"-{r.Replaces}"],
        };

    public static readonly RemoteMethod<RemoveNodeRequest, RemoveNodeResponse> RemoveNode =
        new("ClusterNodes/RemoveNode", CallKind.RepeatableWrite, AccessRule.Admin)
        {
            AuditWords = r => [$"-{r.NodeId}"],
        };

    public static readonly RemoteMethod<ChangeNodesRequest, ChangeNodesResponse> ChangeNodes =
        new("ClusterNodes/ChangeNodes", CallKind.RepeatableWrite, AccessRule.Admin)
        {
            AuditWords = r => MembershipMethods.StepsOf(r.Change ?? new()),
        };

    public static readonly RemoteMethod<DrainNodeRequest, DrainNodeResponse> DrainNode =
        new("ClusterNodes/DrainNode", CallKind.RepeatableWrite, AccessRule.Admin)
        {
            AuditWords = r => r.Cancel ? [$"{r.NodeId}", "cancel"] : [$"{r.NodeId}"],
        };

    public static readonly RemoteMethod<RebalanceRequest, RebalanceResponse> Rebalance =
        new("ClusterNodes/Rebalance", CallKind.RepeatableWrite, AccessRule.Admin)
        {
            AuditWords = r => r.Cancel ? ["cancel"] : [],
        };

    public static readonly RemoteMethod<RecoverRequest, RecoverResponse> Recover =
        new("ClusterRecovery/Recover", CallKind.RepeatableWrite, AccessRule.WriteAdmin) { AuditWords = StepsOf };

    public static readonly RemoteMethod<CancelRecoveryRequest, CancelRecoveryResponse> CancelRecovery =
        new("ClusterRecovery/CancelRecovery", CallKind.RepeatableWrite, AccessRule.WriteAdmin);

    public static readonly RemoteMethod<GetBootstrapStateRequest, BootstrapState> GetState =
        new("Bootstrap/GetState", CallKind.Read, AccessRule.Admin);

    public static readonly RemoteMethod<BootstrapRequest, BootstrapState> Prepare =
        new("Bootstrap/Prepare", CallKind.RepeatableWrite, AccessRule.Admin);

    public static readonly RemoteMethod<BootstrapRequest, BootstrapState> Start =
        new("Bootstrap/Start", CallKind.RepeatableWrite, AccessRule.Admin);

    // The member that enrolls a node has checked the operator's rights.
    public static readonly RemoteMethod<DescribeCandidateRequest, CandidateState> Describe =
        new("Enrollment/Describe", CallKind.Read, AccessRule.NodeOrAdmin);

    public static readonly RemoteMethod<AssignIdRequest, AssignIdResponse> Assign =
        new("Enrollment/Assign", CallKind.RepeatableWrite, AccessRule.NodeOrAdmin);

    // Members read each other's reports for the dashboard.
    public static readonly RemoteMethod<NodeReportRequest, NodeReport> GetReport =
        new("NodeDiagnostics/GetReport", CallKind.Read, AccessRule.MemberOrStatus);

    public static readonly RemoteMethod<ConfirmClockRequest, ConfirmClockResponse> ConfirmClock =
        new("NodeDiagnostics/ConfirmClock", CallKind.RepeatableWrite, AccessRule.Admin);

    // The handler checks the group of each request.
    public static readonly RemoteMethod<HashDataRequest, HashDataResponse> HashData =
        new("NodeDiagnostics/HashData", CallKind.Read, AccessRule.Status);

    public static RemoteMethod[] All =>
    [
        CreateStore, CreatePlacedStore, UpdateStore, DeleteStore, ListStores, GetPlacement, AddNode, EnrollNode,
        RemoveNode, ChangeNodes, DrainNode, Rebalance, Recover, GetState, Prepare, Start, Describe, Assign, GetReport,
        ConfirmClock, HashData, CreateRestoredStore, CancelRecovery, PurgeStore,
    ];

    private static IEnumerable<string> StepsOf(RecoverRequest request) =>
        request.LostNodes.Take(MaxListed).Select(node => $"-{node}")
            .Concat(Listed("fill", request.Fill)).Concat(Listed("empty", request.Empty))
            .Concat(request.AcceptDataLoss.Length > 0 ? [] : ["plan"]);

    private static IEnumerable<string> Listed(string action, RepeatedField<string> groups) =>
        groups.Take(MaxListed).Select(group => $"{action}={group}")
            .Concat(groups.Count > MaxListed ? [$"and {groups.Count - MaxListed} more"] : []);
}
