using Replication.Testing.Checkers;

namespace Harness.Federation;

/// <summary>What really happened in one region's store, from its change feed and its acknowledged writes.</summary>
internal sealed class OwnerHistory
{
    private readonly ILookup<string, (long Revision, string? Value)> _changes;
    private readonly List<(long Time, long Revision)> _acknowledged;

    /// <param name="feed">The last revision, and the changes in order as <c>[revision, key, value or null]</c>.</param>
    /// <param name="writes">The acknowledged writes, whose result is their revision.</param>
    public OwnerHistory(HistoryValue feed, IEnumerable<Operation> writes)
    {
        LastRevision = feed.Items is [var last, _] ? last.Number : throw new FormatException("The feed is no pair.");
        _changes = feed.Items[1].Items.ToArray().Select(ChangeOf).ToLookup(c => c.Key, c => (c.Revision, c.Value));
        _acknowledged = [.. writes.Select(write => (write.Completion!.Time!.Value, write.Result.Number)).Order()];
        for (int i = 1; i < _acknowledged.Count; i++)
        {
            long highest = Math.Max(_acknowledged[i - 1].Revision, _acknowledged[i].Revision);
            _acknowledged[i] = (_acknowledged[i].Time, highest);
        }
    }

    public long LastRevision { get; }

    public string? ValueAt(string key, long revision) =>
        _changes[key].LastOrDefault(change => change.Revision <= revision).Value;

    /// <summary>Gets the highest revision that was acknowledged before a time.</summary>
    public long AcknowledgedBefore(long time) =>
        ~_acknowledged.BinarySearch((time, long.MinValue)) is > 0 and int count ? _acknowledged[count - 1].Revision : 0;

    private static (long Revision, string Key, string? Value) ChangeOf(HistoryValue change) =>
        change.Items is [var revision, var key, var value]
            ? (revision.Number, key.Text, value.IsNull ? null : value.Text)
            : throw new FormatException($"The feed has {change} instead of [revision, key, value].");
}
