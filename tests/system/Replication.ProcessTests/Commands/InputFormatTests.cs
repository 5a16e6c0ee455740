using System.Collections;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Replication.Cli;
using Replication.Cli.Output;
using Replication.Cli.Settings;
using Replication.Parsing;
using static Replication.ProcessTests.Nodes.SettingTests;

namespace Replication.ProcessTests.Commands;

public sealed class InputFormatTests
{
    [Fact]
    public void Common_spellings_are_accepted()
    {
        NodeSettings settings = Read(
            "--log-level=Debug", "--listen", "localhost:7001", "--join", "yes", "--lease-duration", "0",
            "--member=1=a:7001,5, 2=[::1]:7002,witness,3=https://c:7003,region=west", "--certificate-password", "@x",
            "--queue-messages-max", "1", "--queue-messages-max", "65,537", "--compaction-dead-ratio", "25%");

        Assert.Equal("Debug Information", $"{settings.LogLevel} {SettingText.Level("info")}");
        Assert.Equal(("127.0.0.1:7001", true), ($"{settings.Listen}", settings.Join));
        Assert.Equal(
            ["http://a:7001/ 5 False ", "http://[::1]:7002/ 1 True ", "https://c:7003/ 1 False west"],
            settings.Members.Values.Select(m => $"{m.Address} {m.Priority} {m.IsWitness} {m.Region}"));
        Assert.Equal(("@x", 65_537), (settings.Certificates.Password, settings.Network.QueueMessagesMax));
        Assert.Equal(0.25, settings.Host.Engine.CompactionDeadRatio);
        Assert.Equal("https", Read("--endpoints", "a:1", "--authority", "ca.pem").Change.Endpoints[0].Scheme);
    }

    [Theory]
    [InlineData("--log-bytes-max", "64M", "MB (powers of 1000) or MiB")]
    [InlineData("--log-bytes-max", "65.000", "decimal or a thousands separator")]
    [InlineData("--log-bytes-max", "1,5GiB", "a comma separates thousands")]
    [InlineData("--log-bytes-max", "99999999TiB", "too large")]
    [InlineData("--write-timeout", "0,500s", "a comma separates thousands")]
    [InlineData("--write-timeout", "1m30", "30 has no unit")]
    [InlineData("--write-timeout", "1M", "minutes or months")]
    [InlineData("--write-timeout", "1s-5s", "a duration such as")]
    [InlineData("--endpoints", "a:7001,7002", "'7002' is not HOST:PORT")]
    [InlineData("--member", "1=a:1,1=b:1", "node 1 is listed twice")]
    [InlineData("--log-level", "Debug,Information", "one of")]
    public void Ambiguous_input_names_the_cause(string option, string value, string cause) => Assert.Contains(
        cause, Assert.Throws<NodeException>(() => Read(option, value)).Message, StringComparison.Ordinal);

    [Theory]
    [InlineData("2027-01-15T08:00:00Z")]
    [InlineData("2027-01-15 09:00:00.000+01:00")]
    [InlineData("117964800000065535")]
    public void A_time_includes_its_whole_millisecond(string text) =>
        Assert.Equal((1_800_000_000_001L << 16) - 1, StoreText.Timestamp(text).Value);

    [Theory]
    [InlineData("2027-01-15T08:00:00")]
    [InlineData("01/02/2027 08:00Z")]
    [InlineData("1800000000000")]
    [InlineData("9999-01-01T00:00Z")]
    public void An_ambiguous_time_is_refused(string text) =>
        Assert.Throws<FormatException>(() => StoreText.Timestamp(text));

    [Fact]
    public void Arrays_keep_their_order_and_a_later_source_replaces_them()
    {
        using TemporaryDirectory directory = new("replication-settings");
        string[] stores = [.. Enumerable.Range(0, 12).Select(i => $"s{i}")];
        string file = Path.Combine(directory.Path, "node.json");
        File.WriteAllText(file, $$"""
            { "Replication": {
                "Stores": ["{{string.Join("\",\"", stores)}}"], "Groups": ["a", "b"], "Member": ["4=a:1", "7=b:1"] } }
            """);

        NodeSettings settings = SettingSources.Read(
            Parse("--config", file), new Hashtable { ["REPLICATION__GROUPS__0"] = "c" }, directory.Path);

        Assert.Equal(stores, settings.Stores);
        Assert.Equal(["c"], settings.Change.Groups);
        Assert.Equal([4, 7], settings.Members.Keys);
    }

    [Fact]
    public void Client_commands_skip_the_variables_of_a_service()
    {
        Hashtable environment = new()
        {
            ["Replication__ClusterName"] = "shop",
            ["Replication__Members__1"] = "localhost:7001",
            ["REPLICATION__GROUPS"] = "orders",
        };

        Assert.Equal(["orders"], SettingSources.ReadForClient(Parse(), environment).Change.Groups);
    }

    [Fact]
    public void Random_sizes_and_durations_keep_their_value()
    {
        Random random = new(1);
        (string, long)[] sizes = [("", 1), ("kB", 1000), ("MB", 1_000_000), ("Mi", 1 << 20), ("gib", 1 << 30)];
        for (int i = 0; i < 5000; i++)
        {
            int n = random.Next(1 << random.Next(22));
            string number = $"{n:N0}".Replace(",", Pick(random, ",", "", "_", "\u00a0"), StringComparison.Ordinal);
            string gap = Pick(random, "", " ");
            (string unit, long bytes) = Pick(random, sizes);

            Assert.Equal(n, Quantities.Count(gap + number));
            Assert.Equal(n * bytes, Quantities.Size(number + gap + unit));
            Assert.Equal(TimeSpan.FromMilliseconds(n), Quantities.Duration($"{n / 1000m}{gap}s"));
            Assert.Equal(new TimeSpan(i % 9, 1, i, 0, n), Quantities.Duration($"{i % 9}d1h{i}m{gap}{number}{gap}ms"));
        }
    }

    [Fact]
    public void Random_text_is_parsed_or_refused_as_bad_format()
    {
        Random random = new(2);
        string[] pieces = [.. "0|1|99999999999999|,|.|-|e|=|:| |;|TiB|d|%|[|]|a:1|1=|http://|region=|\0|é".Split('|')];
        for (int i = 0; i < 10_000; i++)
        {
            var setting = SettingTable.All[i % SettingTable.All.Count];
            string text = string.Concat(random.GetItems(pieces, random.Next(6)));
            Exception? error = Record.Exception(() => setting.Apply(new NodeSettings(), text));
            Assert.True(error is null or FormatException, $"{setting.Option} '{text}': {error}");
        }
    }

    [Fact]
    public void Escaped_data_has_no_control_characters_and_is_reversible()
    {
        Random random = new(3);
        for (int i = 0; i < 2000; i++)
        {
            byte[] data = new byte[random.Next(40)];
            random.NextBytes(data);
            string text = DataText.Escape(data);

            Assert.DoesNotContain(text, char.IsControl);
            string oneCharPerByte = Encoding.Latin1.GetString(Encoding.UTF8.GetBytes(text));
            Assert.Equal(data, Encoding.Latin1.GetBytes(Regex.Unescape(oneCharPerByte)));

            string value = Encoding.UTF8.GetString(data) + "\u2066😀";
            string line = JsonValue.Create(value).ToJsonLine();
            Assert.Equal(line, DataText.Printable(line));
            Assert.Equal(value, (string?)JsonNode.Parse(line));
        }
    }

    private static T Pick<T>(Random random, params T[] choices) => choices[random.Next(choices.Length)];
}
