using System.Text;
using Replication.Access.Yaml;

namespace Replication.Access.Rules;

/// <summary>Validates a policy file. It refuses what would silently match nothing, since that disables a denial.
/// </summary>
internal static class PolicyParser
{
    public const string Everyone = "*";

    public static PolicyDocument Parse(YamlValue root)
    {
        if (root.Required("version") is { Text: not "1" } version)
        {
            throw version.Error($"Version '{version.Text}' is not supported. This release reads version 1.");
        }

        root.Only("version", "principals", "gateways", "rules", "residency", "tests", "bindToPrincipal");

        // During a rolling upgrade, nodes of release 0.5 read the same file, and bind only if it says so.
        if (root["bindToPrincipal"] is { Boolean: false } unbound)
        {
            throw unbound.Error("Leases and client sessions always belong to their principal. Remove this key.");
        }

        Dictionary<string, IdentityPattern[]> principals = [];
        foreach ((string name, YamlValue value) in root["principals"]?.Entries ?? [])
        {
            principals[name] = name != Everyone
                ? NonEmpty(value, Pattern)
                : throw value.Error("\"*\" stands for every authenticated caller. Choose another name.");
        }

        return new(
            principals,
            Each(root["gateways"], CertificateName) ?? [],
            Each(root.Required("rules"), rule => Rule(rule, principals))!,
            Each(root["residency"], Residency) ?? [],
            Each(root["tests"], Test) ?? []);
    }

    private static T[]? Each<T>(YamlValue? list, Func<YamlValue, T> read) => list?.Items.Select(read).ToArray();

    private static T[] NonEmpty<T>(YamlValue list, Func<YamlValue, T> read) =>
        Each(list, read) is [_, ..] items ? items : throw list.Error("The list is empty. Give at least one item.");

    private static string Name(YamlValue value) => Name(value, YamlText.Identity(value));

    private static string Name(YamlValue value, string text) =>
        text.Length > 0 ? text : throw value.Error("The value is empty. Give a name.");

    private static string? Optional(YamlValue? value) => value is null ? null : WithoutWildcard(value, Name(value));

    private static string Exact(YamlValue value) => WithoutWildcard(value, Name(value, YamlText.Word(value)));

    private static string WithoutWildcard(YamlValue value, string text) => text.Contains('*', StringComparison.Ordinal)
        ? throw value.Error($"'{text}' has a wildcard, which is not supported here. Give the whole name.")
        : text;

    private static string CertificateName(YamlValue value)
    {
        string name = Name(value);
        if (name.ToUpperInvariant().Split('=', ':') is ["CN" or "CN " or "/CN" or "DNS" or "URI" or "EMAIL", _, ..])
        {
            value.Warn($"'{name}' starts with a label. Give only the name, as in orders.example.com.");
        }

        return name.AsSpan(..^1).Contains('*')
            ? throw value.Error($"'{name}' is not supported. A certificate name may have '*' only at its end.")
            : name;
    }

    private static IdentityPattern Pattern(YamlValue value)
    {
        value.Only("certificate", "subject", "issuer", "claims");
        IdentityPattern pattern = new(
            value["certificate"] is { } name ? CertificateName(name) : null,
            Optional(value["subject"]), Optional(value["issuer"]),
            [.. (value["claims"]?.Pairs ?? []).Select(claim => ClaimParser.Parse(claim.Key, claim.Value))]);
        return pattern is (null, null, null, [])
            ? throw value.Error("The principal has no credentials. Give certificate, subject, issuer or claims.")
            : pattern;
    }

    private static AccessRule Rule(YamlValue value, Dictionary<string, IdentityPattern[]> principals)
    {
        value.Only("principals", "stores", "prefixes", "allow", "deny", "mask", "audit");
        AccessRule rule = new(
            Scope(value),
            NonEmpty(value.Required("principals"), name => name.Text == Everyone || principals.ContainsKey(name.Text)
                ? name.Text
                : throw name.Error($"Unknown principal '{name.Text}'. Define it under 'principals'.")),
            Rights(value["allow"]), Rights(value["deny"]), Each(value["mask"], Field) ?? [],
            value["audit"]?.Boolean ?? false);
        if (rule.Allow != 0)
        {
            Each(value["prefixes"], YamlText.GrantedPrefix);
        }

        return rule is { Allow: 0, Deny: 0, Mask: [], Audit: false }
            ? throw value.Error("The rule has no effect. Give allow, deny, mask or audit.")
            : rule;
    }

    private static ResidencyRule Residency(YamlValue value)
    {
        value.Only("stores", "prefixes", "placement", "egress", "audit");
        ResidencyRule rule = new(
            Scope(value), Each(value["placement"], Exact), Each(value["egress"], Exact),
            value["audit"]?.Boolean ?? false);
        return rule is (_, null, null, false)
            ? throw value.Error("The rule has no effect. Give placement, egress or audit.")
            : rule;
    }

    private static RuleScope Scope(YamlValue rule) => new(
        rule.Line,
        NonEmpty(rule.Required("stores"), store => store.Text == AccessPolicy.AllStores ? store.Text : Exact(store)),
        rule["prefixes"] is { } prefixes ? NonEmpty(prefixes, Prefix) : [KeyRange.All]);

    private static KeyRange Prefix(YamlValue value) => KeyRange.Prefix(Encoding.UTF8.GetBytes(YamlText.Prefix(value)));

    private static string Field(YamlValue value) =>
        YamlText.Field(value).Split('.').Any(part => part is "" or "$" or ['/', ..] || part.AsSpan().ContainsAny("*[]"))
            ? throw value.Error($"'{value.Text}' is not a field path. Write names joined by dots, such as "
                + "card.number. A path applies to every element of an array.")
            : value.Text;

    private static AccessRights Rights(YamlValue? list) => (list?.Items ?? []).Aggregate(
        AccessRights.None, (all, item) => all | item.Text switch
        {
            "read" => AccessRights.Read,
            "write" => AccessRights.Write,
            "admin" => AccessRights.Admin,
            _ => throw item.Error($"Unknown right '{item.Text}'. The rights are read, write and admin."),
        });

    private static PolicyTest Test(YamlValue value)
    {
        value.Only("caller", "store", "key", "prefix", "allow", "deny", "mask");
        KeyRange range = (value["key"], value["prefix"]) switch
        {
            (null, null) => KeyRange.All,
            ({ } key, null) => KeyRange.Key(Encoding.UTF8.GetBytes(Name(key))),
            (null, { } prefix) => Prefix(prefix),
            _ => throw value.Error("The test has both a key and a prefix. Give one."),
        };
        PolicyTest test = new(
            value.Line, Caller(value.Required("caller")), Name(value.Required("store")), range,
            Rights(value["allow"]), Rights(value["deny"]), Each(value["mask"], Field));
        return test is { Allow: 0, Deny: 0, Mask: null }
            ? throw value.Error("The test expects nothing. Give allow, deny or mask.")
            : test;
    }

    private static Principal Caller(YamlValue value)
    {
        value.Only("certificate", "subject", "issuer", "claims", "region", "gateway");
        return new()
        {
            CertificateNames = Each(value["certificate"], Name) ?? [],
            Subject = Optional(value["subject"]),
            Issuer = Optional(value["issuer"]),
            Region = Optional(value["region"]),
            Claims =
            [
                .. from claim in value["claims"]?.Entries ?? []
                   from item in claim.Value.Items
                   select KeyValuePair.Create(claim.Key, item.Text),
            ],
            Gateway = value["gateway"] is { } gateway ? Caller(gateway.Only("certificate", "region")) : null,
        };
    }
}
