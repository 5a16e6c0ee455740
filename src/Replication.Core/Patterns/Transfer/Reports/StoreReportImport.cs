using System.Runtime.CompilerServices;
using Replication.Kv;
using Replication.Patterns.Collections;
using Replication.Patterns.Queues;

namespace Replication.Patterns.Transfer;

/// <summary>Prepares a <see cref="ReportReplay"/> for each report of a store.</summary>
/// <param name="partitions">The partitions of the target, or only the target.</param>
/// <param name="options">The options.</param>
internal sealed class StoreReportImport(IReadOnlyList<IKeyValueStore> partitions, ImportOptions options)
    : ReportImport(options)
{
    private const int ConcurrentReads = 32;

    private readonly OrderedDictionary<StagedReport, ReportReplay> _replays = [];
    private readonly ItemTally _items = new();
    private long _effectsBroughtBack;
    private long _effectsLeft;

    /// <summary>Gets the report that would first write each key, in a dry run.</summary>
    public Dictionary<UInt128, StagedReport> Planned { get; } = [];

    public override ImportSummary Summary =>
        _items.Summary with { EffectsBroughtBack = _effectsBroughtBack, EffectsLeftToConsumers = _effectsLeft };

    public override bool IsLog => false;

    public Task RenewHoldsAsync(CancellationToken stop) =>
        Options.DryRun ? Task.CompletedTask : Events.Holds.RenewAsync(stop);

    public override Task HoldHistoryAsync(bool isNeeded, CancellationToken stop) =>
        Task.WhenAll(_replays.Values.Select(replay => replay.HoldHistoryAsync(isNeeded, stop)));

    /// <summary>Counts a revision that is decided, and blocks the items whose changes the target lacks.</summary>
    public void Count(StagedReport report, List<LostChange> revision, ReplayStep[] steps, Refusal? refusal)
    {
        int written = steps.Count(step => step.State == StepState.Written);
        int found = steps.Count(step => step.State == StepState.Found);
        ReplayStep[] items = Array.FindAll(steps, step => step.Kind is ChangeKind.Item or ChangeKind.Message);
        ReplayStep[] lacking = Array.FindAll(items, step => step.State == StepState.Pending);
        Array.ForEach(lacking, step => step.Target.IsBlocked = true);
        Array.ForEach(
            Array.FindAll(steps, step => step is { Kind: ChangeKind.Completion, State: StepState.Pending }),
            step => step.Target.IsBlocked = true);

        // Without its mark, a consumer or handler makes an effect again if the event or message is delivered.
        int effects = steps.Count(step => step.MarksEffect);
        bool isLeft = effects > 0 && steps[0].State is StepState.Pending or StepState.Dropped;
        (_effectsLeft, _effectsBroughtBack) =
            (_effectsLeft + (isLeft ? effects : 0), _effectsBroughtBack + (isLeft ? 0 : effects));
        SkipReason? reason = isLeft ? SkipReason.LeftToConsumer
            : refusal is not null && (lacking is not [] || steps.Any(step => step.Kind == ChangeKind.Event))
                ? refusal.Reason
            : written + found > 0 ? null
            : items is [] ? SkipReason.Internal
            : SkipReason.NoEffect;
        SkippedRevision? skipped = reason is null ? null
            : report.Skip(revision, reason.Value, refusal?.Key ?? default) with
            {
                Changes = revision.Count - written - found,
                IndexName = refusal?.IndexName,
            };
        Array.ForEach(items, step => _items.Add(report, step, skipped is { IsUnresolved: true } ? skipped : null));
        if (skipped is not null)
        {
            Skip(skipped, Math.Max(1, lacking.Length));
        }
        else
        {
            CountSkipped(revision.Count - written - found);
        }

        CountRepeated(found);
        CountImported(written);
    }

    public override async IAsyncEnumerable<ItemDecision> ReadDecisionsAsync(
        [EnumeratorCancellation] CancellationToken stop)
    {
        foreach ((StagedReport report, ReportReplay replay) in _replays)
        {
            foreach (LostChange[] some in ChangesOf(report, stop)
                .Where(change => _items.CauseAt(report, change) is not null).Chunk(ConcurrentReads))
            {
                KeyValueReadResult[] reads = await Task.WhenAll(some.Select(change => Import.RetryAsync(
                    () => replay.Store.GetAsync(change.Key, ReadConsistency.Linearizable, stop).AsTask(), stop)))
                    .ConfigureAwait(false);
                foreach ((LostChange change, KeyValueReadResult read) in some.Zip(reads))
                {
                    yield return new(
                        change.Key, _items.CauseAt(report, change)!, ValueIf(!change.IsDelete, change.Record.Value),
                        ValueIf(read.Found, read.Value));
                }
            }
        }

        // A plain null would convert to an empty value.
        static ReadOnlyMemory<byte>? ValueIf(bool exists, ReadOnlyMemory<byte> value) =>
            exists ? value : default(ReadOnlyMemory<byte>?);
    }

    protected override async Task<Func<Task>> PrepareAsync(StagedReport report, CancellationToken cancellationToken)
    {
        IEnumerable<LostChange> changes = ChangesOf(report, cancellationToken)
            .Where(change => !ReportKeys.IsIgnored(change.Key.Span, change.IsDelete));
        if (!changes.Any())
        {
            return SkipAllAsync;
        }

        IKeyValueStore store = partitions[PartitionOf(report, changes)];
        TargetHistory history = new(store, report, this);
        await history.LoadAsync(changes, cancellationToken).ConfigureAwait(false);
        IndexedPrefixes indexed = await Import
            .RetryAsync(() => IndexedPrefixes.ReadAsync(store, cancellationToken), cancellationToken)
            .ConfigureAwait(false);
        HashSet<long> lockLeases =
        [
            .. ChangesOf(report, cancellationToken)
                .Where(change => change.LeaseId != 0 && KeyOwnership.IsLockKey(change.Key.Span))
                .Select(change => change.LeaseId),
        ];
        ReportReplay replay = _replays[report] =
            new(store, report, this, history, indexed, lockLeases, changes.First().Key);
        await FindEventsAsync(report, replay, changes, cancellationToken).ConfigureAwait(false);
        return () => replay.RunAsync(cancellationToken);

        Task SkipAllAsync()
        {
            foreach (List<LostChange> revision in report.ReadRevisions(isLog: false, cancellationToken))
            {
                Count(report, revision, [], null);
            }

            return Task.CompletedTask;
        }
    }

    private static IEnumerable<LostChange> ChangesOf(StagedReport report, CancellationToken stop) =>
        report.ReadRevisions(isLog: false, stop).SelectMany(revision => revision);

    // The keys decide, because the export of a single partition names none.
    private int PartitionOf(StagedReport report, IEnumerable<LostChange> changes)
    {
        int? index = null;
        foreach (LostChange change in partitions.Count == 1 ? [] : changes)
        {
            int owner = KeyOwnership.PartitionOf(change.Key.Span, partitions.Count);
            index = owner == (index ?? owner) ? owner : throw new ImportFormatException(
                change.Record.Line, $"{report.Name} has keys of several of the target's {partitions.Count} "
                + "partitions. Import it into a store with as many partitions as its source.");
        }

        return index ?? 0;
    }

    /// <summary>Notes the report's messages and events, and which events their logs already have.</summary>
    private async Task FindEventsAsync(
        StagedReport report, ReportReplay replay, IEnumerable<LostChange> changes, CancellationToken stop)
    {
        Dictionary<string, long> earliest = [];
        foreach (LostChange change in changes)
        {
            if (!change.IsDelete && QueueKeys.Parse(change.Key.Span) is { } message)
            {
                Events.Holds.Add(replay.Store, ImportedMessages.HoldOf(message, replay.Store.Name));
            }

            if (ReportKeys.EventHeaderOf(change, OutboxEvent.IdHeader) is { } id)
            {
                string log = OutboxRows.LogOf(change.Key.Span);
                Events.Add(id, new(replay, change.Revision));
                Events.Holds.Add(replay.Store, ImportHold.KeyOf(change.Key.Span));
                earliest[log] =
                    Math.Min(change.Timestamp.UnixMilliseconds, earliest.GetValueOrDefault(log, long.MaxValue));
            }
        }

        foreach ((string name, long time) in earliest)
        {
            if (Options.OpenOutbox is null)
            {
                RequireConsent(report, $"has events that log '{name}' may already have. To search the log, set "
                    + "ImportOptions.OpenOutbox");
                continue;
            }

            try
            {
                await LostEvents
                    .SearchAsync(Options.OpenOutbox(name), time, id => Events.Find(id)?.IsPublished = true, stop)
                    .ConfigureAwait(false);
            }
            catch (Exception error) when (error is ArgumentException or ReplicationException)
            {
                RequireConsent(report, $"has events that log '{name}' may already have, and the log cannot be "
                    + $"searched: {error.Message.TrimEnd('.')}");
            }
        }
    }
}
