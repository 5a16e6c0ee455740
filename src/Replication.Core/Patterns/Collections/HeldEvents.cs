namespace Replication.Patterns.Collections;

/// <summary>The events of one partition that its relay passes over for now: those that cannot be published or wait
/// for the end of their import, and the later ones of the same items. They stay in the store. Not thread-safe.
/// </summary>
/// <remarks>Events are in commit order, so a new one lies after those that were passed over.</remarks>
internal sealed class HeldEvents(KeyRange outbox)
{
    private readonly HashSet<string> _items = [];
    private long? _since;

    /// <summary>Gets the rows that have not been passed over.</summary>
    public KeyRange Rest { get; private set; } = outbox;

    /// <summary>Gets or sets the smallest size of a value that the log has refused.</summary>
    public int RefusedBytes { get; set; } = int.MaxValue;

    /// <summary>Gets or sets the key of the <see cref="ImportHold"/> that was found; null if none was.</summary>
    public byte[]? ImportKey { get; set; }

    /// <summary>Gets for how long events have been held; null if none is.</summary>
    public TimeSpan? Age => _since is long since ? TimeProvider.System.GetElapsedTime(since) : null;

    public bool AwaitsImport(KeyValueItem row) => ImportKey is not null && ImportHold.Covers(row.Key.Span);

    public bool IsBehindHeldEvent(LogMessage record) => ItemOf(record) is { } item && _items.Contains(item);

    /// <summary>Passes over the first row of <see cref="Rest"/>. Its record is null if it is unreadable.</summary>
    public void Hold(KeyValueItem row, LogMessage? record)
    {
        _since ??= TimeProvider.System.GetTimestamp();
        Rest = Rest with { From = (byte[])[.. row.Key.Span, 0] };
        if (ItemOf(record) is { } item)
        {
            _items.Add(item);
        }
    }

    private static string? ItemOf(LogMessage? record) => record?.Headers?.GetValueOrDefault(OutboxEvent.KeyHeader);
}
