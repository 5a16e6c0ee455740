using System.Text;
using Replication.Geo;

namespace Replication.Testing.Checkers;

/// <summary>Converts the requests and results of a linked store to the values that <see cref="GeoCheck"/> reads.
/// </summary>
public static class GeoValues
{
    /// <summary>Gets the argument of "write": <c>[key, whether it is GeoAcked]</c>.</summary>
    public static HistoryValue Write(StoreBytes key, bool isGeoAcked) =>
        HistoryValue.FromList(Text(key.Memory), HistoryValue.FromBoolean(isGeoAcked));

    /// <summary>Gets the result of "write": <c>[history id, revision]</c>.</summary>
    public static HistoryValue Position(StorePosition position) =>
        HistoryValue.FromList(position.HistoryId, position.Revision);

    /// <summary>Gets the result of "rpo": <c>[history id, revision, nanoseconds or null]</c>.</summary>
    /// <param name="position">What the standby had at the end of the operation.</param>
    /// <param name="rpo">What it reported during the operation.</param>
    public static HistoryValue Rpo(StorePosition position, TimeSpan? rpo) => HistoryValue.FromList(
        position.HistoryId, position.Revision, rpo is { } bound ? StoreValues.Duration(bound) : default);

    /// <summary>Gets the result of "read" and "final":
    /// <c>[history id, revision, [[key, revision], ...], whether it is linearizable]</c>.</summary>
    /// <exception cref="ArgumentException">The page does not hold its whole range.</exception>
    public static HistoryValue State(KeyValuePage page)
    {
        ArgumentNullException.ThrowIfNull(page);
        return page.HasMore
            ? throw new ArgumentException("The page lacks some keys. Raise the query's limit.", nameof(page))
            : HistoryValue.FromList(
                page.Position.HistoryId,
                page.Revision,
                HistoryValue.FromList([.. page.Items.Select(item => Entry(item.Key, item.ModRevision))]),
                HistoryValue.FromBoolean(page.Level is ReadLevel.Linearizable or ReadLevel.LeaseLinearizable));
    }

    /// <summary>Gets the result of "report":
    /// <c>[first revision, last revision, [[key, revision], ...], whether it is complete]</c>.</summary>
    public static HistoryValue Report(DivergenceReport report, IEnumerable<DivergentChange> changes)
    {
        ArgumentNullException.ThrowIfNull(report);
        return HistoryValue.FromList(
            report.FirstRevision,
            report.LastRevision,
            HistoryValue.FromList([.. changes.Select(change => Entry(change.Key, change.Revision))]),
            HistoryValue.FromBoolean(report.IsComplete));
    }

    private static HistoryValue Entry(ReadOnlyMemory<byte> key, long revision) =>
        HistoryValue.FromList(Text(key), revision);

    private static HistoryValue Text(ReadOnlyMemory<byte> bytes) =>
        HistoryValue.FromText(Encoding.Latin1.GetString(bytes.Span));
}
