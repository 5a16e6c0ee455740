using Replication.Geo;
using Replication.Geo.Merging;

namespace Replication.Kv.Links;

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
