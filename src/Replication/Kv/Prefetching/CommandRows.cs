using MessagePack;
using Replication.Geo.Merging;
using Replication.Geo.State;
using Replication.Groups.Prefetching;
using Replication.Kv.EtcdMode;
using Replication.Kv.Machine;
using Replication.Kv.Transactions;
using Replication.StateMachines;

namespace Replication.Kv.Prefetching;

/// <summary>Lists the keys and leases that an entry of a store names, in all of its branches.</summary>
/// <remarks>A range counts as its first key, because its cursor reads ahead. Staged pages are left out: they arrive in
/// key order and replace nothing.</remarks>
internal static class CommandRows
{
    // The blocks of more rows would not stay in the cache.
    private const int MaxRows = 1 << 16;

    public static void List(ReadOnlyMemory<byte> payload, List<RowHint> rows)
    {
        if (!CommandEnvelope.TryReadKnown(payload, out _, out ReadOnlyMemory<byte> command))
        {
            return;
        }

        if (LinkCommand.IsOne(command.Span))
        {
            ListLink(command, rows);
        }
        else if (StoreCommand.TryRead(command, out StoreCommand header))
        {
            ListCommand(header, rows);
        }
        else
        {
            ListBatch(command, rows);
        }
    }

    private static void ListCommand(in StoreCommand command, List<RowHint> rows)
    {
        switch (command.Kind)
        {
            case StoreCommandKind.Batch or StoreCommandKind.MergedPuts:
                ListBatch(command.Body, rows);
                break;
            case StoreCommandKind.Transaction when TransactionCodec.TryRead(command.Body) is { } transaction:
                Add(rows, transaction.Conditions.Select(condition => new RowHint(condition.Key)));
                Add(rows, transaction.Operations.Select(
                    operation => new RowHint(operation.Query?.Range.From ?? operation.Key, operation.LeaseId)));
                break;
            case StoreCommandKind.EtcdTransaction when EtcdCodec.TryRead(command.Body) is { } request:
                Add(rows, request.Flatten().SelectMany(RowsOf));
                break;
            case StoreCommandKind.KeepAlive or StoreCommandKind.GrantChosen
                when command.ReadNumbers() is [long lease, ..]:
                rows.Add(new(default, lease));
                break;
            case StoreCommandKind.Revoke or StoreCommandKind.Expire when command.ReadNumbers() is { } numbers:
                Add(rows, numbers.Chunk(2).Select(pair => new RowHint(default, pair[0], EndsLease: true)));
                break;
            default:
                break;
        }
    }

    private static IEnumerable<RowHint> RowsOf(EtcdOperation part) => part switch
    {
        EtcdPut put => [new(put.Key, put.Lease)],
        EtcdDelete delete => [new(delete.Keys.Key)],
        EtcdRange range => [new(range.Keys.Key)],
        EtcdTransaction transaction => transaction.Conditions.Select(condition => new RowHint(condition.Keys.Key)),
        _ => [],
    };

    private static void ListLink(ReadOnlyMemory<byte> command, List<RowHint> rows)
    {
        switch (LinkCommand.TryRead(command))
        {
            case { Step: LinkStep.Apply, Parts: 0 } link when ShippedChange.DecodeLazily(link.Payload) is { } changes:
                Add(rows, changes.Select(change => new RowHint(change.Key, change.Lease)));
                break;
            case { Step: LinkStep.Merge } link when ShippedState.Decode(link.Payload) is { } states:
                Add(rows, states.Select(state => new RowHint(state.Key)));
                break;
            default:
                break;
        }
    }

    private static void ListBatch(ReadOnlyMemory<byte> command, List<RowHint> rows)
    {
        if (command.Span is not [KeyValueFormat.Version, ..])
        {
            return;
        }

        try
        {
            int count = Math.Min(KeyValueCommandCodec.ReadCount(ref command), MaxRows);
            rows.EnsureCapacity(count);
            for (int i = 0; i < count; i++)
            {
                rows.Add(new(KeyValueCommandCodec.ReadOperation(ref command, out _).Key));
            }
        }
        catch (MessagePackSerializationException)
        {
            // A malformed command changes nothing.
            rows.Clear();
        }
    }

    // A conditional write names its key two or three times in a row.
    private static void Add(List<RowHint> rows, IEnumerable<RowHint> named)
    {
        foreach (RowHint row in named.Take(MaxRows - rows.Count))
        {
            if (rows is not [.., var last] || last.Lease != row.Lease || !last.Key.Span.SequenceEqual(row.Key.Span))
            {
                rows.Add(row);
            }
        }
    }
}
