using Replication.Primitives;

namespace Replication.Storage.Payloads;

/// <summary>An entry on its way to the write-ahead log whose values may go into a payload file.</summary>
/// <param name="group">Its group.</param>
/// <param name="entry">The entry.</param>
/// <param name="payloads">The payload files of the group's engine.</param>
internal sealed class LargeEntry(GroupId group, LogEntry entry, GroupPayloads payloads)
{
    public GroupId Group => group;

    public LogEntry Entry => entry;

    public GroupPayloads Payloads => payloads;

    /// <summary>Gets its large values. They have their blocks once <see cref="File"/> is set.</summary>
    public StoredValue[] Values => field ??= payloads.FindValues(entry.Payload);

    public long ValueBytes => Values.Sum(value => (long)value.Length);

    /// <summary>Gets or sets the file in which its values are durable; null if they stay in the entry.</summary>
    public PayloadFile? File { get; set; }
}
