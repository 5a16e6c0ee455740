using Google.Protobuf;
using Google.Protobuf.Collections;
using Replication.Etcd.Protocol;
using Replication.Kv.EtcdMode;

namespace Replication.Etcd.Kv;

/// <summary>Converts results to responses. The bytes of a result never change, so they are not copied.</summary>
internal static class KvResponses
{
    public static KeyValue Of(in KeyValueItem item) => new()
    {
        Key = UnsafeByteOperations.UnsafeWrap(item.Key),
        Value = UnsafeByteOperations.UnsafeWrap(item.Value),
        CreateRevision = item.CreateRevision,
        ModRevision = item.ModRevision,
        Version = item.ChangeCount,
        Lease = item.LeaseId,
    };

    public static RangeResponse Of(EtcdRange _, EtcdResult result, ResponseHeader header)
    {
        RangeResponse response =
            new() { Header = header, Count = result.Count, More = result.HasMore, Encoded = result.Encoded };
        Add(response.Kvs, result.Items);
        return response;
    }

    public static PutResponse Of(EtcdPut _, EtcdResult result, ResponseHeader header) =>
        new() { Header = header, PrevKv = result.Items is [var previous] ? Of(previous) : null };

    public static DeleteRangeResponse Of(EtcdDelete _, EtcdResult result, ResponseHeader header)
    {
        DeleteRangeResponse response = new() { Header = header, Deleted = result.Count };
        Add(response.PrevKvs, result.Items);
        return response;
    }

    public static TxnResponse Of(EtcdTransaction transaction, EtcdResult result, ResponseHeader header)
    {
        TxnResponse response = new() { Header = header, Succeeded = result.Succeeded };
        EtcdOperation[] branch = result.Succeeded ? transaction.Then : transaction.Else;
        for (int i = 0; i < branch.Length; i++)
        {
            // As in etcd, an operation's header has only a revision, and a nested transaction's is empty.
            EtcdResult part = result.Results[i];
            ResponseHeader inner = new() { Revision = branch[i] is EtcdTransaction ? 0 : part.Revision };
            response.Responses.Add(branch[i] switch
            {
                EtcdPut put => new ResponseOp { ResponsePut = Of(put, part, inner) },
                EtcdRange range => new ResponseOp { ResponseRange = Of(range, part, inner) },
                EtcdDelete delete => new ResponseOp { ResponseDeleteRange = Of(delete, part, inner) },
                var nested => new ResponseOp { ResponseTxn = Of((EtcdTransaction)nested, part, inner) },
            });
        }

        return response;
    }

    private static void Add(RepeatedField<KeyValue> destination, IReadOnlyList<KeyValueItem> items)
    {
        destination.Capacity = items.Count;
        for (int i = 0; i < items.Count; i++)
        {
            destination.Add(Of(items[i]));
        }
    }
}
