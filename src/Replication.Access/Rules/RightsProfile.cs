using System.Collections.Concurrent;
using Replication.Access.Filtering;

namespace Replication.Access.Rules;

/// <summary>The rights of all callers to whom the same rules apply, compiled for each store on first use.</summary>
/// <param name="policy">The policy.</param>
/// <param name="rules">The rules that name these callers.</param>
/// <param name="unmet">The residency rules whose egress regions exclude them.</param>
internal sealed class RightsProfile(AccessPolicy policy, AccessRule[] rules, ResidencyRule[] unmet)
{
    private static readonly Comparer<ReadOnlyMemory<byte>> KeyOrder =
        Comparer<ReadOnlyMemory<byte>>.Create((left, right) => left.Span.SequenceCompareTo(right.Span));

    private readonly ConcurrentDictionary<string, StoreRights> _named = new();

    // Shared by all stores that the policy does not name, so that requests cannot grow the cache.
    private StoreRights? _others;

    public AccessPolicy Policy => policy;

    public AccessRule[] Rules => rules;

    public StoreRights In(string store) => _named.TryGetValue(store, out StoreRights? rights) ? rights
        : policy.Names(store) ? _named[store] = Compile(store)
        : _others ??= Compile(store);

    // Cuts the keyspace at both ends of every prefix. No rule begins or ends inside a segment.
    private StoreRights Compile(string store)
    {
        AccessRule[] access = [.. rules.Where(rule => rule.Scope.Restricts(store))];
        ResidencyRule[] residency = [.. policy.Document.Residency.Where(rule => rule.Scope.Restricts(store))];
        ReadOnlyMemory<byte>[] starts =
        [
            .. new SortedSet<ReadOnlyMemory<byte>>(
                access.Select(rule => rule.Scope).Concat(residency.Select(rule => rule.Scope))
                    .SelectMany(scope => scope.Prefixes).Append(KeyRange.All)
                    .SelectMany(prefix => new[] { prefix.From, prefix.To }),
                KeyOrder),
        ];
        Segment[] segments =
            [.. starts.Select((start, i) => new Segment(new KeyRange(start, starts.ElementAtOrDefault(i + 1))))];
        foreach (AccessRule rule in access)
        {
            Apply(rule.Scope, segment => segment with
            {
                Allowed = segment.Allowed | (rule.Scope.Includes(store) ? rule.Allow : 0),
                Denied = segment.Denied | rule.Deny,
                Mask = rule.Mask is [] ? segment.Mask : new JsonMask([.. rule.Mask.Union(segment.Mask?.Paths ?? [])]),
                AuditsAccess = segment.AuditsAccess || rule.Audit,
            });
        }

        foreach (ResidencyRule rule in residency)
        {
            Apply(rule.Scope, segment => segment with
            {
                BlocksEgress = segment.BlocksEgress || unmet.Contains(rule),
                AuditsCrossings = segment.AuditsCrossings || rule.Audit,
                Placement = rule.Placement?
                    .Where(region => ResidencyRule.Permits(segment.Placement, region)).ToArray() ?? segment.Placement,
            });
        }

        return new StoreRights(segments);

        void Apply(RuleScope scope, Func<Segment, Segment> change)
        {
            foreach (KeyRange prefix in scope.Prefixes)
            {
                int first = Array.BinarySearch(starts, prefix.From, KeyOrder);
                for (int i = first; i < starts.Length && prefix.Contains(starts[i].Span); i++)
                {
                    segments[i] = change(segments[i]);
                }
            }
        }
    }
}
