using Replication.Cluster.Levels;
using Replication.Log.Links;
using Replication.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Log.Machine;

/// <summary>Applies one batch, consumer or retention command to a primary in format 4. The caller stores the head's
/// bounds and frees trimmed records.</summary>
internal readonly struct LogStreamMachine(
    IRevisionEngine engine, LogHead head, ApplyContext context, ClaimWaiters waiters)
{
    private static LogReply Done => new(LogStatus.Done);

    private static LogReply Declined => new(LogStatus.ConditionFailed);

    private long Now => context.Timestamp.UnixMilliseconds;

    public static bool Handles(ReadOnlySpan<byte> command) => LogBatch.IsOne(command) || LogControl.IsOne(command);

    public LogReply Execute(ReadOnlySpan<byte> command)
    {
        if (LogBatch.IsOne(command))
        {
            return LogBatch.TryRead(command, out LogBatch batch) ? Append(batch) : new(LogStatus.Malformed);
        }

        if (LogControl.TryRead(command) is not { } control)
        {
            return new(LogStatus.Malformed);
        }

        using EngineSnapshot state = engine.CaptureApplied();
        CursorCheck records = new(state, head);
        StoredConsumer? consumer = head.Settings.Find(control.Name);
        switch (control.Kind)
        {
            case LogCommandKind.SetRetention when control.Retention != default && !head.AreLinksUpgraded:
                return new(LogStatus.UpgradePending);
            case LogCommandKind.SetRetention:
                head.Settings = head.Settings.With(control.Retention, Now);
                return Done;
            case LogCommandKind.Retain:
                RetentionRules.Apply(head, state, context.Timestamp, control.TimeoutMilliseconds, control.IsDiskLow);
                return Done;
            case LogCommandKind.Hold:
                head.Hold(control.Standby);
                return Done;
            case LogCommandKind.Claim:
                LogReply claimed = consumer is null ? Create(control, records) : Claim(control, consumer);
                waiters.OnClaim(control, isDeclined: claimed.Status == LogStatus.ConditionFailed, Now);
                return claimed;
            case LogCommandKind.Commit or LogCommandKind.Release when consumer is not null:
                return Commit(control, consumer, records);
            case LogCommandKind.Reset when consumer is not null:
                LogReply start = records.Seek(control.Start);
                return start.Status == LogStatus.Done ? Store(StartAt(control, start.Cursor)) : start;
            case LogCommandKind.Delete when consumer is not null:
                head.Settings = head.Settings.Without(control.Name);
                return Done;
            default:
                return Declined;
        }
    }

    private LogReply Append(LogBatch batch)
    {
        long first = head.Bounds.Next;
        long expected = batch.Condition.ExpectedPosition ?? first;
        int? carrier = head.Has(Feature.ImportedBatches) ? ImportBatch.FindCarrier(batch) : null;
        if (carrier is not null)
        {
            // It is unknown after the upgrade, and a failback may have cut the log below it.
            head.ImportedThrough = Math.Min(head.ImportedThrough ?? long.MaxValue, first - 1);
        }

        bool moves = carrier is not null && expected > head.ImportedThrough && expected < first;
        if (!head.HasHistory(batch.Condition.ExpectedHistoryId) || (expected != first && !moves))
        {
            return new(LogStatus.ConditionFailed, first)
            {
                KeptThrough = head.EndOf(batch.Condition.ExpectedHistoryId),
            };
        }

        if (batch.HasHeaders && !head.AreLinksUpgraded)
        {
            return new(LogStatus.UpgradePending);
        }

        long next = first;
        while (batch.TryTake(out ReadOnlySpan<byte> record, out int headerBytes))
        {
            if (moves && next - first == carrier)
            {
                (byte[] moved, headerBytes) = ImportBatch.Move(record, headerBytes, expected + next - first, next);
                record = moved;
            }

            KeyRevisions numbers = LogKeys.NumbersOf(head.TakeOffset(record.Length), headerBytes);
            head.NoteHeaders(next, headerBytes);
            LogRecords.Add(engine, KeySpace.User, next++, record, numbers);
        }

        head.Bounds = head.Bounds with { Next = next };
        head.ImportedThrough = carrier is null ? head.ImportedThrough : next - 1;
        head.WrittenThrough = context.Timestamp.Value;
        return new(LogStatus.Done, first);
    }

    private LogReply Create(LogControl control, CursorCheck records)
    {
        LogReply start = !head.AreLinksUpgraded ? new(LogStatus.UpgradePending)
            : head.Settings.Consumers.Length >= LogLimits.MaxConsumers ? new(LogStatus.TooManyConsumers)
            : records.Seek(control.Start);
        return start.Status == LogStatus.Done ? Claim(control, StartAt(control, start.Cursor)) : start;
    }

    // Retention moves the first record on, so such a start is fixed only by the next claim.
    private StoredConsumer StartAt(LogControl control, LogCursor cursor) => new(control.Name, cursor)
    {
        FollowsStart = head.Has(Feature.ConsumerStarts) && control.Start is { IsEnd: false, Position: null }
            && cursor.Position < head.Bounds.First,
    };

    private LogReply Claim(LogControl control, StoredConsumer consumer)
    {
        // The owner keeps its generation, so that a delayed copy of its request cannot end its claim.
        bool isOwner = consumer.OwnerIn(head.HistoryId) == control.Instance;
        if (!isOwner && consumer.ActiveAt(head.HistoryId, Now) is not null)
        {
            return Declined;
        }

        bool racesRetention = consumer.FollowsStart && head.Bounds.First > 1 && head.Settings.Retention != default;
        consumer = consumer with
        {
            Cursor = head.CursorOf(consumer),
            FollowsStart = false,
            HoldsUntil = racesRetention ? Now + RetentionRules.HeadStartMilliseconds : consumer.HoldsUntil,
            Instance = control.Instance,
            ClaimId = isOwner ? consumer.ClaimId : (head.HistoryId, context.Id.Index.Value),
            TimeoutMilliseconds = control.TimeoutMilliseconds,
            RenewedAt = Now,
        };
        return Store(consumer) with { Generation = consumer.ClaimId.Generation, Cursor = consumer.Cursor };
    }

    private LogReply Commit(LogControl control, StoredConsumer consumer, CursorCheck records)
    {
        if (control.ClaimId != consumer.ClaimId || control.ClaimId.HistoryId != head.HistoryId)
        {
            return Declined;
        }

        bool releases = control.Kind == LogCommandKind.Release;
        bool advances = control.Cursor.Position > consumer.Cursor.Position;
        if (consumer.Instance is null)
        {
            // A repeated release gets the result of the first.
            return releases && !advances ? Done : Declined;
        }

        return !records.Includes(control.Cursor) ? new(LogStatus.UnknownCursor, head.Revision) : Store(consumer with
        {
            Cursor = advances ? records.CursorAt(control.Cursor.Position) : consumer.Cursor,
            Instance = releases ? null : consumer.Instance,
            RenewedAt = Now,
        });
    }

    private LogReply Store(StoredConsumer consumer)
    {
        head.Settings = head.Settings.With(consumer);
        return Done;
    }
}
