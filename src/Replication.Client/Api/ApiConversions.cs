using Google.Protobuf;
using Google.Protobuf.Collections;
using Replication.Grpc.Api.V1;
using CopyRuleOfStore = Replication.CopyRule;
using RequestIdOfStore = Replication.RequestId;

namespace Replication.Grpc.Api;

using CopyRule = Replication.Grpc.Api.V1.CopyRule;
using ReadLevel = Replication.Grpc.Api.V1.ReadLevel;
using RequestId = Replication.Grpc.Api.V1.RequestId;

/// <summary>
/// Between the types of the API and those of the store. Wrapped bytes are shared and must stay unchanged.
/// </summary>
internal static class ApiConversions
{
    // What each put of a batch has seen; never changed.
    private static readonly OperationResult Nothing = new();

    public static ByteString Wrap(ReadOnlyMemory<byte> bytes) =>
        bytes.IsEmpty ? ByteString.Empty : UnsafeByteOperations.UnsafeWrap(bytes);

    /// <summary>Copies the bytes of a write. A cancelled write may still be serialized and executed after its caller
    /// has reused the buffer.</summary>
    public static ByteString Copy(ReadOnlyMemory<byte> bytes) =>
        bytes.IsEmpty ? ByteString.Empty : ByteString.CopyFrom(bytes.Span);

    /// <summary>Converts each element, without the allocations of an enumerator.</summary>
    public static TOut[] Map<TIn, TOut>(this IReadOnlyList<TIn> items, Func<TIn, TOut> convert)
    {
        TOut[] converted = items.Count == 0 ? [] : new TOut[items.Count];
        for (int i = 0; i < converted.Length; i++)
        {
            converted[i] = convert(items[i]);
        }

        return converted;
    }

    /// <summary>Adds copies of the operations of a batch. Kinds have the same numbers on both sides.</summary>
    public static void Add(this RepeatedField<Operation> operations, KeyValueBatch batch)
    {
        operations.Capacity = batch.Operations.Count;
        foreach (ref readonly KeyValueOperation operation in batch.AsSpan())
        {
            operations.Add(new Operation
            {
                Kind = (Operation.Types.Kind)operation.Kind,
                Key = Copy(operation.Key),
                Value = Copy(operation.Value),
                Version = operation.Version.Value,
            });
        }
    }

    /// <summary>Adds an operation to a batch, unless its kind is unknown to this version.</summary>
    public static bool TryAdd(this KeyValueBatch batch, Operation operation)
    {
        (ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> value) = (operation.Key.Memory, operation.Value.Memory);
        return operation.Kind switch
        {
            Operation.Types.Kind.Get => batch.Get(key),
            Operation.Types.Kind.Put => batch.Put(key, value),
            Operation.Types.Kind.Delete => batch.Delete(key),
            Operation.Types.Kind.Append => batch.Append(key, value),
            Operation.Types.Kind.RequireValue => batch.RequireValue(key, OptionalValue.Present(value)),
            Operation.Types.Kind.RequireAbsent => batch.RequireValue(key, null),
            Operation.Types.Kind.RequireVersion => batch.RequireVersion(key, new LogIndex(operation.Version)),
            _ => null,
        } is not null;
    }

    public static LogPosition? ToApi(this LogId id) =>
        id == default ? null : new LogPosition { Term = id.Term.Value, Index = id.Index.Value };

    public static LogId ToLogId(this LogPosition? position) =>
        position is null ? default : new LogId(new Term(position.Term), new LogIndex(position.Index));

    public static RequestIdOfStore ToStore(this RequestId? id)
    {
        if (id is null)
        {
            return new() { Stamp = Sessions.WriteStamp.Unstamped };
        }

        // An invalid stamp fails the check of session ids.
        Sessions.WriteStamp? stamp = id.IsStamp
            ? new(id.Writer, id.Sequence, new(id.BasisHistory, id.BasisPosition)) { IsResent = id.Resent }
            : null;
        return stamp is { IsValid: true }
            ? new() { Stamp = stamp }
            : new(id.SessionId, id.Sequence, id.AcknowledgedBelow) { Stamp = Sessions.WriteStamp.Unstamped };
    }

    public static RequestId? ToApi(this RequestIdOfStore id) => id switch
    {
        { IsNone: false } =>
            new() { SessionId = id.SessionId, Sequence = id.Sequence, AcknowledgedBelow = id.AcknowledgedBelow },
        { Stamp: { IsValid: true } stamp } => new()
        {
            SessionId = RequestId.StampSession,
            Writer = stamp.Writer,
            Sequence = stamp.Sequence,
            BasisHistory = stamp.Basis.History,
            BasisPosition = stamp.Basis.Position,
            Resent = stamp.IsResent,
        },
        _ => null,
    };

    public static StampBasis ToApi(this Sessions.WriteBasis basis) =>
        new() { History = basis.History, Position = basis.Position };

    /// <exception cref="ArgumentException">A number or a name is out of bounds.</exception>
    public static CopyRuleOfStore? ToStore(this CopyRule? rule) => rule is null
        ? null
        : new CopyRuleOfStore(Math.Max(rule.DataCopiesMin, 1), Math.Max(rule.RegionsMin, 1), rule.Regions);

    public static CopyRule? ToApi(this CopyRuleOfStore? rule) => rule is null
        ? null
        : new CopyRule
        {
            DataCopiesMin = rule.DataCopiesMin,
            RegionsMin = rule.RegionsMin,
            Regions = { rule.Regions },
        };

    /// <summary>Converts the levels that every kind of group serves; null for others.</summary>
    public static ReadConsistency? ToStore(this ReadLevel level) => level switch
    {
        ReadLevel.Linearizable => ReadConsistency.Linearizable,
        ReadLevel.LeaseLinearizable => ReadConsistency.LeaseLinearizable,
        ReadLevel.ConsistentPrefix => ReadConsistency.ConsistentPrefix,
        _ => null,
    };

    /// <summary>Adds what the operations of a batch saw; if it is trimmed, up to the last one that saw
    /// something.</summary>
    public static void Add(
        this RepeatedField<OperationResult> results, IReadOnlyList<KeyValueOperationResult> operations, bool isTrimmed)
    {
        int count = operations.Count;
        while (isTrimmed && count > 0 && IsEmpty(operations[count - 1]))
        {
            count--;
        }

        results.Capacity = count;
        for (int i = 0; i < count; i++)
        {
            KeyValueOperationResult seen = operations[i];
            results.Add(IsEmpty(seen)
                ? Nothing : new() { Found = seen.Found, Value = Wrap(seen.Value), Version = seen.Version.Value });
        }
    }

    private static bool IsEmpty(in KeyValueOperationResult result) =>
        result is { Found: false, Value.IsEmpty: true, Version.Value: 0 };
}
