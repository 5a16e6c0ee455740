using static Replication.Parsing.Quantities;
using static Replication.Parsing.SettingText;

namespace Replication.Cli.Settings;

/// <summary>The settings that pair two clusters as primary and standby.</summary>
internal static class StandbySettings
{
    public static IReadOnlyList<Setting> All { get; } =
    [
        new("StandbyClusters", "NAME=ADDRESSES;...", "the primary and its standby, the same in both", SetClusters),
        new("StandbyPrimary", "NAME", "which of the two is the primary at first",
            (s, t) => s.Host.Standby.Primary = NullIfEmpty(t)),
        new("StandbyArbiter", "ADDRESSES", "a third cluster, for automatic failover (default: none)",
            (s, t) => s.Host.Standby.Arbiter = NullIfEmpty(Addresses(t, s.DefaultScheme))),
        new("StandbyArbiterStore", "NAME", "the arbiter's store (kv)", (s, t) => s.Host.Standby.ArbiterStore = t),
        new("StandbyLeaseDuration", "DURATION", "the primary's lease at the arbiter (10s)",
            (s, t) => s.Host.Standby.LeaseDuration = Duration(t)),
        new("StandbyMaxLag", "DURATION", "the highest lag of an automatic failover, or 'none' (1min or 3 leases)",
            (s, t) => s.Host.Standby.MaxLag = DurationOrNone(t)),
        new("StandbyExclude", "NAMES", "stores and logs that are not copied, comma-separated (default: none)",
            (s, t) => s.Host.Standby.Exclude = NullIfEmpty(string.Join(',', Items(t)))),
        new("StandbyForwardToPrimary", "BOOL", "let a service on the standby send its writes to the primary (false)",
            (s, t) => s.Host.Standby.ForwardToPrimary = Flag(t)),
    ];

    // An unset variable in a template leaves an empty value.
    private static string? NullIfEmpty(string text) => text.Length > 0 ? text : null;

    private static void SetClusters(NodeSettings settings, string text)
    {
        foreach ((string name, string addresses) in Clusters(text, settings.DefaultScheme))
        {
            settings.Host.Standby.Clusters[name] = addresses;
        }
    }
}
