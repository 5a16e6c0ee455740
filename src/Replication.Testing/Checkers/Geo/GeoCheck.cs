using Replication.Testing.Checkers.Geo;

namespace Replication.Testing.Checkers;

/// <summary>Checks histories of a store with an active-passive link. Thread-safe.</summary>
/// <remarks>Each write creates its own key, which is never changed again. Record operations with
/// <see cref="GeoValues"/>; docs/contribute/geo-testing.md lists them.</remarks>
public static class GeoCheck
{
    /// <summary>Checks every guarantee of a link. The verdict is unknown if the history is malformed or exercises
    /// too little. The reason of an invalid verdict starts with the name of the broken rule and a colon.</summary>
    /// <param name="history">The history.</param>
    /// <param name="isSinglePrimary">Whether the link has an arbiter, or no failover was forced.</param>
    public static Verdict Check(History history, bool isSinglePrimary)
    {
        ArgumentNullException.ThrowIfNull(history);
        try
        {
            return new GeoRules(history, isSinglePrimary).Check();
        }
        catch (FormatException error)
        {
            return Verdict.Unknown(error.Message);
        }
    }

    internal static void AddTo(HistoryChecks checks) => checks.Add("geo", (history, options) =>
        options is { Consistency: null or "single-primary" or "forced-failover", Initial: null }
            ? Check(history, options.Consistency != "forced-failover")
            : throw new ArgumentException(
                "The model geo is checked for single-primary or forced-failover, and takes no initial value.",
                nameof(options)));
}
