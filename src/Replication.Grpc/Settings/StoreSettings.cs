using Replication.Hosting;
using Replication.Parsing;
using Replication.Settings;
using static Replication.Parsing.Quantities;

namespace Replication.Grpc.Settings;

/// <summary>The settings that apply to all stores, and that a single store may override.</summary>
internal static class StoreSettings
{
    public static Setting<KeyValueStoreOptions>[] All { get; } =
    [
        new("DefaultConsistency", "LEVELS", "level of reads that name none (linearizable)", (o, t) =>
        {
            _ = ReadConsistency.Parse(t);
            o.DefaultConsistency = t;
        }),
        new("MaxHistoryAge", "DURATION", "how long history is kept (1h)", (o, t) => o.MaxHistoryAge = Duration(t)),
        new("MaxHistoryBytes", "SIZE", "history kept per store (256MiB)", (o, t) => o.MaxHistoryBytes = Size(t)),
        new("MaxHeldHistoryBytes", "SIZE", "history kept per store while a scan holds it (4GiB)",
            (o, t) => o.MaxHeldHistoryBytes = Size(t)),
        new("MaxLeases", "NUMBER", "maximum leases per store (1000000)", (o, t) => o.MaxLeases = Count(t)),
        new("MaxWatchers", "NUMBER", "maximum watches per store and node (1000000)",
            (o, t) => o.MaxWatchers = Count(t)),
    ];

    /// <summary>Applies <c>STORE:NAME=VALUE</c>. The defaults must be final, because the store inherits them.</summary>
    public static void Override(ReplicaHostOptions host, string text)
    {
        (string store, string name, string value) = SettingText.StoreOverride(text);
        string plain = name.Replace("-", "", StringComparison.Ordinal);
        IEnumerable<string> names = All.Select(row => row.Name);
        Setting<KeyValueStoreOptions> setting =
            Array.Find(All, row => row.Name.Equals(plain, StringComparison.OrdinalIgnoreCase))
            ?? throw new FormatException(
                $"'{name}' is not one of {string.Join(", ", names)}{Spelling.Hint(name, names)}");
        setting.Apply(host.OverrideStore(store), value);
    }
}
