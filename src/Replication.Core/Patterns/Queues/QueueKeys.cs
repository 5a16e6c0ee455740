using System.Globalization;
using System.Text;
using System.Text.Unicode;
using Replication.Patterns.Collections;
using Replication.Primitives;

namespace Replication.Patterns.Queues;

/// <summary>The kinds of a queue's keys, in key order.</summary>
internal enum QueueKeyKind
{
    /// <summary>Marks a message that a handler has. Its value starts with the name of an owner.</summary>
    Claim,

    /// <summary>Marks a message that has no retries left. Its value is the last error.</summary>
    Dead,

    /// <summary>A <see cref="StoredMessage"/>.</summary>
    Message,

    /// <summary>Exists while the claims of one instance, or of an import, are valid.</summary>
    Owner,

    /// <summary>Marks a message that waits for its time or for a handler.</summary>
    Waiting,
}

/// <summary>A parsed key of a queue.</summary>
/// <param name="Queue">The queue's name.</param>
/// <param name="Kind">The kind.</param>
/// <param name="Id">The message's id, or the owner's name.</param>
/// <param name="Due">The time of a waiting message, in Unix milliseconds; otherwise 0.</param>
internal readonly record struct QueueKey(string Queue, QueueKeyKind Kind, string Id, long Due);

/// <summary>The keys of one queue: <c>_queues/NAME/v1/KIND/ID</c>, and <c>_queues/NAME/v1/wait/DUE/ID</c>.</summary>
/// <remarks>Each message has exactly one marker: waiting, claim or dead. Every write changes them atomically. The id
/// holds the only tag, so all keys of a message stay in one partition, also after a repartitioning.</remarks>
internal sealed class QueueKeys
{
    public const int MaxIdBytes = 1024;

    private const string Root = $"{LibraryKeys.Queues}/";
    private const int DueDigits = 14;

    private static readonly string[] Kinds = ["claim/", "dead/", "msg/", "owner/", "wait/"];
    private static readonly byte[] RootBytes = Encoding.UTF8.GetBytes(Root);

    public QueueKeys(string name)
    {
        ArgumentNullException.ThrowIfNull(name);

        // The prefix of a collection ends so, and a queue is registered next to one.
        Name = name.EndsWith('/') ? name[..^1] : name;
        Prefix = LogArguments.IsName(Name) ? $"{Root}{Name}/v1/" : throw new ArgumentException(
            $"The queue name '{Excerpt.Of(name)}' must have 1 to {LogArguments.MaxNameLength} ASCII letters, digits, "
            + "'-', '_' or '.'.", nameof(name));
    }

    /// <summary>Gets the range of all queues.</summary>
    public static KeyRange All { get; } = KeyRange.Prefix(Root);

    public string Name { get; }

    public string Prefix { get; }

    /// <summary>Gets the range of the owners and the waiting messages, which is all that a handler watches.</summary>
    public KeyRange Watched => RangeOf(QueueKeyKind.Waiting) with { From = RangeOf(QueueKeyKind.Owner).From };

    /// <exception cref="ArgumentException">The id is empty, too long or not valid text.</exception>
    public static string CheckId(string id)
    {
        ArgumentException.ThrowIfNullOrEmpty(id);
        int bytes = ValueFormats.Encode(id).Length;
        return bytes <= MaxIdBytes ? id : throw new ArgumentException(
            $"The message id '{Excerpt.Of(id)}' has {bytes} bytes; the limit is {MaxIdBytes}.", nameof(id));
    }

    /// <summary>Draws an id that belongs to a partition.</summary>
    public static string NewIdIn(string partition) => IdIn(partition, $"{Guid.CreateVersion7():N}");

    /// <summary>Gives a name the tag of a partition, if the store has any.</summary>
    public static string IdIn(string partition, string name) =>
        PartitionName.TryParse(partition, out _) ? $"{{{OutboxRows.TagOf(partition)}}}{name}" : name;

    /// <summary>Parses a key; null unless it is exactly one that a queue writes.</summary>
    public static QueueKey? Parse(ReadOnlySpan<byte> key)
    {
        if (!key.StartsWith(RootBytes) || !Utf8.IsValid(key)
            || Encoding.UTF8.GetString(key).Split('/', 5) is not [_, var name, "v1", var kind, var rest]
            || Array.IndexOf(Kinds, $"{kind}/") is not (>= 0 and int index) || !LogArguments.IsName(name))
        {
            return null;
        }

        long due = 0;
        if (index == (int)QueueKeyKind.Waiting)
        {
            if (rest.Length <= DueDigits || rest[DueDigits] != '/' || !rest[..DueDigits].All(char.IsAsciiDigit))
            {
                return null;
            }

            (due, rest) = (long.Parse(rest[..DueDigits], CultureInfo.InvariantCulture), rest[(DueDigits + 1)..]);
        }

        int end = rest.IndexOf('}');
        string id = end < 2 ? "" : end == rest.Length - 1 ? rest[1..end] : rest[(end + 1)..];
        return id != "" && Tagged(id) == rest ? new(name, (QueueKeyKind)index, id, due) : null;
    }

    public KeyRange RangeOf(QueueKeyKind kind) => KeyRange.Prefix(Prefix + Kinds[(int)kind]);

    /// <summary>Gets the range of the waiting messages whose time has come.</summary>
    public KeyRange DueAt(long now) => RangeOf(QueueKeyKind.Waiting) with { To = Encode(StartOf(now + 1)) };

    public string TextOf(QueueKeyKind kind, string id) => $"{Prefix}{Kinds[(int)kind]}{Tagged(id)}";

    public byte[] Message(string id) => Encode(TextOf(QueueKeyKind.Message, id));

    public byte[] Claim(string id) => Encode(TextOf(QueueKeyKind.Claim, id));

    public byte[] Dead(string id) => Encode(TextOf(QueueKeyKind.Dead, id));

    public byte[] Owner(string name) => Encode(TextOf(QueueKeyKind.Owner, name));

    public byte[] Waiting(long due, string id) => Encode(StartOf(due) + Tagged(id));

    /// <summary>Gets the writes that store a message as waiting.</summary>
    public TxnOperation[] Store(string id, StoredMessage message) =>
        [TxnOperation.Put(Message(id), message.Encode()), TxnOperation.Put(Waiting(message.Due, id), "")];

    /// <summary>Gets the deletes of whichever marker a stored message has. Claims do not change the message, so a
    /// condition on it covers them all.</summary>
    public TxnOperation[] Unmark(string id, ReadOnlyMemory<byte> stored) =>
    [
        TxnOperation.Delete(Claim(id)), TxnOperation.Delete(Dead(id)),
        TxnOperation.Delete(Waiting(StoredMessage.TryDecode(stored)?.Due ?? 0, id)),
    ];

    private static byte[] Encode(string key) => Encoding.UTF8.GetBytes(key);

    // An id without braces is its own tag, so it shares the partition of the item whose key it is.
    private static string Tagged(string id) => id.AsSpan().IndexOfAny('{', '}') < 0 ? $"{{{id}}}"
        : PartitionKey.TagOf(Encode(id)) is { IsEmpty: false } tag ? $"{{{Encoding.UTF8.GetString(tag)}}}{id}"
        : $"{{0}}{id}";

    private string StartOf(long due) =>
        string.Create(CultureInfo.InvariantCulture, $"{Prefix}{Kinds[(int)QueueKeyKind.Waiting]}{due:D14}/");
}
