using Replication.Kv.Machine;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Tables;

namespace Replication.Kv.EtcdMode;

/// <summary>The <see cref="CommandCosts"/> of an <see cref="EtcdOperation"/>, whichever branches it takes.</summary>
internal static class EtcdCosts
{
    private const int MaxShortParts = 512;

    public static bool MayTakeLong(EtcdOperation operation) => operation.CountParts() > MaxShortParts
        || operation.Any(0, static (part, _) => AnyKeys(part, 0, static (keys, _, _) => !keys.IsSingle));

    public static bool Exceeds(EtcdOperation operation, KeyValueLimits limits) =>
        operation.Any(limits, static (part, allowed) => part is EtcdPut put
            ? put.Key.Length > allowed.KeyBytesMax || put.Value.Length > EtcdPut.MaxValueBytes
            : AnyKeys(part, 0, static (keys, _, _) =>
                Math.Max(keys.Key.Length, keys.End.Length) > KeyValueFormat.KeyBytesMax));

    public static bool AddsData(ReadOnlyMemory<byte> body) => Any(body, 0, static (part, _) => part is EtcdPut);

    public static bool AddsKeys(ReadOnlyMemory<byte> body, EngineSnapshot published) =>
        Any(body, published, static (part, state) => part is EtcdPut put
            && state.TryFind(KeySpace.User, put.Key.Span, out Row row) is var lookup
            && (lookup == Lookup.Absent || (lookup == Lookup.Found && put.Lease != 0 && row.Revisions.Lease == 0)));

    public static bool ReadsDisk(EtcdOperation operation, IRevisionEngine engine) =>
        operation.Any(engine, static (part, state) => part is EtcdPut { Lease: not 0 }
            || AnyKeys(part, state, static (keys, usesValue, rows) =>
                !keys.IsSingle || CommandCosts.KeyReadsDisk(rows, keys.Key, usesValue)));

    // A malformed command costs nothing.
    private static bool Any<TState>(
        ReadOnlyMemory<byte> body, TState state, Func<EtcdOperation, TState, bool> matches) =>
        EtcdCodec.TryRead(body)?.Any(state, matches) == true;

    // Tests the keys that one part names itself. The flag tells whether it may use their values.
    private static bool AnyKeys<TState>(EtcdOperation part, TState state, Func<EtcdKeys, bool, TState, bool> matches)
    {
        foreach (EtcdCondition condition in (part as EtcdTransaction)?.Conditions ?? [])
        {
            if (matches(condition.Keys, condition.Target == TxnTarget.Value, state))
            {
                return true;
            }
        }

        return part switch
        {
            EtcdRange range => matches(range.Keys, true, state),
            EtcdPut put => matches(new(put.Key), true, state),
            EtcdDelete delete => matches(delete.Keys, true, state),
            _ => false,
        };
    }
}
