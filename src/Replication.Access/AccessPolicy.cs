using System.Collections.Concurrent;
using System.Security.Cryptography;
using System.Text;
using Replication.Access.Rules;
using Replication.Access.Yaml;
using Replication.Primitives;

namespace Replication.Access;

/// <summary>Evaluates a policy file. What no rule allows is denied. Immutable and thread-safe.</summary>
public sealed class AccessPolicy
{
    /// <summary>The store name for an operation on the whole node. Only rules for <c>"*"</c> allow it, and the
    /// restrictions of every store apply to it.</summary>
    internal const string AllStores = "*";

    private const int MaxProfiles = 4096;

    private readonly ConcurrentDictionary<string, RightsProfile> _profiles = new();
    private readonly HashSet<string> _stores;

    private AccessPolicy(string text, string source)
    {
        YamlValue root = YamlValue.Parse(text, source);
        Document = PolicyParser.Parse(root);
        Source = source;
        Fingerprint = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)), 0, 8);
        _stores =
        [
            AllStores, "", .. Document.Rules.SelectMany(rule => rule.Scope.Stores),
            .. Document.Residency.SelectMany(rule => rule.Scope.Stores),
        ];
        PolicyWarnings.Add(this, root);
        Warnings = root.Warnings;
    }

    /// <summary>Gets the first 16 hexadecimal digits of the text's SHA-256 hash.</summary>
    public string Fingerprint { get; }

    /// <summary>Gets up to 100 probable mistakes in the text, each as <c>FILE:LINE: problem</c>.</summary>
    public IReadOnlyList<string> Warnings { get; }

    internal string Source { get; }

    internal IEnumerable<string> NamedStores => _stores.Where(store => store is not (AllStores or ""));

    internal PolicyDocument Document { get; }

    /// <summary>Gets or sets what tells that a group is not a partition, whatever its name looks like.</summary>
    internal Func<string, bool>? IsOrdinaryGroup { get; set; }

    /// <summary>Reads a policy file.</summary>
    /// <exception cref="YamlFileException">The file is unreadable or invalid.</exception>
    public static AccessPolicy Load(string path) => new(YamlReader.ReadFile(path), path);

    /// <summary>Parses a policy.</summary>
    /// <param name="text">The YAML text.</param>
    /// <param name="source">Its name in messages.</param>
    /// <exception cref="YamlFileException">The policy is invalid.</exception>
    public static AccessPolicy Parse(string text, string source = "policy") =>
        new(text ?? throw new ArgumentNullException(nameof(text)), source);

    /// <summary>Tells whether a caller's certificate is listed under <c>gateways</c>.</summary>
    internal bool IsGateway(Principal principal)
    {
        ArgumentNullException.ThrowIfNull(principal);
        return Document.Gateways.Any(principal.HasName) && IsTrusted(principal);
    }

    /// <summary>Gets a caller's rights in a store, log or state machine. Repeated calls do not allocate.</summary>
    internal StoreRights RightsOf(Principal principal, string store) => ProfileOf(principal).In(StoreOf(store));

    /// <summary>Tells whether a region may store every key of a range. Null is an unknown region.</summary>
    public bool AllowsPlacement(string store, KeyRange range, string? region) =>
        ResidencyOf(store, range).All(rule => ResidencyRule.Permits(rule.Placement, region));

    /// <summary>Tells whether a region may receive every key of a range. Null is an unknown region.</summary>
    public bool AllowsEgress(string store, KeyRange range, string? region) =>
        ResidencyOf(store, range).All(rule => ResidencyRule.Permits(rule.Egress, region));

    /// <summary>Describes the rules that apply to a caller in a range, one per line, for people.</summary>
    public IReadOnlyList<string> Explain(Principal principal, string store, KeyRange range)
    {
        store = StoreOf(store);
        AccessRule[] rules = ProfileOf(principal).Rules;
        ILookup<IdentityMatch, string> names = NamesOf(principal);
        return
        [
            !principal.IsAuthenticated ? "The caller has no credentials, so no rule applies."
            : !IsTrusted(principal) ? "The gateway is not listed, so no rule applies."
            : $"{principal} matches the principals: {string.Join(", ", names[IdentityMatch.Certain])}",
            .. names[IdentityMatch.Possible].Select(name =>
                $"The caller may match '{name}', so it gets that principal's restrictions but not its grants."),
            .. rules.Where(rule => rule.Scope.Restricts(store) && rule.Scope.Overlaps(range)).Select(rule => Line(
                rule.Scope,
                rule.Allow == 0 ? null : $"allow {DisplayText.Of(rule.Allow)}",
                rule.Deny == 0 ? null : $"deny {DisplayText.Of(rule.Deny)}",
                rule.Mask is [] ? null : List("mask", rule.Mask), rule.Audit ? "audit" : null)),
            .. ResidencyOf(store, range).Select(rule => Line(
                rule.Scope, List("placement", rule.Placement), List("egress", rule.Egress),
                rule.MaySendTo(principal) ? null : "egress to this caller is forbidden", rule.Audit ? "audit" : null)),
        ];

        static string? List(string name, string[]? items) =>
            items is null ? null : $"{name} [{string.Join(", ", items)}]";

        string Line(RuleScope scope, params string?[] effects) =>
            $"{Source}:{scope.Line}: {string.Join("; ", effects.OfType<string>())}";
    }

    /// <summary>Gets the name by which rules know a group. A partition has that of its store.</summary>
    internal string StoreOf(string group) =>
        PartitionName.TryParse(group, out PartitionName name) && !(IsOrdinaryGroup?.Invoke(group) ?? Names(group))
            ? name.Store
            : group;

    internal bool Names(string store) => _stores.Contains(store);

    private bool IsTrusted(Principal principal) =>
        principal.IsAuthenticated && (principal.Gateway is not { } gateway || IsGateway(gateway));

    private IEnumerable<ResidencyRule> ResidencyOf(string store, KeyRange range) =>
        Document.Residency.Where(rule => rule.Scope.Restricts(StoreOf(store)) && rule.Scope.Overlaps(range));

    private ILookup<IdentityMatch, string> NamesOf(Principal principal) =>
        (IsTrusted(principal) ? Document.Principals.Keys.Append(PolicyParser.Everyone) : []).ToLookup(name =>
            name == PolicyParser.Everyone
                ? IdentityMatch.Certain
                : Document.Principals[name].Max(pattern => pattern.Match(principal)));

    private RightsProfile ProfileOf(Principal principal)
    {
        ArgumentNullException.ThrowIfNull(principal);
        return principal.Profile is RightsProfile known && known.Policy == this
            ? known
            : (RightsProfile)(principal.Profile = Match(principal));
    }

    private RightsProfile Match(Principal principal)
    {
        ILookup<IdentityMatch, string> names = NamesOf(principal);
        HashSet<string> certain = [.. names[IdentityMatch.Certain]], possible = [.. names[IdentityMatch.Possible]];
        var rules = Document.Rules.Index().Where(rule => certain.Overlaps(rule.Item.Principals)).ToList();

        // A rule without its grant counts as another rule in the cache key.
        rules.AddRange(Document.Rules.Index()
            .Where(rule => possible.Overlaps(rule.Item.Principals) && !certain.Overlaps(rule.Item.Principals)
                && (rule.Item.Restricted != 0 || rule.Item.Audit))
            .Select(rule => (Document.Rules.Length + rule.Index, rule.Item with { Allow = 0 })));
        if (principal.IsHost)
        {
            const AccessRights All = AccessRights.Read | AccessRights.Write | AccessRights.Admin;
            rules = [(int.MaxValue, new(new(0, [AllStores], [KeyRange.All]), [], All, 0, [], Audit: false))];
        }

        var unmet = Document.Residency.Index().Where(rule => !rule.Item.MaySendTo(principal)).ToList();
        string key = string.Join(',', rules.Select(rule => rule.Index).Concat(unmet.Select(rule => ~rule.Index)));
        if (!_profiles.ContainsKey(key) && _profiles.Count >= MaxProfiles)
        {
            _profiles.Clear();
        }

        return _profiles.GetOrAdd(
            key, _ => new(this, [.. rules.Select(rule => rule.Item)], [.. unmet.Select(rule => rule.Item)]));
    }
}
