using System.Text;

namespace Replication.Patterns.Collections;

/// <summary>Reads, checks and writes the <see cref="SentMark"/>s of one partition. Not thread-safe.</summary>
internal sealed class SentMarks(IKeyValueStore store, IReplicatedLog log)
{
    private const int PageSize = 256;

    private readonly KeyRange _range = SentMark.RangeOf(log.Name);
    private readonly byte[] _start = Encoding.UTF8.GetBytes(OutboxRows.StartOf(store.Name, log.Name));
    private long? _historyId;
    private (long HistoryId, long Through)? _survived;

    /// <summary>Gets or sets whether the store may have marks. Without a standby, the relay need not look.</summary>
    public bool MayExist { get; set; } = true;

    /// <summary>Notes the log's state, and tells whether its history has changed.</summary>
    public bool Observe(LogInfo info)
    {
        bool hasChanged = _historyId != info.HistoryId;
        (_historyId, _survived) = (info.HistoryId, hasChanged ? null : _survived);
        MayExist |= hasChanged || info.StandbyPosition is not null;
        return hasChanged;
    }

    /// <summary>Tells whether every later row sorts after this one, which is not so if it was imported.</summary>
    public bool CanCover(KeyValueItem row) =>
        row.Key.Span.StartsWith(_start) && OutboxRows.RevisionOf(row.Key.Span) == row.ModRevision;

    public ValueTask<KeyValuePage> ReadAsync(SentMark? from, CancellationToken stop) => store.ReadRangeAsync(
        new(from is null ? _range : _range with { From = from.Key }) { Limit = PageSize },
        ReadConsistency.Linearizable, stop);

    /// <summary>Reads a mark; null if its rows must be sent again, because the log has lost events of it or it was
    /// copied from another store.</summary>
    public async ValueTask<SentMark?> CheckAsync(KeyValueItem item, CancellationToken stop) =>
        SentMark.TryDecode(item) is { } mark && mark.Revision < item.ModRevision
        && mark.From.Span.StartsWith(_start) && mark.Last.Span.StartsWith(_start)
        && mark.From.Span.SequenceCompareTo(mark.Last.Span) <= 0
        && await IsInLogAsync(mark, stop).ConfigureAwait(false)
            ? mark
            : null;

    /// <summary>Stores a mark if its last row still exists. Otherwise its range may have other rows by now.</summary>
    public async Task WriteAsync(SentMark mark, CancellationToken stop)
    {
        MayExist = true;
        KeyValueTransaction write = new KeyValueTransaction()
            .If(TxnCondition.Exists(mark.Last)).Then(TxnOperation.Put(mark.Key, mark.Encode()));
        (await store.TryCommitAsync(write, default, stop).ConfigureAwait(false)).EnsureCommitted();
    }

    private async ValueTask<bool> IsInLogAsync(SentMark mark, CancellationToken stop)
    {
        if (mark.HistoryId == _historyId)
        {
            return true;
        }

        if (_survived?.HistoryId != mark.HistoryId)
        {
            // The refusal of an append says how much of the expected history has survived.
            LogAppendCondition never = new() { ExpectedHistoryId = mark.HistoryId, ExpectedPosition = long.MaxValue };
            LogAppendResult result =
                await log.TryAppendBatchAsync([new(new byte[1])], never, default, stop).ConfigureAwait(false);
            if (result.Outcome != WriteOutcome.ConditionFailed)
            {
                throw new WriteFailedException(result.Outcome, result.Reason, result.Detail);
            }

            if (result.HistoryId == mark.HistoryId)
            {
                return true;
            }

            _survived = (mark.HistoryId, result.KeptThrough);
        }

        return mark.Position <= _survived!.Value.Through;
    }
}
