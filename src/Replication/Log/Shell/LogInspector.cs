using Replication.Geo.Shell;
using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Log.Links;
using Replication.Log.Machine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Log.Shell;

/// <summary>Describes the published state of a log. Thread-safe.</summary>
internal sealed class LogInspector(GroupClient group, LogStateMachine machine, LinkedGroup? links)
{
    private volatile Measured? _measured;

    /// <inheritdoc cref="ReplicatedLog.LocalInfo"/>
    public LogInfo? Local => machine.PublishedHead is { HasData: true } head
        ? Describe(head.Bounds, head, head.Size.Bytes)
        : null;

    /// <summary>Describes a log with any engine. It may wait for the disk.</summary>
    public LogInfo Read(CancellationToken cancellationToken)
    {
        using IKeyValueSnapshot snapshot = machine.Engine.CaptureSnapshot();
        CursorCheck state = new(snapshot);
        (long countedFrom, long bytes, _) = state.Head?.Size ?? LogSize.Uncounted(state.Bounds);
        return Describe(state.Bounds, state.Head, bytes + Measure(snapshot, state, countedFrom, cancellationToken));
    }

    public LogCursor Seek(LogStart start)
    {
        using IKeyValueSnapshot snapshot = machine.Engine.CaptureSnapshot();
        return LogWriter.Require(new CursorCheck(snapshot).Seek(start), group.Name, start).Cursor;
    }

    // Records that the state machine has not counted must be read. The next call continues where this one ends.
    private long Measure(IKeyValueSnapshot snapshot, CursorCheck state, long end, CancellationToken cancellationToken)
    {
        long first = state.Bounds.First;
        (long from, long bytes) =
            _measured is { } known && known.First == first && known.Last.Position < end && state.Includes(known.Last)
                ? (known.Last.Position + 1, known.Bytes)
                : (first, 0);
        while (from < end)
        {
            cancellationToken.ThrowIfCancellationRequested();
            long before = Math.Min(end, from + LogSize.RecordsPerStep);
            bytes += snapshot is EngineSnapshot own
                ? LogSize.Measure(own, from, before)
                : snapshot.Scan(LogKeys.OfRecord(from), LogKeys.OfRecord(before)).Sum(each => (long)each.Value.Length);
            (_measured, from) = (new(first, state.CursorAt(before - 1), bytes), before);
        }

        return bytes;
    }

    private LogInfo Describe(LogBounds bounds, LogHead? head, long bytes) => new()
    {
        FirstPosition = bounds.First,
        LastPosition = bounds.Next - 1,
        SizeBytes = bytes,
        HistoryId = head?.HistoryId ?? 0,
        StandbyPosition = head is not { Geo.Links: [_, ..] } ? null : links?.Contacts.Peers.CopiedThrough(head),
        Retention = head?.Settings.Retention ?? default,
        Consumers = head is { Settings.Consumers.Length: > 0 } ? ConsumersOf(head) : [],
    };

    private LogConsumerInfo[] ConsumersOf(LogHead head)
    {
        // The log time of an idle log stands still.
        long now = Math.Max(machine.LinkEngine!.PublishedTimestamp.UnixMilliseconds, group.UtcUnixMilliseconds);
        return Array.ConvertAll(head.Settings.Consumers, consumer => new LogConsumerInfo
        {
            Name = consumer.Name,
            Cursor = head.CursorOf(consumer),
            Lag = head.Revision - head.CursorOf(consumer).Position,
            ActiveInstance = head.IsPrimary ? consumer.ActiveAt(head.HistoryId, now) : null,
            WaitingInstances = machine.Waiters.Of(consumer.Name, now),
        });
    }

    private sealed record Measured(long First, LogCursor Last, long Bytes);
}
