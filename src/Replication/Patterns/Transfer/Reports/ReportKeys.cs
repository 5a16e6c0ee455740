using System.IO.Hashing;
using System.Text;
using Replication.Kv;
using Replication.Kv.Transactions;
using Replication.Patterns.Collections;

namespace Replication.Transfer;

/// <summary>Classifies and identifies the keys of a report.</summary>
internal static class ReportKeys
{
    private static readonly byte[] Outbox = Encoding.UTF8.GetBytes($"{LibraryKeys.Outbox}/");

    /// <summary>Tells whether a change is never imported. The holder of a lost lock no longer has it, and the relay's
    /// delete or mark would drop an event before the target has published it. A consumer's position
    /// would claim effects that the import has skipped.</summary>
    public static bool IsInternal(ReadOnlySpan<byte> key, bool isDelete) =>
        KeyOwnership.IsLockKey(key) || (isDelete && key.StartsWith(Outbox)) || SentMark.IsMark(key)
        || InboxKeys.IsPosition(key);

    /// <summary>Gets where the key of an outbox row has its revision; 0 for any other key.</summary>
    public static int StampOf(ReadOnlySpan<byte> key) => key.StartsWith(Outbox) ? OutboxRows.StampOffsetOf(key) : 0;

    /// <summary>Hashes a key. An imported outbox row gets a new revision in its key, and keeps this hash.</summary>
    public static UInt128 IdOf(ReadOnlySpan<byte> key) =>
        XxHash128.HashToUInt128(StampOf(key) is > 0 and int offset ? KeyStamp.Apply(key, offset, 0) : key);

    /// <summary>Gets a header of the event that a change stores; null if it stores none.</summary>
    public static string? EventHeaderOf(in LostChange change, string header) =>
        change.IsDelete || StampOf(change.Key.Span) == 0 ? null
        : OutboxRows.TryDecode(new() { Key = change.Key, Value = change.Record.Value })?.Headers
            ?.GetValueOrDefault(header);
}
