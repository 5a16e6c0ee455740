using System.Runtime.CompilerServices;
using Grpc.Core;
using Replication.Access;
using Replication.Etcd.Calls;
using Replication.Etcd.Protocol;
using Replication.Kv.EtcdMode;

namespace Replication.Etcd.Kv;

/// <summary>etcd's KV service. Thread-safe.</summary>
internal sealed class KvService(EtcdStore store)
{
    private readonly KvExecutor _executor = new(store);

    // The default of BatchOperationsMax gives etcd's default of 128.
    private int MaxOperations => Math.Clamp(store.Store.Limits.BatchOperationsMax / 8, 2, EtcdCodec.MaxParts);

    // Nesting multiplies that limit, and every other write waits while one is applied.
    private int MaxWriteParts => Math.Max(4096, 4 * MaxOperations);

    public ValueTask<RangeResponse> RangeAsync(RangeRequest request, EtcdCall call)
    {
        EtcdRange range = KvRequests.Of(request);
        return RunAsync<EtcdRange, RangeResponse>(
            call.IsSentInParts ? range with { Layout = RangeResponse.Layout } : range, call, KvResponses.Of);
    }

    public ValueTask<PutResponse> PutAsync(PutRequest request, EtcdCall call) =>
        RunAsync<EtcdPut, PutResponse>(KvRequests.Of(request), call, KvResponses.Of);

    public ValueTask<DeleteRangeResponse> DeleteRangeAsync(DeleteRangeRequest request, EtcdCall call) =>
        RunAsync<EtcdDelete, DeleteRangeResponse>(KvRequests.Of(request), call, KvResponses.Of);

    public ValueTask<TxnResponse> TxnAsync(TxnRequest request, EtcdCall call)
    {
        EtcdTransaction transaction = KvRequests.Of(request, MaxOperations);
        if (transaction.CountParts() > MaxWriteParts && !transaction.IsReadOnly)
        {
            throw EtcdErrors.TooManyOperations();
        }

        return DuplicateKeys.AreIn(transaction)
            ? throw EtcdErrors.DuplicateKey()
            : RunAsync<EtcdTransaction, TxnResponse>(transaction, call, KvResponses.Of);
    }

    public async ValueTask<CompactionResponse> CompactAsync(CompactionRequest request, EtcdCall call)
    {
        call.Access?.All(AccessRights.Admin, KeyRange.All);
        (_, long revision) = await store.Store.Etcd.CompactAsync(request.Revision, call.Token).ConfigureAwait(false);
        return new() { Header = store.Header(revision) };
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<TResponse> RunAsync<TOperation, TResponse>(
        TOperation operation, EtcdCall call, Func<TOperation, EtcdResult, ResponseHeader, TResponse> respond)
        where TOperation : EtcdOperation
    {
        if (call.Access is { } check)
        {
            await KvAccess.DemandAsync(check, store.Store, operation, call.Token).ConfigureAwait(false);
        }

        EtcdResult? result = null;
        if (operation is EtcdPut { ReturnsPrevious: false } or EtcdDelete { ReturnsPrevious: false }
            or EtcdRange { Keys.IsSingle: true, Revision: <= 0, IsSerializable: false })
        {
            // These seldom need a reservation. The writes never do, so only a get can run again below.
            result = await store.Store.Etcd.ExecuteAsync(operation, call.Token).ConfigureAwait(false);
            result = operation is not EtcdRange || _executor.TryKeep(result, call) ? result : null;
        }

        result ??= operation.IsReadOnly
            ? await _executor.ReadAsync(operation, call).ConfigureAwait(false)
            : await _executor.WriteAsync(operation, call).ConfigureAwait(false);
        return result.Refusal == EtcdRefusal.None
            ? respond(operation, result, store.Header(result.Revision))
            : throw ErrorOf(result.Refusal, operation);
    }

    private RpcException ErrorOf(EtcdRefusal refusal, EtcdOperation operation) => refusal switch
    {
        EtcdRefusal.Compacted => EtcdErrors.Compacted(),
        EtcdRefusal.FutureRevision => EtcdErrors.FutureRevision(),
        EtcdRefusal.LeaseNotFound => EtcdErrors.LeaseNotFound(),
        EtcdRefusal.KeyNotFound => EtcdErrors.KeyNotFound(),
        EtcdRefusal.RequestTooLarge => EtcdErrors.RequestTooLarge(),
        EtcdRefusal.PastReadInWrite => EtcdErrors.Unsupported(
            "a transaction that writes cannot read a past revision. Send that range as a request of its own."),
        _ when operation.IsReadOnly => EtcdErrors.Of(
            StatusCode.ResourceExhausted,
            "the response would exceed 1 GiB. Set a limit, and read in pages."),
        _ => EtcdErrors.Of(StatusCode.InvalidArgument, EtcdWriteRunner.ExplainLimits(store.Replica.Head!)),
    };
}
