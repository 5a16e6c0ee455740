using System.Security.Cryptography.X509Certificates;
using Google.Protobuf.Collections;
using Replication.Access;
using Replication.Geo.State;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Calls;
using static Replication.Access.AccessRights;

namespace Replication.Grpc.Authorization;

/// <summary>What each route requires before its handler runs. A route that is not listed is denied.</summary>
internal sealed class RouteRules
{
    private const string Package = "/replication.v1.";

    private readonly Dictionary<string, Rule> _rules = new(StringComparer.Ordinal);
    private readonly Func<IEnumerable<string>?> _groups;

    /// <param name="groups">Lists the server's groups; null while it starts.</param>
    /// <param name="links">The rules for link messages.</param>
    public RouteRules(Func<IEnumerable<string>?> groups, LinkAuthorization links)
    {
        _groups = groups;
        AddStores();
        AddLogsAndMachines();
        AddLogConsumers();
        Add<StatusRequest>("KeyValue/Status", (call, request) => DemandStatus(call, request.Group));
        Add<GetMembersRequest>("Membership/GetMembers", (call, request) => DemandStatus(call, request.Group));
        Add<ChangeMembersRequest>("Membership/ChangeMembers", (call, r) => Describe(call, r).Demand(Admin, r.Group));
        Whole<TransferLeadershipRequest>("Membership/TransferLeadership", Admin, r => r.Group);
        Whole<CreateStoreRequest>("Catalog/CreateStore", Admin, r => r.Group);
        Whole<CreatePlacedStoreRequest>("Catalog/CreatePlacedStore", Admin, r => r.Group);
        Whole<UpdateStoreRequest>("Catalog/UpdateStore", Admin, r => r.Group);
        Whole<DeleteStoreRequest>("Catalog/DeleteStore", Write | Admin, r => r.Group);
        Whole<ImportStepRequest>("Imports/RunStep", Read | Write | Admin, r => r.Group);
        Add<ListStoresRequest>("Catalog/ListStores", (call, request) => DemandStatus(call, request.Group));
        Whole<object>("Bootstrap/GetState", Admin, _ => AccessPolicy.AllStores);
        Whole<object>("Bootstrap/Prepare", Admin, _ => AccessPolicy.AllStores);
        Whole<object>("Bootstrap/Start", Admin, _ => AccessPolicy.AllStores);
        Whole<GetRequest>("Gateway/Explain", Admin, r => r.Group);
        Visible<LocateRequest>("Routing/Locate", r => r.Group);
        Visible<LinkRequest>("GeoLinks/Locate", r => r.Group);
        Add<LinkRequest>("GeoLinks/Exchange", (call, request) => links.Demand(call, request, isStream: false));
        Add<LinkRequest>("GeoLinks/Pull", (call, request) => links.Demand(call, request, isStream: true));
        Add<ExportGroupRequest>("Backups/Export", (call, request) =>
        {
            call.DemandVisible(request.Group);
            call.DemandPlacement(request.Group, call.Caller.Principal.Region);
            call.Demand(Read | Admin, request.Group);
        });
        AddLinkAdmin();
        AddDiagnostics();
        AddCluster();
        _rules["/grpc.reflection.v1.ServerReflection/ServerReflectionInfo"] =
            _rules["/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo"] =
                new("Reflection", (call, _) => DemandStatus(call, ""));
    }

    /// <summary>Gets the server's groups; null while it starts.</summary>
    public IEnumerable<string>? Groups => _groups();

    /// <summary>Gets what tells whether a certificate is that of a current member of the server's cluster.</summary>
    public Func<X509Certificate2?, bool> IsMember { get; init; } = _ => false;

    /// <summary>Gets what tells whether a certificate names any node of the server's cluster.</summary>
    public Func<X509Certificate2?, bool> IsNode { get; init; } = _ => false;

    public static bool IsPublic(string route) => HealthMethods.HasRoute(route);

    /// <summary>Tells whether a stream checks each of its calls. Ending it would lose the results of writes.</summary>
    public static bool IsPipeline(string route) =>
        route is Package + "KeyValue/Pipeline" or Package + "KeyValue/PipelineMany";

    public Rule? Find(string route) => _rules.GetValueOrDefault(route);

    private static RouteCall Describe(RouteCall call, ChangeMembersRequest change)
    {
        IEnumerable<string> steps = change.Voters.Concat(change.Learners).Select(member => $" +{member.NodeId}")
            .Concat(change.Removed.Select(node => $" -{node}"));
        return call with { Operation = call.Operation + string.Concat(steps.Take(16)) };
    }

    // These handlers reach a store only through a GuardedStore, which checks keys, ranges and leases.
    private void AddStores()
    {
        Visible<GetRequest>("KeyValue/Get", r => r.Group);
        Visible<ScanRequest>("KeyValue/Scan", r => r.Group);
        Visible<RangeRequest>("KeyValue/Range", r => r.Group);
        Visible<PutRequest>("KeyValue/Put", r => r.Group);
        Visible<DeleteRequest>("KeyValue/Delete", r => r.Group);
        Visible<CompareAndSetRequest>("KeyValue/CompareAndSet", r => r.Group);
        Visible<AppendRequest>("KeyValue/Append", r => r.Group);
        Visible<BatchRequest>("KeyValue/Batch", r => r.Group);
        Visible<CommitBatchRequest>("KeyValue/CommitBatch", r => r.Batch?.Group ?? "");
        Visible<TxnRequest>("KeyValue/Txn", r => r.Group);
        Visible<TxnRequest>("KeyValue/TentativeTxn", r => r.Group);
        Visible<GetOutcomeRequest>("KeyValue/GetOutcome", r => r.Group);
        Visible<OpenSessionRequest>("KeyValue/OpenSession", r => r.Group);
        Visible<CloseSessionRequest>("KeyValue/CloseSession", r => r.Group);
        Visible<ChangesRequest>("History/Watch", r => r.Group);
        Visible<ChangesRequest>("History/ReadChanges", r => r.Group);
        Visible<CompactRequest>("History/Compact", r => r.Group);
        Visible<HoldRequest>("History/Hold", r => r.Group);
        Visible<GrantLeaseRequest>("Leases/Grant", r => r.Group);
        Visible<LeaseRequest>("Leases/KeepAlive", r => r.Group);
        Visible<LeaseRequest>("Leases/Revoke", r => r.Group);
        Visible<LeaseRequest>("Leases/Get", r => r.Group);
        Visible<ListLeasesRequest>("Leases/List", r => r.Group);
        Add<object>("KeyValue/Pipeline", (call, _) => DemandStatus(call, ""));
        Add<object>("KeyValue/PipelineMany", (call, _) => DemandStatus(call, ""));
        Add<object>("History/WatchMany", (call, _) => DemandStatus(call, ""));
    }

    private void AddLogsAndMachines()
    {
        Whole<LogReadRequest>("Log/Read", Read, r => r.Group);
        Whole<LogSubscribeRequest>("Log/Subscribe", Read, r => r.Group);
        Whole<LogStreamRequest>("Log/ReadStream", Read, r => r.Group);
        Whole<LogSeekRequest>("Log/Seek", Read, r => r.Group);

        // This is status, as in a node report. A writer needs the end for a conditional append.
        Visible<LogInfoRequest>("Log/GetInfo", r => r.Group);
        Whole<LogAppendBatchRequest>("Log/AppendBatch", Write, r => r.Group);
        Whole<LogAppendRequest>("Log/Append", Write, r => r.Group);

        // A trim before position 1 removes nothing. An import uses it to wait for a durability level.
        Add<LogTrimRequest>("Log/Trim", (call, r) => call.Demand(r.Before == 1 ? Write : Write | Admin, r.Group));
        Whole<LogSetRetentionRequest>("Log/SetRetention", Write | Admin, r => r.Group);
        Whole<OpenSessionRequest>("Log/OpenSession", Write, r => r.Group);
        Whole<CloseSessionRequest>("Log/CloseSession", Write, r => r.Group);
        Whole<QueryRequest>("StateMachine/Query", Read, r => r.Group);

        // The result of a command may reveal any part of the state.
        Whole<ProposeRequest>("StateMachine/Propose", Read | Write, r => r.Group);
        Whole<OpenSessionRequest>("StateMachine/OpenSession", Write, r => r.Group);
        Whole<CloseSessionRequest>("StateMachine/CloseSession", Write, r => r.Group);
    }

    // None of these changes a record, so they need no write right and also work on the audit log.
    private void AddLogConsumers()
    {
        Consumer<LogClaimRequest>("Log/ClaimConsumer", Read, r => (r.Group, r.Consumer));
        Consumer<LogCommitRequest>("Log/CommitConsumer", Read, r => (r.Group, r.Claim?.Consumer ?? ""));
        Consumer<LogResetConsumerRequest>("Log/ResetConsumer", Admin, r => (r.Group, r.Consumer));
        Consumer<LogDeleteConsumerRequest>("Log/DeleteConsumer", Admin, r => (r.Group, r.Consumer));

        void Consumer<T>(string route, AccessRights rights, Func<T, (string Group, string Name)> targetOf) =>
            Add<T>(route, (call, request) =>
            {
                (string group, string name) = targetOf(request);
                (call with { Operation = $"{route} {DisplayText.Of(name, 128)}" }).Demand(rights, group);
            });
    }

    private void AddLinkAdmin()
    {
        Visible<LinkStatusRequest>("LinkAdmin/GetStatus", r => r.Group);
        Add<CreateLinkRequest>("LinkAdmin/Create", (call, r) => LinkAuthorization.DemandOperator(
            call, r.Group, LinkCall.Create, r.Link, Kv.KeyRange.Prefix(r.Prefix.Memory)));
        Add<CreateActiveActiveRequest>("LinkAdmin/CreateActiveActive", (call, r) => LinkAuthorization.DemandOperator(
            call, r.Group, LinkCall.CreateMesh, r.Link, r.Prefixes.Select(rule => Kv.KeyRange.Prefix(rule.Prefix))));
        Operator<UpdateLinkRequest>("Update", LinkCall.Update, r => (r.Group, r.Link));
        Operator<NamedLinkRequest>("Pause", LinkCall.Pause, r => (r.Group, r.Link));
        Operator<NamedLinkRequest>("Resume", LinkCall.Resume, r => (r.Group, r.Link));
        Operator<NamedLinkRequest>("Delete", LinkCall.Delete, r => (r.Group, r.Link));
        Operator<NamedLinkRequest>("Switchover", LinkCall.Switchover, r => (r.Group, r.Link));
        Operator<NamedLinkRequest>("Failover", LinkCall.Failover, r => (r.Group, r.Link));
        Operator<NamedLinkRequest>("Failback", LinkCall.Failback, r => (r.Group, r.Link));
        Operator<RemoveLinkPeerRequest>("RemovePeer", LinkCall.RemovePeer, r => (r.Group, r.Link));
        Operator<RaiseEpochRequest>("RaiseEpoch", LinkCall.RaiseEpoch, r => (r.Group, ""));
        Operator<DivergenceRequest>("ReadDivergence", LinkCall.ReadReport, r => (r.Group, ""));
        Operator<DivergenceRequest>("DeleteDivergence", LinkCall.DeleteReport, r => (r.Group, ""));
        Operator<ReadConflictsRequest>("ReadConflicts", LinkCall.ReadConflicts, r => (r.Group, ""));

        void Operator<T>(string method, LinkCall kind, Func<T, (string Group, string Link)> targetOf) =>
            Add<T>("LinkAdmin/" + method, (call, request) =>
                LinkAuthorization.DemandOperator(call, targetOf(request).Group, kind, targetOf(request).Link));
    }

    private void AddCluster()
    {
        Add<object>("ClusterNodes/GetPlacement", (call, _) => DemandStatus(call, ""));
        Change<AddNodeRequest>("AddNode", r => $" +{r.Node?.NodeId}");
        Change<EnrollNodeRequest>(
            "EnrollNode", r => $" +{DisplayText.Of(r.Address, 128)}{(r.Replaces == 0 ? "" : $" -{r.Replaces}")}");
        Add<object>("Enrollment/Describe", (call, _) => DemandNodeOrAdmin(call));
        Add<object>("Enrollment/Assign", (call, _) => DemandNodeOrAdmin(call));
        Change<RemoveNodeRequest>("RemoveNode", r => $" -{r.NodeId}");
        Change<DrainNodeRequest>("DrainNode", r => $" {r.NodeId}{(r.Cancel ? " cancel" : "")}");
        Change<RebalanceRequest>("Rebalance", r => r.Cancel ? " cancel" : "");
        Add<RecoverRequest>("ClusterRecovery/Recover", (call, r) =>
        {
            string steps = string.Concat(r.LostNodes.Take(16).Select(node => $" -{node}"))
                + Listed("fill", r.Fill) + Listed("empty", r.Empty);
            (call with { Operation = call.Operation + steps + (r.AcceptDataLoss.Length > 0 ? "" : " plan") })
                .Demand(Write | Admin, AccessPolicy.AllStores);
        });
        Add<ChangeNodesRequest>(
            "ClusterNodes/ChangeNodes",
            (call, r) => Describe(call, r.Change ?? new()).Demand(Admin, AccessPolicy.AllStores));

        static string Listed(string action, RepeatedField<string> groups) => groups.Count == 0 ? ""
            : $" {action} {string.Join(',', groups.Take(16).Select(group => DisplayText.Of(group, 128)))}"
                + (groups.Count > 16 ? $" and {groups.Count - 16} more" : "");

        void Change<T>(string method, Func<T, string> describe) => Add<T>("ClusterNodes/" + method, (call, request) =>
            (call with { Operation = call.Operation + describe(request) }).Demand(Admin, AccessPolicy.AllStores));
    }

    private void AddDiagnostics()
    {
        // Members read each other's reports for the dashboard.
        Add<object>("NodeDiagnostics/GetReport", (call, _) =>
        {
            if (!IsMember(call.Certificate))
            {
                DemandStatus(call, "");
            }
        });

        Whole<object>("NodeDiagnostics/ConfirmClock", Admin, _ => AccessPolicy.AllStores);

        // The handler checks the group of each request.
        Add<object>("NodeDiagnostics/HashData", (call, _) => DemandStatus(call, ""));
    }

    // The member that enrolls a node has checked the operator's rights.
    private void DemandNodeOrAdmin(RouteCall call)
    {
        if (!IsNode(call.Certificate))
        {
            call.Demand(Admin, AccessPolicy.AllStores);
        }
    }

    // Without a name, any group will do. A node that is starting only says so, and its client tries another.
    private void DemandStatus(RouteCall call, string group)
    {
        if (group.Length > 0 || _groups()?.Any(call.Caller.Sees) == false)
        {
            call.DemandVisible(group.Length > 0 ? group : AccessPolicy.AllStores);
        }
    }

    private void Visible<T>(string route, Func<T, string> groupOf) =>
        Add<T>(route, (call, request) => call.DemandVisible(groupOf(request)));

    private void Whole<T>(string route, AccessRights rights, Func<T, string> groupOf) =>
        Add<T>(route, (call, request) => call.Demand(rights, groupOf(request)));

    private void Add<T>(string route, Action<RouteCall, T> demand) =>
        _rules.Add(Package + route, new(route, (call, request) => demand(call, (T)request!)));

    /// <summary>The check of one route. Its request is null if the client streams.</summary>
    internal sealed record Rule(string Operation, Action<RouteCall, object?> Demand);
}
