using Replication.Grpc.Api.V1;
using Replication.Kv.Leases;

namespace Replication.Grpc.Api;

/// <summary>Converts deadlines and changes of expiry. They are operations of their own.</summary>
internal static class ExpiryConversions
{
    public static TxnOp ToApi(TxnOperation operation, Google.Protobuf.ByteString key, Google.Protobuf.ByteString value)
    {
        long deadline = operation.ExpiresAt is { } at ? LeaseRow.CheckDeadline(at) : 0;
        return operation switch
        {
            { Kind: TxnOperationKind.Put } =>
                new() { PutUntil = new() { Key = key, Value = value, ExpiresAtUnixMs = deadline } },
            { Ttl: { } ttl } => new() { SetExpiry = new() { Key = key, TtlMs = Durations.ToMs(ttl) } },
            { ExpiresAt: not null } => new() { SetExpiry = new() { Key = key, ExpiresAtUnixMs = deadline } },
            _ => new() { SetExpiry = new() { Key = key, Never = true } },
        };
    }

    public static TxnOperation ToStore(TxnPutUntil put) =>
        TxnOperation.PutUntil(put.Key.Memory, put.Value.Memory, DeadlineOf(put.ExpiresAtUnixMs));

    public static TxnOperation ToStore(TxnSetExpiry change) => change switch
    {
        { HasTtlMs: true } => TxnOperation.ExpireAfter(change.Key.Memory, Durations.FromMs(change.TtlMs)),
        { HasExpiresAtUnixMs: true } => TxnOperation.ExpireAt(change.Key.Memory, DeadlineOf(change.ExpiresAtUnixMs)),
        { Never: true } => TxnOperation.Persist(change.Key.Memory),
        _ => throw new ArgumentException("set_expiry has no expiry. Set ttl_ms, expires_at_unix_ms, or never to true."),
    };

    private static DateTimeOffset DeadlineOf(long unixMs) =>
        unixMs is >= LeaseRow.MinDeadline and <= LeaseRow.MaxDeadline
            ? DateTimeOffset.FromUnixTimeMilliseconds(unixMs)
            : throw new ArgumentException(
                $"expires_at_unix_ms is {unixMs}. Give milliseconds since 1970, in the years 2000 to 5999.");
}
