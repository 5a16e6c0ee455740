using Google.Protobuf;
using Replication.Grpc.Api;
using Replication.Grpc.Api.V1;
using Replication.Kv;

namespace Replication.Grpc.Forwarding;

/// <summary>Finds the keys of a request. A malformed one causes an <see cref="ArgumentException"/>.</summary>
internal static class RequestKeys
{
    /// <summary>Gets the one partition that can serve a request to a whole store; null if there is none.</summary>
    public static int? PartitionOf(IGroupRequest request, int count) => !IsBoundToPartition(request)
        && RangesOf(request).Select(range => KeyOwnership.PartitionOf(range, count)).Distinct().ToArray() is [var only]
        ? only
        : null;

    /// <summary>Gets the ranges whose data the response may contain or depend on.</summary>
    public static IEnumerable<KeyRange> ReadBy(IGroupRequest request) => request switch
    {
        PutRequest or DeleteRequest => [],
        ChangesRequest changes => [changes.Keys.ToStore()],
        LeaseRequest or ListLeasesRequest or LogReadRequest or LogSubscribeRequest or LogStreamRequest or LogSeekRequest
            or LogClaimRequest or LogCommitRequest or ExportGroupRequest or ImportStepRequest or LinkRequest
            or DivergenceRequest or ReadConflictsRequest => [KeyRange.All],
        _ => RangesOf(request),
    };

    // Each partition numbers its sessions and revisions, so the same number means something else in another.
    private static bool IsBoundToPartition(IGroupRequest request) => request switch
    {
        GetRequest get => HasRevision(get.Options),
        ScanRequest scan => HasRevision(scan.Options),
        RangeRequest range => HasRevision(range.Options),
        PutRequest { Request.SessionId: not 0 } or DeleteRequest { Request.SessionId: not 0 }
            or AppendRequest { Request.SessionId: not 0 } or CompareAndSetRequest { Request.SessionId: not 0 }
            or BatchRequest { Request.SessionId: not 0 } or CommitBatchRequest { Batch.Request.SessionId: not 0 }
            or TxnRequest { Request.SessionId: not 0 } => true,
        _ => false,
    };

    private static bool HasRevision(ReadOptions? options) => options is not null
        && (options.Revision != 0 || options.HistoryId != 0 || options.Fallbacks.Any(f => HasRevision(f.Options)));

    private static IEnumerable<KeyRange> RangesOf(IGroupRequest request) => request switch
    {
        GetRequest get => [Key(get.Key)],
        PutRequest put => [Key(put.Key)],
        DeleteRequest delete => [Key(delete.Key)],
        AppendRequest append => [Key(append.Key)],
        CompareAndSetRequest swap => [Key(swap.Key)],
        ScanRequest scan => [new KeyRange(scan.From.Memory, scan.To.Memory)],
        RangeRequest range => [(range.Query?.Keys).ToStore()],
        BatchRequest batch => batch.Operations.Select(operation => Key(operation.Key)),
        CommitBatchRequest { Batch: { } batch } => RangesOf(batch),
        TxnRequest txn => txn.Conditions.Select(condition => Key(condition.Key))
            .Concat(txn.ToStore().Operations.Select(each => each.Query?.Range ?? KeyRange.Key(each.Key))),
        _ => [],
    };

    private static KeyRange Key(ByteString key) => KeyRange.Key(key.Memory);
}
