using Google.Protobuf.Collections;
using Grpc.Core;
using Microsoft.Extensions.Logging;
using Replication.Grpc.Api.V1;
using Replication.Grpc.Authorization;
using Replication.Grpc.Budgeting;
using Replication.Grpc.Serving;
using Replication.Grpc.Wire;

namespace Replication.Grpc.Api;

/// <summary>Binds <c>replication.v1.KeyValue</c> to a <see cref="KeyValueApi"/>.</summary>
internal sealed class KeyValueService(KeyValueApi api, TimeProvider time, ILogger logger) : KeyValue.KeyValueBase
{
    public ISharedStreamForwarder? Forwarder { get; init; }

    public override Task<GetResponse> Get(GetRequest request, ServerCallContext context) =>
        WithTokenAsync(
            api.For(context).Reads.GetAsync(request, new(TimeLeft(context), context.ShortWorkToken())), r => r.Header);

    public override Task<ScanResponse> Scan(ScanRequest request, ServerCallContext context) =>
        WithTokenAsync<ScanResponse>(
            new(api.For(context).Reads.ScanAsync(
                request, new(TimeLeft(context), context.WorkToken()), DirectRoutes.Serves(context))),
            r => r.Header);

    public override Task<ScanResponse> Range(RangeRequest request, ServerCallContext context) =>
        WithTokenAsync<ScanResponse>(
            new(api.For(context).Reads.RangeAsync(
                request, new(TimeLeft(context), context.WorkToken()), DirectRoutes.Serves(context))),
            r => r.Header);

    public override Task RangeStream(
        RangeRequest request, IServerStreamWriter<ScanResponse> responseStream, ServerCallContext context) =>
        context.ResetOnStopAsync(RangeSender.SendAsync(api.For(context).Reads, request, responseStream, context));

    public override Task<WriteResponse> Put(PutRequest request, ServerCallContext context) =>
        WithTokenAsync(api.For(context).PutAsync(request, context.ShortWorkToken()), r => r.Header);

    public override Task<WriteResponse> Delete(DeleteRequest request, ServerCallContext context) =>
        WithTokenAsync(api.For(context).DeleteAsync(request, context.ShortWorkToken()), r => r.Header);

    public override Task<WriteResponse> Append(AppendRequest request, ServerCallContext context) =>
        WithTokenAsync(api.For(context).AppendAsync(request, context.ShortWorkToken()), r => r.Header);

    public override Task<WriteResponse> CompareAndSet(CompareAndSetRequest request, ServerCallContext context) =>
        WithTokenAsync(api.For(context).CompareAndSetAsync(request, context.ShortWorkToken()), r => r.Header);

    public override Task<WriteResponse> Batch(BatchRequest request, ServerCallContext context) =>
        WithTokenAsync(api.For(context).BatchAsync(request, context.ShortWorkToken()), r => r.Header);

    public override Task<WriteResponse> CommitBatch(CommitBatchRequest request, ServerCallContext context) =>
        WithTokenAsync(api.For(context).CommitBatchAsync(request, context.ShortWorkToken()), r => r.Header);

    public override Task<TxnResponse> Txn(TxnRequest request, ServerCallContext context) =>
        WithTokenAsync(api.For(context).Transactions.CommitAsync(request, context.ShortWorkToken()), r => r.Header);

    public override Task<TentativeTxnResponse> TentativeTxn(TxnRequest request, ServerCallContext context) =>
        api.For(context).Transactions.WriteTentativeAsync(request, context.ShortWorkToken());

    public override Task<GetOutcomeResponse> GetOutcome(GetOutcomeRequest request, ServerCallContext context) =>
        WithTokenAsync(api.For(context).Transactions.GetOutcomeAsync(request, context.ShortWorkToken()), r => r.Header);

    public override Task<OpenSessionResponse> OpenSession(OpenSessionRequest request, ServerCallContext context) =>
        api.For(context).OpenSessionAsync(request, context.WorkToken());

    public override Task<CloseSessionResponse> CloseSession(CloseSessionRequest request, ServerCallContext context) =>
        api.For(context).CloseSessionAsync(request, context.WorkToken());

    public override Task<StatusResponse> Status(StatusRequest request, ServerCallContext context) =>
        Task.FromResult(api.For(context).StatusOf(request));

    public override Task PipelineMany(
        IAsyncStreamReader<PipelinedCalls> requestStream, IServerStreamWriter<PipelinedAnswers> responseStream,
        ServerCallContext context)
    {
        MultiItemStream<PipelinedCall, PipelinedAnswer, PipelinedCalls, PipelinedAnswers> stream =
            new(requestStream, responseStream, CallsOf, answers => new() { Answers = { answers } });
        Caller? caller = Caller.Of(context);
        IPipelineApi calls = Forwarder?.Route(api, new(context.GetHttpContext(), caller)) ?? api;
        return new ServedPipeline(calls, time, logger, stream, new(CallMemory.Of(context))) { Caller = caller }
            .ServeAsync(context.WorkToken());
    }

    public static TimeSpan? TimeLeft(ServerCallContext context) =>
        context.Deadline == DateTime.MaxValue ? null : context.Deadline - DateTime.UtcNow;

    private static RepeatedField<PipelinedCall> CallsOf(PipelinedCalls message)
    {
        for (int i = 0; i < message.Calls.Count; i++)
        {
            message.Calls[i].AcceptsRuns = message.AcceptsRuns;
        }

        return message.Calls;
    }

    private static async Task<T> WithTokenAsync<T>(ValueTask<T> call, Func<T, ResponseHeader> headerOf)
    {
        T response = await call.ConfigureAwait(false);
        headerOf(response).AddSessionToken();
        return response;
    }
}
