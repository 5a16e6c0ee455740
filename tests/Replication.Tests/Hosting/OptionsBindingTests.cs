using System.Globalization;
using System.Reflection;
using System.Text;
using Microsoft.Extensions.Configuration;
using Replication.Hosting;
using Replication.Raft.Primitives;

namespace Replication.Tests.Hosting;

public sealed class OptionsBindingTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Every_option_binds(bool errorOnUnknown)
    {
        ReplicaHostOptions defaults = new() { StoreOverrides = { ["a"] = new() } };
        (defaults.Standby.Clusters["east"], defaults.Standby.MaxLag) = ("", TimeSpan.Zero);
        Dictionary<string, object> wanted = Flatten(defaults, "")
            .ToDictionary(option => option.Key, option => Different(option.Type, option.Value));
        wanted["GroupCommitRules:orders"] = new CopyRule(3);
        ReplicaHostOptions options = new();

        new ConfigurationBuilder()
            .AddInMemoryCollection(wanted.ToDictionary(
                option => option.Key, option => Convert.ToString(option.Value, CultureInfo.InvariantCulture)))
            .Build().Bind(options, binder => binder.ErrorOnUnknownConfiguration = errorOnUnknown);

        Assert.Contains("Engine:ValueCacheBytesMax", wanted.Keys);
        Assert.Equal(wanted, Flatten(options, "").ToDictionary(option => option.Key, option => option.Value!));
    }

    [Fact]
    public void The_timing_preset_yields_to_single_settings()
    {
        Assert.Equal((50, 600, 1000), TimesOf(Bind(""" "HeartbeatInterval": "00:00:00.05", "Timing": "wan" """)));
        Assert.Equal((100, 600, 3000), TimesOf(Bind(""" "ElectionTimeoutMax": "00:00:03" """).UseWanTiming()));
        Assert.Contains("Timing is 7; it must be Lan or Wan.", ReplicaHostOptionsValidator.Check(Bind("\"Timing\":7")));

        static (double, double, double) TimesOf(ReplicaHostOptions options) => (
            options.HeartbeatInterval.TotalMilliseconds, options.ElectionTimeoutMin.TotalMilliseconds,
            options.ElectionTimeoutMax.TotalMilliseconds);
    }

    [Fact]
    public void Rules_and_node_ids_bind_as_objects_too()
    {
        ReplicaHostOptions options = Bind("""
            "NodeId": { "Value": 4 },
            "CommitRule": { "DataCopiesMin": 2, "regionsMin": 3, "Regions": ["west", "east"] },
            "GroupCommitRules": { "a": { "RegionsMin": 2, "Regions": [] }, "b": "majority" }
            """);

        Assert.Equal(new NodeId(4), options.NodeId);
        Assert.Equal(new CopyRule(2, 3, ["east", "west"]), options.CommitRule);
        Assert.Equal(new CopyRule(regionsMin: 2), options.GroupCommitRules["a"]);
        Assert.Equal(new CopyRule(), options.GroupCommitRules["b"]);
        Assert.Equal(new CopyRule(), CopyRule.Majority);
    }

    [Theory]
    [InlineData(""" "NodeId": 1 """, 5)]
    [InlineData(""" "CommitRule": {}, "GroupCommitRules": {} """, 1)]
    [InlineData(""" "CommitRule": null """, 1)]
    [InlineData(""" "CommitRule": "" """, 1)]
    public void An_absent_rule_keeps_the_one_set_in_code_and_an_empty_one_means_majority(string json, int copies) =>
        Assert.Equal(new CopyRule(copies), Bind(json).CommitRule);

    [Theory]
    [InlineData(""" "NodeId": "one" """, "NodeId", "'one' is not a node id")]
    [InlineData(""" "CommitRule": "copys=2" """, "CommitRule", "copies=N")]
    [InlineData(""" "CommitRule": { "Copies": 2 } """, "CommitRule:Copies", "DataCopiesMin")]
    [InlineData(""" "CommitRule": { "RegionsMin": "two" } """, "CommitRule:RegionsMin", "'two'")]
    [InlineData(""" "CommitRule": { "Regions": "east" } """, "CommitRule:Regions", "array")]
    [InlineData(""" "CommitRule": "copies=2", "CommitRule:RegionsMin": 2 """, "CommitRule", "same form")]
    [InlineData(""" "GroupCommitRules": "copies=2" """, "GroupCommitRules", "each group name")]
    [InlineData(""" "GroupCommitRules": { "a": "all" } """, "GroupCommitRules:a", "'all'")]
    [InlineData(""" "GroupCommitRules": { "a": { "DataCopiesMin": 0 } } """, "GroupCommitRules:a", "'0'")]
    public void An_invalid_value_is_reported_with_its_key(string json, string key, string detail)
    {
        Exception error = Assert.ThrowsAny<Exception>(() => Bind(json));

        string messages = $"{error.Message} {error.InnerException?.Message}";
        Assert.Contains($"'Replication:{key}'", messages, StringComparison.Ordinal);
        Assert.Contains(detail, messages, StringComparison.Ordinal);
    }

    [Fact]
    public void Random_rules_round_trip_and_damaged_text_fails_only_with_a_format_error()
    {
        Random random = new(1);
        for (int i = 0; i < 1000; i++)
        {
            CopyRule rule = new(
                random.Next(1, 5), random.Next(1, 4), Enumerable.Range(i, random.Next(3)).Select(n => $"r-{n}"));
            char[] text = [.. rule.ToString()];
            Assert.Equal(rule, CopyRule.Parse(new string(text)));

            text[random.Next(text.Length)] = "=,- 09x\0"[random.Next(8)];
            Assert.True(Record.Exception(() => CopyRule.Parse(new string(text))) is null or FormatException);
        }
    }

    private static ReplicaHostOptions Bind(string json)
    {
        using MemoryStream stream = new(Encoding.UTF8.GetBytes($$"""{ "Replication": { {{json}} } }"""));
        ReplicaHostOptions options = new() { CommitRule = new CopyRule(5) };
        new ConfigurationBuilder().AddJsonStream(stream).Build().GetSection("Replication").Bind(options);
        return options;
    }

    private static IEnumerable<(string Key, Type Type, object? Value)> Flatten(object options, string prefix) =>
        options is IDictionary<string, CopyRule> rules
            ? rules.Select(rule => (prefix + rule.Key, typeof(CopyRule), (object?)rule.Value))
            : options is IDictionary<string, string> clusters
            ? clusters.Select(cluster => (prefix + cluster.Key, typeof(string), (object?)cluster.Value))
            : options is IDictionary<string, Replication.KeyValueStoreOptions> stores
            ? stores.SelectMany(store => Flatten(store.Value, $"{prefix}{store.Key}:"))
            : options.GetType().GetProperties(BindingFlags.Public | BindingFlags.Instance)
                .Where(property => property.PropertyType != typeof(IConfigurationSection))
                .Where(property => property.Name != nameof(ReplicaHostOptions.KeyWrapper))
                .SelectMany(property => property.CanWrite
                    ? [(prefix + property.Name, property.PropertyType, property.GetValue(options))]
                    : Flatten(property.GetValue(options)!, $"{prefix}{property.Name}:"));

    private static object Different(Type type, object? value) => value switch
    {
        TimingPreset => TimingPreset.Wan,
        SelfHealingMode => SelfHealingMode.DryRun,
        bool flag => !flag,
        string => "prefix",
        TimeSpan time => time + TimeSpan.FromMilliseconds(7),
        Guid => TestCluster.ClusterId,
        NodeId => new NodeId(7),
        CopyRule => new CopyRule(2, 2, ["east"]),
        _ => Convert.ChangeType(
            Convert.ToDouble(value, CultureInfo.InvariantCulture) + 7,
            Nullable.GetUnderlyingType(type) ?? type,
            CultureInfo.InvariantCulture),
    };
}
