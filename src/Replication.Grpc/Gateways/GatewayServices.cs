using Grpc.Core;
using Microsoft.Extensions.Logging;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Authorization;
using Replication.Grpc.Budgeting;
using Replication.Grpc.Calls;
using Replication.Grpc.Serving;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Gateways;

/// <summary>Binds <c>replication.v1.KeyValue</c> to a <see cref="GatewayApi"/>.</summary>
/// <remarks>Writes are refused explicitly, so that the error says where to send them.</remarks>
internal sealed class GatewayKeyValueService(GatewayApi api, TimeProvider time, ILogger logger) : KeyValue.KeyValueBase
{
    private readonly long _startedAt = time.GetTimestamp();

    public static CallLimits LimitsOf(ServerCallContext context) =>
        new(KeyValueService.TimeLeft(context), context.WorkToken());

    public override async Task<GetResponse> Get(GetRequest request, ServerCallContext context)
    {
        GetResponse response = await api.For(context).GetAsync(request, LimitsOf(context)).ConfigureAwait(false);
        response.Header.AddSessionToken();
        return response;
    }

    public override Task<ScanResponse> Range(RangeRequest request, ServerCallContext context) =>
        api.For(context).RangeAsync(request, LimitsOf(context));

    public override Task<ScanResponse> Scan(ScanRequest request, ServerCallContext context)
    {
        RangeRequest range = new()
        {
            Group = request.Group,
            Query = new() { Keys = new() { Start = request.From, End = request.To }, Limit = request.Limit },
            Level = request.Level,
            Options = request.Options,
            UseDefaultLevel = request.UseDefaultLevel,
            PartialResults = request.PartialResults,
        };
        return Range(range, context);
    }

    public override Task<StatusResponse> Status(StatusRequest request, ServerCallContext context) =>
        Task.FromResult(new StatusResponse { UptimeMs = (long)time.GetElapsedTime(_startedAt).TotalMilliseconds });

    public override Task PipelineMany(
        IAsyncStreamReader<PipelinedCalls> requestStream, IServerStreamWriter<PipelinedAnswers> responseStream,
        ServerCallContext context)
    {
        MultiItemStream<PipelinedCall, PipelinedAnswer, PipelinedCalls, PipelinedAnswers> stream =
            new(requestStream, responseStream, message => message.Calls, answers => new() { Answers = { answers } });
        Caller? caller = Caller.Of(context);
        return new ServedPipeline(api, time, logger, stream, new(CallMemory.Of(context))) { Caller = caller }
            .ServeAsync(context.WorkToken());
    }

    public override Task<WriteResponse> Put(PutRequest request, ServerCallContext context) =>
        throw GatewayApi.ReadOnly();

    public override Task<WriteResponse> Delete(DeleteRequest request, ServerCallContext context) =>
        throw GatewayApi.ReadOnly();

    public override Task<WriteResponse> Append(AppendRequest request, ServerCallContext context) =>
        throw GatewayApi.ReadOnly();

    public override Task<WriteResponse> CompareAndSet(CompareAndSetRequest request, ServerCallContext context) =>
        throw GatewayApi.ReadOnly();

    public override Task<WriteResponse> Batch(BatchRequest request, ServerCallContext context) =>
        throw GatewayApi.ReadOnly();

    public override Task<WriteResponse> CommitBatch(CommitBatchRequest request, ServerCallContext context) =>
        throw GatewayApi.ReadOnly();

    public override Task<TxnResponse> Txn(TxnRequest request, ServerCallContext context) =>
        throw GatewayApi.ReadOnly();

    public override Task<TentativeTxnResponse> TentativeTxn(TxnRequest request, ServerCallContext context) =>
        throw GatewayApi.ReadOnly();

    public override Task<OpenSessionResponse> OpenSession(OpenSessionRequest request, ServerCallContext context) =>
        throw GatewayApi.ReadOnly();

    public override Task<CloseSessionResponse> CloseSession(CloseSessionRequest request, ServerCallContext context) =>
        throw GatewayApi.Lacks();

    public override Task<GetOutcomeResponse> GetOutcome(GetOutcomeRequest request, ServerCallContext context) =>
        throw GatewayApi.Lacks();
}

/// <summary>Lists the gateway's store, which has no members.</summary>
internal sealed class GatewayMembershipService(GatewayApi api) : Membership.MembershipBase
{
    public override Task<GetMembersResponse> GetMembers(GetMembersRequest request, ServerCallContext context)
    {
        api.RequireStore(request.Group.Length > 0 ? request.Group : api.Store);
        return Task.FromResult(new GetMembersResponse { Groups = { new GroupMembers { Group = api.Store } } });
    }

    public override Task<ChangeMembersResponse> ChangeMembers(
        ChangeMembersRequest request, ServerCallContext context) => throw GatewayApi.Lacks();

    public override Task<TransferLeadershipResponse> TransferLeadership(
        TransferLeadershipRequest request, ServerCallContext context) => throw GatewayApi.Lacks();
}

/// <summary>Tells clients that a gateway has no watches.</summary>
internal sealed class GatewayHistoryService : History.HistoryBase
{
    public override Task WatchMany(
        IAsyncStreamReader<WatchCommands> requestStream, IServerStreamWriter<WatchEvents> responseStream,
        ServerCallContext context) => throw GatewayApi.ReadOnly();

    public override Task ReadChanges(
        ChangesRequest request, IServerStreamWriter<ChangesResponse> responseStream, ServerCallContext context) =>
        throw GatewayApi.ReadOnly();

    public override Task Watch(
        ChangesRequest request, IServerStreamWriter<ChangesResponse> responseStream, ServerCallContext context) =>
        throw GatewayApi.Lacks();

    public override Task<CompactResponse> Compact(CompactRequest request, ServerCallContext context) =>
        throw GatewayApi.Lacks();

    public override Task<HoldResponse> Hold(HoldRequest request, ServerCallContext context) =>
        throw GatewayApi.Lacks();
}

/// <summary>Tells clients that a gateway has no leases, and so no locks.</summary>
internal sealed class GatewayLeaseService : Leases.LeasesBase
{
    public override Task<LeaseResponse> Grant(GrantLeaseRequest request, ServerCallContext context) =>
        throw GatewayApi.ReadOnly();

    public override Task<LeaseResponse> KeepAlive(LeaseRequest request, ServerCallContext context) =>
        throw GatewayApi.Lacks();

    public override Task<LeaseResponse> Revoke(LeaseRequest request, ServerCallContext context) =>
        throw GatewayApi.Lacks();

    public override Task<LeaseResponse> Get(LeaseRequest request, ServerCallContext context) =>
        throw GatewayApi.Lacks();

    public override Task<ListLeasesResponse> List(ListLeasesRequest request, ServerCallContext context) =>
        throw GatewayApi.Lacks();
}

/// <summary>Tells clients that a gateway has no indexes.</summary>
internal sealed class GatewayIndexService : Indexes.IndexesBase
{
    public override Task<IndexStatus> Create(IndexRequest request, ServerCallContext context) =>
        throw GatewayApi.ReadOnly();

    public override Task<DropIndexResponse> Drop(IndexRequest request, ServerCallContext context) =>
        throw GatewayApi.ReadOnly();

    public override Task<ListIndexesResponse> List(ListIndexesRequest request, ServerCallContext context) =>
        throw GatewayApi.ReadOnly();

    public override Task<LookupResponse> Lookup(LookupRequest request, ServerCallContext context) =>
        throw GatewayApi.ReadOnly();
}

/// <summary>Serves <c>replication.v1.Gateway</c>.</summary>
internal sealed class GatewayExplainService(GatewayApi api) : Gateway.GatewayBase
{
    public override Task<ExplainResponse> Explain(GetRequest request, ServerCallContext context) =>
        api.For(context).ExplainAsync(request, GatewayKeyValueService.LimitsOf(context));
}
