using System.Collections;
using System.CommandLine;
using Replication.Cli;
using Replication.Cli.Settings;
using Replication.Parsing;

namespace Replication.ProcessTests.Nodes;

public sealed class SettingTests
{
    [Theory]
    [InlineData("--heartbeat-interval", "fast", "a duration such as")]
    [InlineData("--heartbeat-interval", "50", "a duration such as")]
    [InlineData("--node-id", "0", "a node id of at least 1")]
    [InlineData("--node-id", "-1", "a node id of at least 1")]
    [InlineData("--cluster-id", "00000000-0000-0000-0000-000000000000", "a UUID other than zero")]
    [InlineData("--log-bytes-max", "8XiB", "a size such as")]
    [InlineData("--key-bytes-max", "3GiB", "at most 2147483647 bytes")]
    [InlineData("--forward-writes", "maybe", "true or false")]
    [InlineData("--compaction-dead-ratio", "half", "a number such as 0.5")]
    [InlineData("--listen", "node1:7001", "IP:PORT is expected")]
    [InlineData("--listen", "127.0.0.1", "IP:PORT is expected")]
    [InlineData("--listen", "::1:7001", "IP:PORT is expected")]
    [InlineData("--peer", "2=127.0.0.1", "an address such as")]
    [InlineData("--peer", "http://127.0.0.1:7001", "ID=ADDRESS is expected")]
    [InlineData("--member", "x=http://127.0.0.1:7001", "a node id of at least 1")]
    [InlineData("--member", "1=http://127.0.0.1:7001,high", "a whole number")]
    [InlineData("--region-priorities", "north", "NAME=PRIORITY is expected")]
    [InlineData("--region-priorities", "north=first", "a whole number")]
    [InlineData("--region-priorities", "north=2,north=1", "must be named once")]
    [InlineData("--default-consistency", "strongest", "not a consistency level")]
    [InlineData("--store-overrides", "later:max-lease=1", "'max-lease' is not one of")]
    [InlineData("--store-overrides", "kv:enable-revisions=false", "'enable-revisions' is not one of Default")]
    [InlineData("--log-level", "Loud", "one of Trace")]
    public void A_bad_value_is_refused_with_the_option_the_value_and_what_was_expected(
        string option, string value, string expected)
    {
        NodeException error = Assert.Throws<NodeException>(() => Read(option, value));

        Assert.Equal(ExitCode.BadSetting, error.Code);
        Assert.Contains($"{option} is \"{value}\"", error.Message, StringComparison.Ordinal);
        Assert.Contains(expected, error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void An_unknown_option_or_one_without_a_value_is_refused()
    {
        Assert.Equal("--nonsense is not an option; see --help.",
            Assert.Throws<NodeException>(() => Read("--nonsense", "1")).Message);
        Assert.Equal(
            "--node-id needs a value; see --help.", Assert.Throws<NodeException>(() => Read("--node-id")).Message);
    }

    [Fact]
    public void An_unknown_name_in_environment_or_file_is_refused()
    {
        using TemporaryDirectory directory = new("replication-settings");
        string file = Path.Combine(directory.Path, "node.json");
        File.WriteAllText(file, """{ "Replication": { "HartbeatInterval": "50ms" } }""");

        NodeException inFile = Assert.Throws<NodeException>(() => Read("--config", file));
        NodeException inEnvironment = Assert.Throws<NodeException>(
            () => SettingSources.Read(
                Parse(), new Hashtable { ["REPLICATION__HARTBEATINTERVAL"] = "50ms" }, directory.Path));

        Assert.Contains("Replication:HartbeatInterval is not a setting", inFile.Message, StringComparison.Ordinal);
        Assert.Contains(
            "REPLICATION__HARTBEATINTERVAL is not a setting", inEnvironment.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("""{ "Replication": { "HugePages": true } }""", "Replication:HugePages is not a setting")]
    [InlineData("""{ "Replication": { "Host": { "ThriftyDelay": "0s" } } }""", "ThriftyDelay is not a setting")]
    [InlineData("{}", "is missing")]
    [InlineData("""{ "Replicaton": { "NodeId": 1 } }""", "is missing (top-level keys: [Replicaton])")]
    [InlineData("""{ "Replication": "NodeId=1" }""", "is not an object")]
    [InlineData("""{ "Replication": { "NodeId": 1 }, "Certificate": "a" }""", "\"Certificate\" is outside")]
    [InlineData("""{ "Replication": { "DataDirectory": "données" } }""", "DataDirectory is not valid UTF-8")]
    [InlineData("""{ "Replication": { "NodeId": [1, 2] } }""", "NodeId takes a single value")]
    [InlineData("""{ "Replication": { "NodeId": 1, "NodeId": 2 } }""", "duplicate key")]
    [InlineData("""{ "Replication": """, "can't be read")]
    public void A_file_that_would_be_ignored_or_misread_is_refused(string content, string reason)
    {
        using TemporaryDirectory directory = new("replication-settings");
        string file = Path.Combine(directory.Path, "node.json");
        File.WriteAllText(file, content, System.Text.Encoding.Latin1);

        NodeException error = Assert.Throws<NodeException>(() => Read("--config", file));

        Assert.Equal(ExitCode.BadSetting, error.Code);
        Assert.Contains(reason, error.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("""{ "replication": { "NodeId": 3 }, "Logging": { "Level": 1 } }""", 3)]
    [InlineData("""{ "Replication": {} }""", 0)]
    public void A_file_may_be_hidden_and_hold_other_sections_or_an_empty_one(string content, int node)
    {
        using TemporaryDirectory directory = new("replication-settings");
        string file = Path.Combine(directory.Path, ".node.json");
        File.WriteAllText(file, content);
        Assert.Equal(node, Read("--config", file).Host.NodeId.Value);
    }

    [Fact]
    public void The_command_line_wins_over_the_environment_which_wins_over_files()
    {
        using TemporaryDirectory directory = new("replication-settings");
        string first = Path.Combine(directory.Path, "first.json");
        File.WriteAllText(
            first,
            """
            { "Replication": {
                "HeartbeatInterval": "10ms", "ElectionTimeoutMin": "100ms", "WriteTimeout": "1s",
                "Peer": { "2": "http://127.0.0.1:2" } } }
            """);
        string file = Path.Combine(directory.Path, "other.json");
        File.WriteAllText(
            file,
            """
            { "Replication": { "HeartbeatInterval": "20ms", "ElectionTimeoutMin": "200ms", "ReadTimeout": "2s" } }
            """);
        Hashtable environment = new()
        {
            ["REPLICATION__HEARTBEATINTERVAL"] = "30ms",
            ["REPLICATION__PEER__3"] = "http://127.0.0.1:3",
            ["PATH"] = "ignored",
        };

        NodeSettings settings = SettingSources.Read(
            Parse("--config", first, "--config", file, "--heartbeat-interval", "40ms"), environment, directory.Path);

        Assert.Equal(TimeSpan.FromMilliseconds(40), settings.Host.HeartbeatInterval);
        Assert.Equal(TimeSpan.FromMilliseconds(200), settings.Host.ElectionTimeoutMin);
        Assert.Equal(TimeSpan.FromSeconds(1), settings.Host.WriteTimeout);
        Assert.Equal(TimeSpan.FromSeconds(2), settings.Host.ReadTimeout);
        Assert.Equal("http://127.0.0.1:2/", settings.Network.PeerAddresses[new(2)].AbsoluteUri);
        Assert.Equal("http://127.0.0.1:3/", settings.Network.PeerAddresses[new(3)].AbsoluteUri);
    }

    [Theory]
    [InlineData("50ms", 50)]
    [InlineData("1.5s", 1500)]
    [InlineData("2min", 120_000)]
    [InlineData("1h", 3_600_000)]
    [InlineData("00:00:00.300", 300)]
    public void Durations_have_units(string text, double milliseconds) =>
        Assert.Equal(milliseconds, Quantities.Duration(text).TotalMilliseconds);

    [Theory]
    [InlineData("4096", 4096)]
    [InlineData("12B", 12)]
    [InlineData("64KiB", 65_536)]
    [InlineData("3MiB", 3 << 20)]
    [InlineData("8GiB", 8L << 30)]
    public void Sizes_have_units(string text, long bytes) => Assert.Equal(bytes, Quantities.Size(text));

    [Fact]
    public void Commit_rules_are_read_for_the_host_and_for_single_groups()
    {
        Hosting.ReplicaHostOptions host = Read(
            "--commit-rule", "copies=2", "--group-commit-rules", "orders:regions=2,region=north;audit:copies=3").Host;

        Assert.Equal(new CopyRule(dataCopiesMin: 2), host.CommitRule);
        Assert.Equal(new CopyRule(regionsMin: 2, regions: ["north"]), host.GroupCommitRules["orders"]);
        Assert.Equal(new CopyRule(dataCopiesMin: 3), host.GroupCommitRules["audit"]);
        Assert.Throws<NodeException>(() => Read("--group-commit-rules", "copies=3"));
        Assert.Throws<NodeException>(() => Read("--commit-rule", "copies"));
    }

    [Fact]
    public void A_store_override_inherits_the_defaults_of_every_source()
    {
        using TemporaryDirectory directory = new("replication-settings");
        string file = Path.Combine(directory.Path, "node.json");
        File.WriteAllText(file, """{ "Replication": { "StoreOverrides": { "b": { "MaxLeases": 5 } } } }""");

        Hosting.ReplicaHostOptions host = Read("--config", file, "--stores", "a,b", "--max-leases", "7",
            "--store-overrides", "b:default-consistency=bounded:2s,prefix", "--max-history-bytes", "1MiB").Host;

        Replication.KeyValueStoreOptions own = host.StoreOverrides["b"];
        Assert.Equal((5, 1L << 20, "bounded:2s,prefix"), (own.MaxLeases, own.MaxHistoryBytes, own.DefaultConsistency));
        Assert.Equal((7, "linearizable"), (host.StoreDefaults.MaxLeases, host.StoreDefaults.DefaultConsistency));
    }

    [Fact]
    public void A_learner_has_a_region_and_is_no_witness()
    {
        Assert.Equal("north", Assert.Single(Read("--learner", "5=http://a:1,region=north").Change.Learners).Region);
        Assert.Throws<NodeException>(() => Read("--learner", "5=http://a:1,witness"));
        Assert.Throws<ArgumentException>(() => new Hosting.MembershipChange
        {
            Learners = [SettingText.Member("5=http://a:1,witness")],
        });
    }

    [Fact]
    public void Every_option_of_the_library_can_be_set()
    {
        HashSet<string> known = SettingTable.All.Select(s => s.Name).ToHashSet();
        IEnumerable<string> options = new[]
            {
                typeof(Hosting.ReplicaHostOptions), typeof(KeyValueLimits), typeof(KeyValueStoreOptions),
                    typeof(Hosting.KeyValueEngineOptions), typeof(Grpc.GrpcTransportOptions),
            }
            .SelectMany(t => t.GetProperties())
            .Where(p => p.Name != nameof(Hosting.ReplicaHostOptions.KeyWrapper))
            .Where(p => !Attribute.IsDefined(p, typeof(System.ComponentModel.EditorBrowsableAttribute)))
            .Select(p => p.Name)
            .Except(["CertificateFiles", "IntermediateCertificates", "Access"])
            .Except(["KeyValue", "StoreDefaults", "Engine", "PeerAddresses", "AdvertisedAddresses", "Authorities"])
            .Except(["Backup", "Standby", nameof(Hosting.KeyValueEngineOptions.VersionWindow)])
            .Concat(typeof(Hosting.StandbyOptions).GetProperties().Select(p => $"Standby{p.Name}"))
            .Concat(typeof(Backup.BackupScheduleOptions).GetProperties().Select(p => $"Backup{p.Name}"));

        Assert.All(options, o => Assert.Contains(o, known));
    }

    [Fact]
    public void A_settings_file_beside_the_program_is_refused_instead_of_ignored()
    {
        using TemporaryDirectory directory = new("replication-settings");
        File.WriteAllText(Path.Combine(directory.Path, "kvnode.json"), """{ "Replication": { "Policy": "p" } }""");

        var error = Assert.Throws<NodeException>(() => SettingSources.Read(Parse(), new Hashtable(), directory.Path));

        Assert.Contains("--config", error.Message, StringComparison.Ordinal);
    }

    internal static ParseResult Parse(params string[] arguments) =>
        CommandLine.Parse(new Command("test").WithConfig().WithHiddenSettings(), arguments);

    internal static NodeSettings Read(params string[] arguments) =>
        SettingSources.Read(Parse(arguments), new Hashtable(), AppContext.BaseDirectory);
}
