namespace Replication.Access.Tests;

public sealed class TypingMistakeTests
{
    private const string Valid = """
        version: 1
        principals:
          temps:
            - claims: {groups: temp}
        rules:
          - {principals: "*", stores: kv, allow: read}
          - principals: [temps]
            stores: [kv]
            prefixes:
              - pay/
            mask: [pin]
        residency: {stores: kv, egress: [eu]}
        """;

    [Theory]
    [InlineData("pay/", "a/\n        - b/", 10, "several lines")]
    [InlineData("pay/", "a\n        b", 10, "several lines")]
    [InlineData("pay/", "|\n        a/", 10, "several lines")]
    [InlineData("allow:", "prefixes: [a/, tenant1], allow:", 6, "also grants longer names")]
    [InlineData("pay/", "a/, b/", 10, "several items")]
    [InlineData("pay/", "a/,b/", 10, "several items")]
    [InlineData("- pay/", "[a/ b/]", 10, "several items")]
    [InlineData("pay/", "users/*/pay/", 10, "pattern")]
    [InlineData("pay/", "pay\u200B/", 10, "U+200B")]
    [InlineData("[pin]", "\n      - pin, card", 12, "several items")]
    [InlineData("[pin]", "[pin\n      card]", 11, "several lines")]
    [InlineData("[kv]", "[kv audit]", 8, "several items")]
    [InlineData("[eu]", "[eu us]", 12, "several items")]
    [InlineData("version: 1", "version:\u00A01", 2, "Line 1 has a no-break space")]
    [InlineData("groups", "$.realm.roles", 4, "not a claim name")]
    [InlineData("groups", "'realm.roles[]'", 4, "not a claim name")]
    [InlineData("groups: temp", "realm: {roles: temp}", 4, "with dots")]
    [InlineData("groups: temp", "scope: a b", 4, "split at spaces")]
    public void A_clear_mistake_is_refused(string right, string wrong, int line, string message)
    {
        var error = Assert.Throws<YamlFileException>(() => AccessPolicy.Parse(Valid.Replace(right, wrong)));
        Assert.Equal(line, error.Line);
        Assert.Contains(message, error.Message);
    }

    [Theory]
    [InlineData("pay/", "my files/", 10, "several items")]
    [InlineData("pay/", "'a/, b/'", 10, "several items")]
    [InlineData("pay/", "^pay/", 10, "pattern")]
    [InlineData("pay/", "'${TENANT}/'", 10, "placeholder")]
    [InlineData("pay/", "'users/{subject}/'", 10, "template")]
    [InlineData("pay/", "users/<name>/", 10, "template")]
    [InlineData("kv, egress", "KV, egress", 12, "no rule allows read")]
    [InlineData("pay/", "cafe\u0301/", 10, "accent")]
    [InlineData("pay/", "pay\uFF0F", 10, "full-width")]
    [InlineData("[eu]", "[eu.]", 12, "period")]
    [InlineData("- pay/", "-pay/", 10, "dash")]
    [InlineData("[pin]", "[pin card]", 11, "several items")]
    [InlineData("[pin]", "[card/pin]", 11, "with dots")]
    [InlineData("[kv]", "[KV]", 7, "no rule allows read")]
    [InlineData("allow:", "prefixes: payroll/, allow:", 7, "no rule allows read")]
    [InlineData("[temps]", "'*'", 3, "No rule names")]
    [InlineData("temp}", "temp*}", 4, "literal for grants")]
    [InlineData("temp}", "temp}\n      subject: bob", 5, "Add a dash")]
    [InlineData("claims: {groups: temp}", "subject: ana, bob", 4, "one name")]
    [InlineData("claims: {groups: temp}", "certificate: CN=bob", 4, "label")]
    public async Task A_doubtful_value_is_logged(string right, string wrong, int line, string message)
    {
        RecordingLogger log = new();
        await using AuditTrail audit = new(log);
        await using AccessController access = new(AccessPolicy.Parse(Valid), audit);
        access.Update(AccessPolicy.Parse(Valid.Replace(right, wrong)));

        Assert.Matches($"policy:{line}: .*{message}", Assert.Single(log.Entries, entry => entry.Id == 8700).Text);
    }

    [Theory]
    [InlineData("pay/", "'my files/'")]
    [InlineData("pay/", "'{user7}/'")]
    [InlineData("pay/", "USER#7:café/ # a comment\n\n")]
    [InlineData("[pin]", "['first name']")]
    [InlineData("[kv]", "'*'")]
    [InlineData("groups: temp", "groups: Domain Users")]
    [InlineData("claims: {groups: temp}", "subject: CN=Ana Li, OU=Sales")]
    public void Intended_text_gets_no_warning(string usual, string other) =>
        Assert.Empty(AccessPolicy.Parse(Valid.Replace(usual, other)).Warnings);

    [Fact]
    public void The_example_gets_no_warning() => Assert.Empty(AccessPolicy.Parse(Example).Warnings);

    [Fact]
    public void A_residency_prefix_outside_the_grants_gets_a_warning() => Assert.Contains(
        "restricts prefix '/orders/eu/'",
        Assert.Single(AccessPolicy.Parse(Example.Replace("[orders/eu/]", "[/orders/eu/]")).Warnings));

    [Fact]
    public void The_first_of_two_errors_is_reported() => Assert.Equal(8, Assert.Throws<YamlFileException>(
        () => AccessPolicy.Parse(Valid.Replace("[kv]", "[kv audit]").Replace("[eu]", "[eu us]"))).Line);

    [Fact]
    public void However_two_prefixes_are_separated_both_apply_or_the_author_is_told()
    {
        int silent = 0;
        for (int seed = 0; seed < 1000; seed++)
        {
            Random random = new(seed);
            string[] keys = [random.Pick("a/", "a:", "a"), random.Pick("b/", "b")];
            string gap = random.Pick("", ",", ";") + random.Pick(" ", "\t", "\n" + new string(' ', random.Next(4, 10)))
                + random.Pick("", "-", "- ");
            string list = string.Join(gap, keys);
            string text = Valid.Replace("- pay/", random.Pick(list, $"- {list}", $"[{list}]"));
            AccessPolicy? policy = null;
            Assert.True(Record.Exception(() => policy = AccessPolicy.Parse(text)) is null or YamlFileException);
            if (policy is { Warnings: [] })
            {
                silent++;
                Assert.Equal(keys, policy.Document.Rules[1].Scope.Prefixes.Select(prefix => Text(prefix.From)));
            }
        }

        Assert.InRange(silent, 10, 500);
    }
}
