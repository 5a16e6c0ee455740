using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Replication.Access.Rules;
using static Replication.Access.AccessRights;

namespace Replication.Access.Tests;

/// <summary>Everyone may read, and the principal trades that for write. A doubtful match gets neither.</summary>
public sealed class ClaimTests
{
    private const AccessRights Matches = Write, MayMatch = None, Differs = Read;

    [Theory]
    [InlineData("realm.roles: temp", "realm", """{"roles":["staff","temp"]}""", Matches)]
    [InlineData("realm.roles: temp", "realm", """{"roles":["temps"],"role":"temp","roles2":"temp"}""", Differs)]
    [InlineData("realm.roles: temp", "realm", """{"roles":["\ud800"]}""", MayMatch)]
    [InlineData("realm/roles: temp", "realm", """{"roles":["temp"]}""", MayMatch)]
    [InlineData("realm: temp", "realm", """{"roles":["temp"]}""", MayMatch)]
    [InlineData("roles: temp", "roles", """{"temp":{"1":"shop"}}""", MayMatch)]
    [InlineData("kubernetes.io.pod.name: p", "kubernetes.io", """{"pod":{"name":"p"}}""", Matches)]
    [InlineData("'https://a.example/roles': temp", "https://a.example/roles", "temp", Matches)]
    [InlineData("a.b: 7, a.c: true", "a", """{"b":7,"c":true}""", Matches)]
    [InlineData("name: root", "name", """["root"]""", Differs)]
    [InlineData("groups: temp", "_claim_names", """{"groups":"src1"}""", MayMatch)]
    [InlineData("groups: temp", "_claim_names", """{"address":"src1"}""", Differs)]
    [InlineData("groups: temp, tid: 1", "_claim_names", """{"groups":"src1"}""", Differs)]
    [InlineData("groups: temp", "hasgroups", "true", MayMatch)]
    [InlineData("groups: temp", "hasgroups", "false", Differs)]
    [InlineData("groups: temp", "name", "temp", Differs)]
    [InlineData("groups: temp", "groups", "/temp", MayMatch)]
    [InlineData("groups: AB-12", "groups", "ab-12", MayMatch)]
    [InlineData("groups: {equals: AB-12}", "groups", "ab-12", Differs)]
    [InlineData("email: '*@b.example'", "email", "ana@b.example", MayMatch)]
    [InlineData("email: {like: '*@b.example'}", "email", "ana@b.example", Matches)]
    [InlineData("email: {like: '*@b.example'}", "email", "Ana@B.example", MayMatch)]
    [InlineData("email: {like: '*@b.example'}", "email", "ana@b.example.org", Differs)]
    [InlineData(@"user: {like: 'SHOP\*'}", "user", @"SHOP\ana", Matches)]
    [InlineData(@"user: {like: '*\ana'}", "user", @"SHOP\ana", Matches)]
    [InlineData("user: {like: 'a?*'}", "user", "ana", Differs)]
    [InlineData("scope: 'orders:*'", "scope", "orders:*", Matches)]
    [InlineData("scope: {equals: 'orders:*'}", "scope", "orders:read", Differs)]
    internal void A_doubtful_match_restricts_but_never_grants(
        string pattern, string name, string value, AccessRights has)
    {
        AccessPolicy policy = PolicyFor($"claims: {{{pattern}}}");
        Principal direct = Holding(name, value);
        Principal forwarded = ForwardedIdentity.Decode(direct.Serialize(), new() { CertificateNames = ["gateway"] })!;

        Assert.Equal((has, has), (RightsOf(policy, direct), RightsOf(policy, forwarded)));
    }

    [Fact]
    public async Task Omitted_groups_are_explained_and_share_no_cached_rights_with_members()
    {
        await using AccessController access = new(PolicyFor("claims: {groups: temp}"));
        Principal omitted = Holding("hasgroups", "true");

        Assert.Equal(Matches, RightsOf(access.Policy, Holding("groups", "temp")));
        Assert.Contains("token omits claims", Assert.Throws<AccessDeniedException>(
            () => access.DemandKey(omitted, Write, "kv", "k"u8, "Put")).Message);
        Assert.Contains("may match 'p'", access.Policy.Explain(omitted, "kv", default)[1]);
    }

    [Fact]
    public void The_final_slash_of_an_issuer_does_not_lift_a_denial() => Assert.Equal(
        MayMatch, RightsOf(PolicyFor("issuer: https://idp"), new() { Subject = "ana", Issuer = "https://idp/" }));

    [Fact]
    public void A_claim_is_found_at_any_depth_and_among_many_values()
    {
        for (int seed = 0; seed < 100; seed++)
        {
            Random random = new(seed);
            string[] path = random.GetItems<string>(["a", "a.b", "b/c", "é"], random.Next(2, 6));
            JsonNode json = new JsonArray([.. Enumerable.Range(0, seed == 0 ? 2000 : 2).Select(n => (JsonNode)n), "x"]);
            for (int i = path.Length - 1; i > 0; i--)
            {
                json = new JsonObject { ["other"] = "y", [path[i]] = random.Next(2) == 0 ? json : new JsonArray(json) };
            }

            Principal caller = Holding(path[0], json.ToJsonString());
            Assert.Equal(Matches, RightsOf(PolicyFor($"claims: {{{string.Join('.', path)}: x}}"), caller));
            Assert.Equal(Differs, RightsOf(PolicyFor($"claims: {{{string.Join('.', path)}: y}}"), caller));
        }
    }

    [Fact]
    public void Only_the_star_is_special_in_a_pattern()
    {
        Random random = new(1);
        for (int i = 0; i < 2000; i++)
        {
            string pattern = random.GetString(@"aa**\?.<", random.Next(1, 5));
            string text = random.GetString(@"aa\?.<", random.Next(5));
            string regex = $"^{string.Join(".*", pattern.Split('*').Select(Regex.Escape))}$";
            IdentityMatch match = new ClaimPattern("c", pattern, ClaimComparison.Like).Match(Holding("c", text));
            Assert.True(Regex.IsMatch(text, regex) == (match == IdentityMatch.Certain), $"{pattern} against {text}");
        }
    }

    private static Principal Holding(string name, string value) => new() { Claims = [new(name, value)] };

    private static AccessRights RightsOf(AccessPolicy policy, Principal caller) =>
        policy.RightsOf(caller, "kv").Common(default);

    private static AccessPolicy PolicyFor(string identity) => AccessPolicy.Parse(YamlOf("allow: read") + $$"""
        - {principals: p, stores: kv, allow: write, deny: read}
        gateways: gateway
        principals: {p: [{ {{identity}} }]}
        """);
}
