using System.Text.Json.Nodes;

namespace Replication.Access.Tests;

public sealed class ParserTests
{
    [Theory]
    [InlineData("version: 1", "version: 2", "Version '2'")]
    [InlineData("deny: [read]", "denny: [read]", "Unknown key 'denny'")]
    [InlineData("deny: [read]", "deny: [reed]", "Unknown right 'reed'")]
    [InlineData("audit: true", "mask: [x]", "appears twice")]
    [InlineData("audit: true", "audit: maybe", "true or false")]
    [InlineData("[support]", "[suport]", "Unknown principal 'suport'")]
    [InlineData("[orders/]", "[orders/*]", "remove the '*'")]
    [InlineData("[orders/]", "[]", "empty")]
    [InlineData("[orders/]", "", "no value")]
    [InlineData("[orders/]", "[!secret x]", "Tags")]
    [InlineData("[orders/]", "[“orders/”]", "typographic")]
    [InlineData("[orders/]", "[caf\uFFFD]", "UTF-8")]
    [InlineData("[kv]", "[k*]", "wildcard")]
    [InlineData("[\"*\"]", "[*]", "quotes")]
    [InlineData("[card.number, email]", "card.number, email", "ambiguous")]
    [InlineData("card.number", "$.card.number", "field path")]
    [InlineData("{groups: support}", "{}", "no credentials")]
    [InlineData("residency:", "---\nresidency:", "second document")]
    public void A_mistake_is_reported_with_its_line(string right, string wrong, string message)
    {
        int at = Example.IndexOf(right, StringComparison.Ordinal);
        var error = Assert.Throws<YamlFileException>(
            () => AccessPolicy.Parse(Example.Remove(at, right.Length).Insert(at, wrong), "p.yaml"));

        Assert.StartsWith($"p.yaml:{Example.AsSpan(0, at).Count('\n') + 1}: ", error.Message);
        Assert.Contains(message, error.Message);
    }

    [Fact]
    public void A_mutated_file_gives_a_usable_policy_or_an_error_with_a_line()
    {
        string[] pieces =
            [.. "[]{}:,-*&!|>'\"#%?@ \t\n".Select(c => $"{c}"), "&a ", "*a", "---\n", "\"\\UFFFFFFFF\"", "\ud800", ""];
        int accepted = 0;
        for (int seed = 0; seed < 1500; seed++)
        {
            Random random = new(seed);
            string text = Example;
            for (int edits = random.Next(1, 4); edits > 0; edits--)
            {
                int at = random.Next(text.Length - 5);
                text = text.Remove(at, random.Next(5)).Insert(at, random.Pick(pieces));
            }

            text = seed % 5 == 0 ? text[..random.Next(text.Length)] : text;
            Exception? error = Record.Exception(() =>
            {
                AccessPolicy policy = AccessPolicy.Parse(text);
                Array.ForEach(policy.Document.Tests, test => test.Run(policy));
                Assert.False(policy.RightsOf(Principal.Anonymous, "kv").AllowsAny(~AccessRights.None, KeyRange.All));
                accepted++;
            });
            Assert.True(error is null or YamlFileException { Line: > 0 and < 50 }, $"Seed {seed}: {error}");
        }

        Assert.InRange(accepted, 50, 1000);
    }

    [Fact]
    public void Aliases_work_and_their_expansion_is_bounded()
    {
        StoreRights rights =
            PolicyOf("prefixes: &p ['a'], allow: read", "prefixes: *p, allow: write").RightsOf(Ana, "s");
        Assert.True(rights.Allows(AccessRights.Read | AccessRights.Write, "a"u8));

        string doubling = string.Concat(Enumerable.Range(1, 40).Select(i => $"- &a{i} [*a{i - 1}, *a{i - 1}]\n"));
        Assert.Contains("more than", ErrorOf("- &a0 x\n" + doubling));
        Assert.Contains("more than", ErrorOf(new string('[', 100) + new string(']', 100)));
        Assert.Contains("no anchor", ErrorOf("&a [*a]"));
    }

    [Theory]
    [InlineData(null, "x: 1\nrules: []")]
    [InlineData("identity", "rules: []\nprincipals: {a: {x: 1}}")]
    [InlineData("rule", "rules: {x: 1}")]
    [InlineData("residency", "rules: []\nresidency: {x: 1}")]
    [InlineData("test", "rules: []\ntests: {x: 1}")]
    [InlineData("caller", "rules: []\ntests: {caller: {x: 1}}")]
    public void The_schema_has_the_keys_that_the_parser_accepts(string? definition, string text)
    {
        JsonNode schema = JsonNode.Parse(File.ReadAllText("access-policy.schema.json"))!;
        JsonObject properties = (definition is null ? schema : schema["$defs"]![definition]!)["properties"]!.AsObject();

        Assert.EndsWith($"are: {string.Join(", ", properties.Select(p => p.Key))}.", ErrorOf("version: 1\n" + text));
    }

    private static string ErrorOf(string text) =>
        Assert.Throws<YamlFileException>(() => AccessPolicy.Parse(text)).Message;
}
