using Replication.Geo;
using Replication.Geo.Merging;

namespace Replication.Kv.Links;

/// <summary>The detail of <see cref="StoreError.NotMergeable"/>. The numbers are part of the format.</summary>
internal enum MergeRefusal
{
    None = 0,
    Condition = 1,
    Lease = 2,
    Read = 3,
    RegisterWrite = 4,
    CounterWrite = 5,
    SetWrite = 6,
    EtcdMode = 7,
    UniqueIndex = 8,
}

/// <summary>Finds the requests whose meaning would not hold across the clusters of an active-active link.</summary>
internal static class MergeRefusals
{
    public static MergeRefusal Of(Mesh mesh, in KeyValueOperation operation) =>
        mesh.TypeOf(operation.Key.Span) is not { } type ? MergeRefusal.None : operation.Kind switch
        {
            KeyValueOperationKind.Delete => MergeRefusal.None,
            KeyValueOperationKind.Put => OfPut(type, operation.Value),
            KeyValueOperationKind.Append => WrongWrite(type),
            KeyValueOperationKind.Get => MergeRefusal.Read,
            _ => MergeRefusal.Condition,
        };

    public static MergeRefusal Of(Mesh mesh, KeyValueTransaction transaction) =>
        transaction.Conditions.Any(condition => mesh.TypeOf(condition.Key.Span) is not null) ? MergeRefusal.Condition
        : Recreates(mesh, transaction.ThenOperations) || Recreates(mesh, transaction.ElseOperations)
            ? MergeRefusal.CounterWrite
        : transaction.Operations.Select(operation => Of(mesh, operation))
            .FirstOrDefault(refusal => refusal != MergeRefusal.None);

    public static string Explain(MergeRefusal refusal) => "an active-active link merges these keys. " + refusal switch
    {
        MergeRefusal.Condition => "A condition cannot hold across clusters. Use a key outside the merged prefixes.",
        MergeRefusal.Lease => "They cannot have a lease or a time to live. Use a key outside the merged prefixes.",
        MergeRefusal.Read => "They cannot be read linearizably, with bounded staleness or within a write. Read at the "
            + "level 'session' or 'prefix', or set DefaultConsistency to 'linearizable,prefix'.",
        MergeRefusal.EtcdMode => "The store cannot also be in etcd mode. Delete the link, or serve another store.",
        MergeRefusal.UniqueIndex => "A unique index cannot hold across clusters. Use an index that is not unique.",
        MergeRefusal.RegisterWrite => "A register allows only put and delete.",
        MergeRefusal.CounterWrite => "A counter allows only increment and delete, in separate requests.",
        _ => "A member of a set allows only delete, and put with an empty value.",
    };

    private static MergeRefusal Of(Mesh mesh, TxnOperation operation) => operation.Kind switch
    {
        TxnOperationKind.Delete or TxnOperationKind.DeleteRange => MergeRefusal.None,
        TxnOperationKind.GetRange => mesh.Overlaps(operation.Query!.Range) ? MergeRefusal.Read : MergeRefusal.None,
        _ => mesh.TypeOf(operation.Key.Span) is not { } type ? MergeRefusal.None
            : operation.Kind == TxnOperationKind.Get ? MergeRefusal.Read
            : operation.HasExpiry || operation.Kind == TxnOperationKind.SetExpiry ? MergeRefusal.Lease
            : operation.Kind == TxnOperationKind.Put ? OfPut(type, operation.Value)
            : type == MergeType.Counter ? MergeRefusal.None : WrongWrite(type),
    };

    private static MergeRefusal OfPut(MergeType type, ReadOnlyMemory<byte> value) =>
        type == MergeType.Register || (type == MergeType.Set && value.IsEmpty) ? MergeRefusal.None : WrongWrite(type);

    private static MergeRefusal WrongWrite(MergeType type) => MergeRefusal.RegisterWrite + (int)type;

    // The two would become one change that looks like a decrement, and concurrent deletes would subtract twice.
    private static bool Recreates(Mesh mesh, IReadOnlyList<TxnOperation> operations) => operations
        .Where(operation => operation.Kind is TxnOperationKind.Delete or TxnOperationKind.DeleteRange)
        .Select(delete => delete.Query?.Range ?? KeyRange.Key(delete.Key))
        .Any(deleted => operations.Any(operation => operation.Kind == TxnOperationKind.Increment
            && deleted.Contains(operation.Key.Span) && mesh.TypeOf(operation.Key.Span) == MergeType.Counter));
}
