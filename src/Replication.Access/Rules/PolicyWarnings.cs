using Replication.Access.Yaml;

namespace Replication.Access.Rules;

/// <summary>Warns about parts of a valid policy that probably restrict less than their author meant.</summary>
internal static class PolicyWarnings
{
    public static void Add(AccessPolicy policy, YamlValue root)
    {
        CheckPrincipals(policy.Document.Rules, root["principals"]);
        CheckScopes(policy, root.Required("rules"), root["residency"]);
    }

    private static void CheckPrincipals(AccessRule[] rules, YamlValue? principals)
    {
        HashSet<string> used = [.. rules.SelectMany(rule => rule.Principals)];
        HashSet<string> restricted = [.. rules.Where(rule => rule.Restricted != 0).SelectMany(rule => rule.Principals)];
        foreach ((YamlValue name, YamlValue patterns) in principals?.Pairs ?? [])
        {
            if (!used.Contains(name.Text))
            {
                name.Warn($"No rule names the principal '{name.Text}'. Add it to a rule, or remove it.");
            }

            foreach (YamlValue pattern in restricted.Contains(name.Text) ? patterns.Items : [])
            {
                YamlValue[] keys = [.. pattern.Pairs.Select(pair => pair.Key).Where(key => key.Text != "issuer")];
                if (keys is [{ IsPlain: true } first, .., var last] && first.Line != last.Line)
                {
                    last.Warn($"'{name.Text}' is restricted only if both '{first.Text}' and '{last.Text}' match. "
                        + "Add a dash if either is enough. Otherwise write both on one line, in braces.");
                }
            }
        }
    }

    // A misspelled store or prefix usually lies outside everything that is granted.
    private static void CheckScopes(AccessPolicy policy, YamlValue rules, YamlValue? residency)
    {
        AccessRule[] grants =
            [.. policy.Document.Rules.Where(rule => rule.Allow != 0).Select(rule => rule with { Deny = 0, Mask = [] })];
        RightsProfile byStore = new(policy, grants, []);
        RightsProfile anywhere = new(
            policy, [.. grants.Select(rule => rule with { Scope = rule.Scope with { Stores = ["*"] } })], []);
        foreach ((AccessRule rule, YamlValue at) in policy.Document.Rules.Zip(rules.Items))
        {
            Check(rule.Scope, rule.Restricted, at);
        }

        // A policy that grants no data access, and only places replicas, has nothing to compare with.
        AccessRights dataRights = grants.Aggregate(AccessRights.None, (all, rule) => all | rule.Allow)
            & (AccessRights.Read | AccessRights.Write);
        foreach ((ResidencyRule rule, YamlValue at) in policy.Document.Residency.Zip(residency?.Items ?? []))
        {
            Check(rule.Scope, dataRights, at);
        }

        void Check(RuleScope scope, AccessRights rights, YamlValue at)
        {
            foreach (string store in rights == 0 ? [] : scope.Stores)
            {
                StoreRights granted = (store == AccessPolicy.AllStores ? anywhere : byStore).In(store);
                foreach (KeyRange prefix in scope.Prefixes.Where(p => !granted.AllowsAny(rights, p)))
                {
                    at.Warn($"The rule restricts {DisplayText.Of(prefix)} of '{store}', where no rule allows "
                        + $"{DisplayText.Of(rights)}. Check the spelling of the store and the prefix.");
                }
            }
        }
    }
}
