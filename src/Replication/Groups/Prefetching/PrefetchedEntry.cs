using Replication.Groups.Scheduling;

namespace Replication.Groups.Prefetching;

/// <summary>What a group and the <see cref="PrefetchPool"/> share about one entry. Thread-safe.</summary>
internal sealed class PrefetchedEntry(IRowSource source, IInbox home)
{
    private volatile bool _isObsolete;

    public IRowSource Source => source;

    /// <summary>Gets the inbox of the group's executor.</summary>
    public IInbox Home => home;

    /// <summary>Gets or sets whether its rows are no longer needed.</summary>
    public bool IsObsolete { get => _isObsolete; set => _isObsolete = value; }
}
