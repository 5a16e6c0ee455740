using System.Runtime.InteropServices;

namespace Replication.Patterns.Transfer;

/// <summary>What the import of a report has done, in the application's terms. The library's keys do not count.
/// </summary>
/// <param name="BroughtBack">The items, or a log's records, whose lost writes the target now has.</param>
/// <param name="BroughtBackBefore">Those of them for which this run wrote nothing.</param>
internal sealed record ImportSummary(long BroughtBack, long BroughtBackBefore)
{
    /// <summary>Gets the items with a lost write that nobody makes again by itself.</summary>
    public long NeedDecision { get; init; }

    public long EffectsBroughtBack { get; init; }

    public long EffectsLeftToConsumers { get; init; }

    /// <summary>Gets the records of a log's report that are events, and reach the log through their store.</summary>
    public long EventsLeftToStores { get; init; }
}

/// <summary>An item that needs a decision.</summary>
/// <param name="Key">Its key.</param>
/// <param name="Cause">The first of its revisions that was skipped.</param>
/// <param name="Lost">Its last value in the report; null if that deleted it.</param>
/// <param name="Current">Its value in the target; null if it is absent.</param>
internal sealed record ItemDecision(
    ReadOnlyMemory<byte> Key, SkippedRevision Cause, ReadOnlyMemory<byte>? Lost, ReadOnlyMemory<byte>? Current);

/// <summary>Follows what becomes of each item of a store's reports. It keeps neither keys nor values.</summary>
internal sealed class ItemTally
{
    private readonly Dictionary<UInt128, Item> _items = [];

    public ImportSummary Summary => new(
        _items.Values.LongCount(item => item.Cause is null),
        _items.Values.LongCount(item => item is { Cause: null, IsWritten: false }))
    {
        NeedDecision = _items.Values.LongCount(item => item.Cause is not null),
    };

    /// <summary>Notes a change of an item, and its revision if that needs a decision.</summary>
    public void Add(StagedReport report, ReplayStep step, SkippedRevision? unresolved)
    {
        UInt128 id = ReportKeys.IdOf(step.Change.Key.Span);
        SkippedRevision? cause = step.State == StepState.Pending ? unresolved : null;
        if (cause is not null || step.State is StepState.Written or StepState.Found || _items.ContainsKey(id))
        {
            ref Item item = ref CollectionsMarshal.GetValueRefOrAddDefault(_items, id, out _);
            item = new(
                item.Cause ?? cause, item.IsWritten || step.State == StepState.Written, report, step.Change.Revision);
        }
    }

    /// <summary>Gets why an item needs a decision, if a change is its last; otherwise null.</summary>
    public SkippedRevision? CauseAt(StagedReport report, in LostChange change) =>
        _items.TryGetValue(ReportKeys.IdOf(change.Key.Span), out Item item)
        && item.Report == report && item.Revision == change.Revision
            ? item.Cause
            : null;

    private readonly record struct Item(SkippedRevision? Cause, bool IsWritten, StagedReport Report, long Revision);
}
