using Replication.Access.Yaml;

namespace Replication.Access.Tests;

public sealed class MergeKeyTests
{
    private const string Anchors = "a: &a {x: 1, y: 1}\nb: &b {<<: *a, y: 2, z: 2}\nl: &l [*a, *b]\nc: ";

    [Theory]
    [InlineData("{<<: *a, x: 3}", "x3 y1")]
    [InlineData("{x: 3, <<: *a}", "x3 y1")]
    [InlineData("{<<: *b}", "x1 y2 z2")]
    [InlineData("{<<: [*a, *b]}", "x1 y1 z2")]
    [InlineData("{<<: *l}", "x1 y1 z2")]
    [InlineData("{<<: {x: 4}}", "x4")]
    [InlineData("{'<<': 5}", "<<5")]
    public void Own_keys_win_and_then_earlier_mappings(string map, string expected) => Assert.Equal(
        expected.Split(' '),
        YamlValue.Parse(Anchors + map, "file").Required("c").Entries.Select(e => e.Key + e.Value.Text).Order());

    [Theory]
    [InlineData("{<<: a}")]
    [InlineData("{<<: [[*a]]}")]
    [InlineData("{<<: *a, <<: *b}")]
    [InlineData("&c {<<: *c}")]
    public void An_invalid_merge_is_reported_at_its_line(string map) =>
        Assert.Equal(4, Assert.Throws<YamlFileException>(() => YamlValue.Parse(Anchors + map, "file")).Line);
}
