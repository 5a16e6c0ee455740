namespace Replication.Access.Rules;

/// <summary>Compares the rules for a store with those that a copy of it gets under another name.</summary>
internal static class CopyRules
{
    /// <summary>Finds the lines of the original's residency rules that the copy would escape.</summary>
    public static int[] FindEscapedResidency(PolicyDocument policy, string original, string copy)
    {
        return
        [
            .. from rule in policy.Residency
               where rule.Scope.Includes(original) && !rule.Scope.Prefixes.All(keys => IsKept(rule, keys))
               select rule.Scope.Line,
        ];

        bool IsKept(ResidencyRule rule, KeyRange keys)
        {
            ResidencyRule[] own = Array.FindAll(policy.Residency, other =>
                other.Scope.Includes(copy) && other.Scope.Prefixes.Any(prefix => keys.IsWithin(prefix)));
            return Confines(own.Select(other => other.Placement), rule.Placement)
                && Confines(own.Select(other => other.Egress), rule.Egress)
                && (!rule.Audit || own.Any(other => other.Audit));
        }
    }

    /// <summary>Finds the lines of the access rules that apply to one name, and have no equal for the other.</summary>
    public static int[] FindDifferentAccess(PolicyDocument policy, string original, string copy)
    {
        return [.. Unmatched(original, copy).Union(Unmatched(copy, original)).Order()];

        IEnumerable<int> Unmatched(string name, string other)
        {
            HashSet<Effect> effects = [.. policy.Rules.Where(rule => rule.Scope.Includes(other)).SelectMany(EffectsOf)];
            return policy.Rules.Where(rule => rule.Scope.Includes(name) && !effects.IsSupersetOf(EffectsOf(rule)))
                .Select(rule => rule.Scope.Line);
        }
    }

    private static bool Confines(IEnumerable<string[]?> limits, string[]? allowed) => allowed is null
        || limits.Any(regions => regions?.All(region => ResidencyRule.Permits(allowed, region)) == true);

    private static IEnumerable<Effect> EffectsOf(AccessRule rule) =>
        from principal in rule.Principals
        from prefix in rule.Scope.Prefixes
        from mask in rule.Mask.DefaultIfEmpty()
        select new Effect(principal, Convert.ToHexString(prefix.From.Span), rule.Allow, rule.Deny, mask, rule.Audit);

    private sealed record Effect(
        string Principal, string Prefix, AccessRights Allow, AccessRights Deny, string? Mask, bool Audit);
}
