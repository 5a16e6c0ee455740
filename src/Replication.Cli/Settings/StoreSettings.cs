using Replication.Hosting;
using Replication.Kv;
using Replication.Parsing;
using static Replication.Parsing.Quantities;

namespace Replication.Cli.Settings;

/// <summary>The settings that apply to all stores, and that a single store may override.</summary>
internal static class StoreSettings
{
    public const string Overrides = nameof(ReplicaHostOptions.StoreOverrides);

    private static readonly Row[] Rows =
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

    public static IReadOnlyList<Setting> All { get; } =
    [
        .. Rows.Select(row =>
            new Setting(row.Name, row.Form, row.Description, (s, t) => row.Apply(s.Host.StoreDefaults, t))),
        new(Overrides, "STORE:NAME=VALUE", "a setting for one store, such as cache:max-leases=100; repeatable",
            Override),
    ];

    /// <summary>Copies the defaults and the overrides to another node.</summary>
    public static void Copy(ReplicaHostOptions from, ReplicaHostOptions to)
    {
        Copy(from.StoreDefaults, to.StoreDefaults);
        foreach (KeyValuePair<string, KeyValueStoreOptions> store in from.StoreOverrides)
        {
            to.StoreOverrides.Add(store);
        }
    }

    public static void Set(KeyValueStoreOptions options, string name, string text) =>
        Rows.Single(row => row.Name == name).Apply(options, text);

    private static void Copy(KeyValueStoreOptions from, KeyValueStoreOptions to) => Array.ForEach(
        typeof(KeyValueStoreOptions).GetProperties(), property => property.SetValue(to, property.GetValue(from)));

    // Runs after all other settings, so the defaults are final. The doctor reports a store that does not exist.
    private static void Override(NodeSettings settings, string text)
    {
        (string store, string name, string value) = SettingText.StoreOverride(text);
        string plain = name.Replace("-", "", StringComparison.Ordinal);
        Row row = Array.Find(Rows, r => r.Name.Equals(plain, StringComparison.OrdinalIgnoreCase))
            ?? throw new FormatException($"'{name}' is not one of {string.Join(", ", Rows.Select(r => r.Name))}");
        if (settings.Host.StoreOverrides.TryAdd(store, new KeyValueStoreOptions()))
        {
            Copy(settings.Host.StoreDefaults, settings.Host.StoreOverrides[store]);
        }

        row.Apply(settings.Host.StoreOverrides[store], value);
    }

    private sealed record Row(string Name, string Form, string Description, Action<KeyValueStoreOptions, string> Apply);
}
