using System.Buffers;
using Replication.Backup.Restoring;
using Replication.Geo.State;
using Replication.Hosting;
using Replication.Primitives;
using Replication.Raft;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Checkpoints;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Identity;
using Replication.Storage.Manifests;

namespace Replication.Salvage;

/// <summary>Writes a store or log anew: the intact rows of its checkpoint, and then its intact entries.</summary>
internal abstract class GroupRebuild(LsmEngine engine, GroupRecord record, GroupReport report)
{
    private const int CheckpointBytes = 32 << 20;

    private readonly ArrayBufferWriter<byte> _result = new();
    private LogId _applied;
    private ReadOnlyMemory<byte> _attachment;
    private bool _knowsSessions = true;

    protected LsmEngine Engine => engine;

    protected GroupRecord Record => record;

    protected List<Loss> Losses => report.Losses;

    /// <summary>Fills the empty engine, and leaves a checkpoint at <paramref name="end"/>.</summary>
    /// <param name="tables">The old checkpoint; null if there is none.</param>
    /// <param name="tail">The entries after it.</param>
    /// <param name="last">The index at which they should end.</param>
    /// <param name="end">An entry after all of them.</param>
    /// <param name="members">The new members.</param>
    public void Run(DamagedTables? tables, IEnumerable<LogEntry> tail, long last, LogId end, Membership members)
    {
        if (tables is not null && tables.Manifest.Id != LogId.Zero)
        {
            (_applied, _attachment) = (tables.Manifest.Id, ReadAttachment(tables.Manifest));
            Import(tables);
        }

        Replay(tail, last);
        ApplyContext context = new(end, engine.AppliedTimestamp.Next(0));
        engine.Apply(context, []);
        (_applied, _attachment) = (end, GroupRestore.AttachmentOf(members, context.Timestamp));
        GroupHead? head = Finish(context);
        Checkpoint(head);
        if (head?.Geo.IsRestoring ?? record.Origin is not null)
        {
            report.Warnings.Add(
                $"'{record.Name}' is a restored copy that is not complete, and serves nothing. Delete it, and repeat "
                + "'replication backup restore-store'.");
        }
    }

    /// <summary>Writes the intact rows as a checkpoint on which the state machine can run.</summary>
    protected abstract void Import(DamagedTables tables);

    protected abstract ICheckpointedStateMachine OpenMachine(bool isRestoredCopy);

    protected abstract bool IsClientWrite(ReadOnlyMemory<byte> command);

    /// <summary>Notes that the entries from here on may not apply as they once did.</summary>
    protected abstract void LoseEntries();

    /// <summary>Lists the entries that later commands cannot do without, if they are among the lost ones.</summary>
    protected abstract IEnumerable<byte[]> Prerequisites(IEnumerable<ReadOnlyMemory<byte>> commands);

    /// <summary>Sees each command before it is applied. Returns a replacement if it names a position that a loss has
    /// shifted, and otherwise null.</summary>
    protected abstract byte[]? Adapt(ReadOnlyMemory<byte> command);

    /// <summary>Makes the last changes, in an entry of their own, and returns the head.</summary>
    protected abstract GroupHead? Finish(in ApplyContext context);

    protected void Install(Manifest manifest, GroupHead? head, IEnumerable<KeyValueRecord> records)
    {
        var installation = (StateInstallation)engine.CaptureInstall();
        (installation.Metadata, installation.IsLog) = (head, record.Kind == GroupKind.ReplicatedLog);
        installation.Run(manifest.Id, manifest.Timestamp, _attachment, records);
        installation.Completed();
    }

    /// <summary>Lists rows for a caller that writes meanwhile, with checkpoints that bound its memory.</summary>
    protected IEnumerable<Row> Rows(KeySpace space, GroupHead? head)
    {
        using EngineSnapshot state = engine.CaptureApplied();
        foreach (Row row in state.Rows(space, default, default))
        {
            yield return row;
            if (engine.UnwrittenBytes > CheckpointBytes)
            {
                Checkpoint(head);
            }
        }
    }

    /// <summary>Ends the group's links, whose other ends would never notice that the data differs.</summary>
    protected void Unlink(GroupHead head, Func<Row, bool> isKept)
    {
        head.LearnEpoch(head.Geo.Epoch);
        engine.Trim(KeySpace.Staging, engine.BoundsOf(KeySpace.Staging).Next);
        foreach (Row row in Rows(KeySpace.System, head).Where(row => !isKept(row)).Concat(Rows(KeySpace.Staging, head)))
        {
            engine.Write(row.Space, new(row.Key, default, IsDelete: true), default);
        }

        (head.Geo, head.Progress) = (head.Geo.IsRestoring ? head.Geo : head.WithoutLinks(), CopyProgress.None);
    }

    protected void Checkpoint(GroupHead? head)
    {
        engine.Metadata = head is null ? null : head with { };
        engine.Publish();
        Complete(engine.CaptureCheckpoint(_applied, _attachment));
    }

    protected void Lose(LossKind kind)
    {
        if (!Losses.Contains(new(kind)))
        {
            Losses.Add(new(kind));
        }
    }

    private static void Complete(IBackgroundWork work)
    {
        work.Run();
        work.Completed();
    }

    private static ReadOnlyMemory<byte> CommandOf(in LogEntry entry, out CommandEnvelope envelope)
    {
        envelope = default;
        return entry.Kind == EntryKind.Command && CommandEnvelope.TryRead(entry.Payload, out envelope, out var command)
            ? command
            : default;
    }

    private byte[] ReadAttachment(Manifest manifest)
    {
        try
        {
            return AttachmentTables.Read(manifest.Attachment);
        }
        catch (StorageCorruptedException)
        {
            _knowsSessions = false;
            return [];
        }
    }

    private static Dictionary<(long, long), LogId> LastAttemptsIn(IEnumerable<LogEntry> tail)
    {
        Dictionary<(long, long), LogId> attempts = [];
        foreach (LogEntry entry in tail)
        {
            _ = CommandOf(entry, out CommandEnvelope envelope);
            attempts[(envelope.Request.SessionId, envelope.Request.Sequence)] = entry.Id;
        }

        return attempts;
    }

    // A write proves that a copy was opened. If its restore cannot be replayed, it would refuse that write.
    private bool HasLostItsRestore(IEnumerable<ReadOnlyMemory<byte>> commands) => commands.Any(IsClientWrite)
        && !commands.Any(command => LinkCommand.IsOne(command.Span) && LinkCommand.TryRead(command) is { Stamp: 0 });

    private void Replay(IEnumerable<LogEntry> tail, long last)
    {
        bool isCopy = record.Origin is not null && !HasLostItsRestore(tail.Select(each => CommandOf(each, out _)));

        // Disposing the machine would close the engine, which the caller owns.
        SessionedStateMachine machine = new(OpenMachine(isCopy)) { IdBase = record.IdBase };
        HashSet<(long, long)> requests = [];
        Lazy<Dictionary<(long, long), LogId>> lastAttempts = new(() => LastAttemptsIn(tail));
        foreach (LogEntry entry in tail)
        {
            if (entry.Id.Index - _applied.Index is > 1 and long distance)
            {
                _knowsSessions = false;
                machine.Deduplicator.IgnoresHistory = true;
                LoseEntries();
                report.Warnings.Add(
                    $"'{record.Name}' lacks {distance - 1} of its log entries, written after "
                    + $"{DamagedWal.TimeOf(engine.AppliedTimestamp)} and before {DamagedWal.TimeOf(entry.Timestamp)}.");
                byte[][] needed = [.. Prerequisites(tail.Select(each => CommandOf(each, out _)))];
                foreach (byte[] payload in needed.Take((int)Math.Min(needed.Length, distance - 1)))
                {
                    _applied = new(entry.Id.Term, _applied.Index.Next());
                    Apply(machine, engine.AppliedTimestamp.Next(0), payload);
                }
            }

            _applied = entry.Id;
            ReadOnlyMemory<byte> command = CommandOf(entry, out CommandEnvelope envelope);
            bool hasId = envelope.Kind == CommandKind.SessionCommand;
            (long session, long sequence, long acknowledgedBelow) = envelope.Request;
            if (!_knowsSessions && envelope.IsChained && sequence > acknowledgedBelow
                && !requests.Contains((session, sequence - 1)) && lastAttempts.Value[(session, sequence)] != entry.Id)
            {
                // It came before its predecessor, and was sent again.
                continue;
            }

            bool isRetry = hasId && !requests.Add((session, sequence));
            bool lacksSession = hasId && !_knowsSessions;
            if (entry.Kind != EntryKind.Command || (lacksSession && isRetry))
            {
                continue;
            }

            if (lacksSession)
            {
                // Without its session, the write would be refused.
                LoseEntries();
                envelope = CommandEnvelope.ForCommand(default);
            }

            ReadOnlySpan<byte> stamps = entry.Payload.Span[..StampHeader.LengthIn(entry.Payload.Span)];
            if (!_knowsSessions && !stamps.IsEmpty && new StampHeader(stamps).IsResent)
            {
                // The record of an earlier attempt may be lost.
                LoseEntries();
            }

            byte[]? changed = Adapt(command) ?? (lacksSession ? command.ToArray() : null);
            ReadOnlyMemory<byte> adapted = changed is null
                ? entry.Payload
                : (byte[])[.. stamps, .. envelope.ToPayload(changed)];
            Apply(machine, entry.Timestamp, adapted);
            if (!isRetry && _result.WrittenSpan is [(byte)CommandResultCode.SequenceOutOfWindow])
            {
                requests.Remove((session, sequence));
            }
        }

        if (_applied.Index.Value < last)
        {
            LoseEntries();
        }

        Complete(machine.CaptureCheckpoint(_applied, default));
    }

    private void Apply(SessionedStateMachine machine, HybridTimestamp timestamp, ReadOnlyMemory<byte> payload)
    {
        _result.ResetWrittenCount();
        machine.Apply(new ApplyContext(_applied, timestamp), payload, _result);
        machine.Publish();
        if (engine.UnwrittenBytes > CheckpointBytes)
        {
            Complete(machine.CaptureCheckpoint(_applied, default));
        }
    }
}
