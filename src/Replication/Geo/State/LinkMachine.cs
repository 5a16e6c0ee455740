using System.Buffers;
using Replication.Cluster.Levels;
using Replication.Hosting;
using Replication.Kv.History;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;

namespace Replication.Geo.State;

/// <summary>Executes link commands for a state machine, which supplies what depends on its kind of data.</summary>
/// <remarks>The result of a command is one byte: 1 if it took effect, 0 if it changed nothing.</remarks>
internal abstract class LinkMachine(IRevisionEngine engine, GroupHead head)
{
    private const int KeysPerClear = 16_384;

    protected IRevisionEngine Engine => engine;

    protected abstract bool IsEmpty { get; }

    public static long ReportRowOf(long report, long row) => (report << 32) + row;

    /// <summary>Executes a command within the entry that the engine has begun.</summary>
    public void Execute(in ApplyContext context, ReadOnlyMemory<byte> bytes, IBufferWriter<byte> result)
    {
        if (LinkCommand.TryRead(bytes) is not { } command || command.Version != head.Geo.Version
            || (command.Stamp ?? head.Progress.Stamp) != head.Progress.Stamp || !Execute(context, command))
        {
            result.Write([(byte)0]);
            return;
        }

        if (command.State is { } state)
        {
            if (head.IsPrimary != (state.Role == GeoRole.Primary))
            {
                head.Progress = new CopyProgress(0, context.Timestamp.Value, IsSeeded: true);
            }

            head.Geo = state with { Version = command.Version + 1 };
        }

        head.Progress = command.Progress ?? head.Progress;
        result.Write([(byte)1]);
    }

    /// <summary>Applies changes and advances to a position. Returns false, without effect, if they are invalid.
    /// </summary>
    protected abstract bool Apply(in ApplyContext context, IEnumerable<ShippedChange> changes, LinkPosition through);

    /// <summary>Writes a page to the staging key space. Returns false, without effect, if it is invalid.</summary>
    protected abstract bool Stage(in ApplyContext context, List<ShippedChange> page);

    /// <summary>Prepares for a page of a snapshot. Returns false if its position is invalid.</summary>
    protected virtual bool BeginPage(LinkPosition? snapshot) => true;

    protected virtual void StagingCleared()
    {
    }

    protected virtual bool CanSwitchTo(LinkPosition position) => true;

    /// <summary>Adjusts everything else after the staged keys have become the data.</summary>
    protected abstract void Switched(in ApplyContext context, LinkPosition position);

    protected abstract void Promoted(in ApplyContext context, bool keepsLeases);

    /// <summary>Follows the start of an epoch whose predecessor may have gone on elsewhere.</summary>
    protected virtual void Branched(in ApplyContext context)
    {
    }

    protected virtual void EpochRaised()
    {
    }

    /// <summary>Discards the history through a revision, held or not.</summary>
    protected virtual void DiscardHistory(long revision)
    {
    }

    /// <summary>Executes a step of an active-active link. Returns false, without effect, if it does not apply.
    /// </summary>
    protected virtual bool Merge(in ApplyContext context, LinkCommand command) => false;

    protected void DeleteRows(SystemTable table, long from = 0, long before = long.MaxValue) =>
        Delete(KeySpace.System, state => state.Rows(table, from, before));

    /// <summary>Lists a few rows of the applied state.</summary>
    protected Row[] Select(Func<EngineSnapshot, IEnumerable<Row>> query)
    {
        using EngineSnapshot state = engine.CaptureApplied();
        return [.. query(state)];
    }

    private bool Execute(in ApplyContext context, LinkCommand command)
    {
        if ((head.IsImporting && !command.RaisesEpoch) || (head.Geo.IsRestoring && command.State is not null))
        {
            return false;
        }

        EpochRules.Learn(head, command);
        if (EpochRules.TryRaise(head, command))
        {
            EpochRaised();
            Branched(context);
        }

        switch (command)
        {
            case { Step: LinkStep.SetState or LinkStep.Attach }:
                return command.Step == LinkStep.SetState || IsEmpty;
            case { Step: LinkStep.Promote } when !head.IsPrimary:
                // A standby has only committed changes, so revisions alone tell which positions it includes.
                bool isEdge = head.Has(Feature.ExtendedLinks) && head.Geo.Source is { IsWhole: false };
                head.BeginEpoch(command.Number, isEdge ? HistoryEpoch.AfterPrefix : new HybridTimestamp(long.MaxValue));
                Promoted(context, command.KeepsLeases);
                if (!command.IsSwitchover)
                {
                    Branched(context);
                }

                head.Geo = head.Geo.IsRestoring ? GeoState.None : head.Geo;
                return true;
            case { Step: LinkStep.SetMesh or LinkStep.Merge or LinkStep.Collect }:
                return Merge(context, command);
            case { Step: LinkStep.Purge, Number: >= 0 } when head.Has(Feature.Purges):
                Purge(context, Math.Min(command.Number, head.Revision));
                return true;
            case { Step: LinkStep.ClearStaged }:
                Delete(
                    KeySpace.Staging,
                    state => state.Rows(KeySpace.Staging, default, default, withValues: false).Take(KeysPerClear));
                DeleteRows(SystemTable.StagedLeases);
                StagingCleared();
                return true;
            case { Step: LinkStep.DeleteReport, Number: long report }:
                DeleteRows(SystemTable.Divergence, ReportRowOf(report, 0), ReportRowOf(report + 1, 0));
                return true;
            default:
                return !head.IsPrimary && Copy(context, command);
        }
    }

    private void Purge(in ApplyContext context, long revision)
    {
        (head.PurgeIndex, head.PurgedRevision) = (context.Id.Index.Value, Math.Max(head.PurgedRevision, revision));
        DiscardHistory(revision);
        if (head.IsPrimary)
        {
            // A promotion may have interrupted a batch that came in parts.
            DeleteRows(SystemTable.Parts);
        }
    }

    private bool Copy(in ApplyContext context, LinkCommand command)
    {
        long before = head.Revision;
        switch (command)
        {
            case { Step: LinkStep.Apply, Position: { } through } when through.Revision >= head.Revision
                && ShippedChange.DecodeLazily(TakePayload(command)) is { } changes
                && Apply(context, changes, through):
                (head.Revision, head.Epochs) = (through.Revision, through.Epochs);
                head.ContinueSegments(through.Segments, before, through.Revision);
                return true;
            case { Step: LinkStep.Stage }:
                return ShippedChange.Decode(TakePayload(command)) is { } page
                    && BeginPage(command.Progress?.Seed?.At) && Stage(context, page);
            case { Step: LinkStep.Switch, Position: { } position } when CanSwitchTo(position):
                engine.SwapStaging();
                (head.Revision, head.Epochs) = (position.Revision, position.Epochs);
                head.Segments = head.Segments is [] ? [] : position.Segments ?? HistorySegments.Anonymous;
                Switched(context, position);
                return true;
            case { Step: LinkStep.Part or LinkStep.AddReportRow }:
                SystemTable table = command.Step == LinkStep.Part ? SystemTable.Parts : SystemTable.Divergence;
                engine.PutRow(SystemRows.KeyOf(table, command.Number), default, TakePayload(command));
                return true;
            default:
                return false;
        }
    }

    private ReadOnlyMemory<byte> TakePayload(LinkCommand command)
    {
        if (command.Parts == 0)
        {
            return command.Payload;
        }

        Row[] parts = Select(state => state.Rows(SystemTable.Parts, 0, command.Parts));
        int bytes = parts.Sum(part => part.ValueBytes) + command.Payload.Length;
        engine.Limiter.Use(bytes);
        ArrayBufferWriter<byte> whole = new(bytes + 1);
        Array.ForEach(parts, part => whole.Write(engine.BorrowValue(part).Span));
        whole.Write(command.Payload.Span);
        DeleteRows(SystemTable.Parts);
        return whole.WrittenMemory;
    }

    private void Delete(KeySpace space, Func<EngineSnapshot, IEnumerable<Row>> query)
    {
        using EngineSnapshot state = engine.CaptureApplied();
        foreach (Row version in query(state))
        {
            engine.Write(space, new KeyValueMutation(version.Key, default, IsDelete: true), default);
        }
    }
}
