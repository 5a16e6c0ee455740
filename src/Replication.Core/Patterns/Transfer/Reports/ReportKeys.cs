using System.IO.Hashing;
using System.Text;
using Replication.Kv;
using Replication.Kv.Transactions;
using Replication.Patterns.Collections;
using Replication.Patterns.Queues;

namespace Replication.Patterns.Transfer;

/// <summary>What a change of a report means to its import.</summary>
internal enum ChangeKind
{
    /// <summary>A write of the application.</summary>
    Item,

    /// <summary>An outbox row.</summary>
    Event,

    /// <summary>The record of an inbox, which makes its revision the effect of a consumer.</summary>
    InboxRecord,

    /// <summary>The enqueue of a message.</summary>
    Message,

    /// <summary>The end of a message, which makes its revision the effect of a handler.</summary>
    Completion,

    /// <summary>A write of the library that is imported if its key is unchanged, and otherwise left out.</summary>
    Optional,

    /// <summary>A write of the library that is never imported.</summary>
    Ignored,
}

/// <summary>Classifies and identifies the keys of a report.</summary>
internal static class ReportKeys
{
    private static readonly byte[] Outbox = Encoding.UTF8.GetBytes($"{LibraryKeys.Outbox}/");
    private static readonly byte[] Seeded = Encoding.UTF8.GetBytes($"{LibraryKeys.Seeded}/");
    private static readonly byte[] Checkpoints = [.. Seeded, .. "upgrades/"u8];
    private static readonly byte[] Cache = Encoding.UTF8.GetBytes($"{LibraryKeys.Cache}/");

    public static ChangeKind KindOf(in LostChange change)
    {
        ReadOnlySpan<byte> key = change.Key.Span;

        // An application may keep its own data under the cache's prefix. An entry starts with its version.
        return IsIgnored(key, change.IsDelete) ? ChangeKind.Ignored
            : StampOf(key) > 0 ? ChangeKind.Event
            : InboxKeys.HashIn(key) is not null ? ChangeKind.InboxRecord
            : QueueKeys.Parse(key) is not null ? (change.IsDelete ? ChangeKind.Optional : ChangeKind.Message)
            : key.StartsWith(Seeded) ? ChangeKind.Optional
            : key.StartsWith(Cache) && (change.IsDelete || change.Record.Value.Span is [1, ..]) ? ChangeKind.Optional
            : ChangeKind.Item;
    }

    /// <summary>Tells whether a change is never imported. The holder of a lost lock no longer has it. The relay's
    /// delete or mark would drop an event before the target has published it. A consumer's position, a migration's
    /// checkpoint and a cache's quota would claim writes that the import has skipped.</summary>
    public static bool IsIgnored(ReadOnlySpan<byte> key, bool isDelete) =>
        KeyOwnership.IsLockKey(key) || SentMark.IsMark(key) || ImportHold.IsHold(key) || InboxKeys.IsPosition(key)
        || key.StartsWith(Checkpoints) || key.IndexOf("_replication-quota/"u8) > 0 || ImportedMessages.IsDerived(key)
        || (isDelete && (key.StartsWith(Outbox) || InboxKeys.HashIn(key) is not null));

    /// <summary>Tells whether a migration's pass wrote a value. That changes nothing that a reader sees.</summary>
    public static bool IsRewrite(ReadOnlySpan<byte> value) => UpgradeNotes.Read(value, out _) is { FormerETag: not "" };

    /// <summary>Gets where the key of an outbox row has its revision; 0 for any other key.</summary>
    public static int StampOf(ReadOnlySpan<byte> key) => key.StartsWith(Outbox) ? OutboxRows.StampOffsetOf(key) : 0;

    /// <summary>Hashes a key. An imported outbox row gets another key, and keeps this hash.</summary>
    public static UInt128 IdOf(ReadOnlySpan<byte> key) => XxHash128.HashToUInt128(
        StampOf(key) is > 0 and int offset ? KeyStamp.Apply(ImportHold.ImportedKeyOf(key), offset, 0) : key);

    /// <summary>Gets a header of the event that a change stores; null if it stores none.</summary>
    public static string? EventHeaderOf(in LostChange change, string header) =>
        change.IsDelete
            ? null
            : EventHeaderOf(new KeyValueItem { Key = change.Key, Value = change.Record.Value }, header);

    /// <summary>Gets a header of the event in a row; null if it has none.</summary>
    public static string? EventHeaderOf(KeyValueItem row, string header) =>
        StampOf(row.Key.Span) == 0 ? null : OutboxRows.TryDecode(row)?.Headers?.GetValueOrDefault(header);
}
