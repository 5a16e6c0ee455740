namespace Replication.Log.Consuming;

/// <summary>Who holds a consumer's claim on a partition, and who has recently asked for it in vain.</summary>
internal readonly record struct PartitionClaim(int Partition, string? Owner, IReadOnlyList<string> Waiting);

/// <summary>Chooses the partitions that one instance of a consumer holds or asks for. Stepped.</summary>
/// <remarks>There is no coordinator: instances that see the same claims compute the same plan. A new instance becomes
/// known by asking for its share, and the owners then release it. Only the claims fence, so a stale view can delay
/// the balance but cannot give a partition two owners.</remarks>
internal sealed class PartitionBalancer(string self)
{
    // The plan may count on an instance that has stopped. After this many rounds, anyone takes a free partition.
    private const int MaxFreeRounds = 3;

    private readonly Dictionary<int, int> _freeRounds = [];
    private HashSet<int> _chosen = [];

    public IReadOnlySet<int> Step(PartitionClaim[] claims)
    {
        HashSet<int> chosen = [];
        foreach ((PartitionClaim claim, string? planned) in claims.Zip(Plan(claims)))
        {
            int freeRounds = claim.Owner is null ? _freeRounds.GetValueOrDefault(claim.Partition) + 1 : 0;
            _freeRounds[claim.Partition] = freeRounds;

            // A claim that looks free may already be this instance's, and nobody gains from one that nobody wants.
            bool keeps = claim.Owner is null
                ? _chosen.Contains(claim.Partition)
                : claim.Owner == self && claim.Waiting.Count == 0;
            if (planned == self || keeps || freeRounds > MaxFreeRounds)
            {
                chosen.Add(claim.Partition);
            }
        }

        return _chosen = chosen;
    }

    // The shares differ by at most one. The larger ones go to those who hold most, so that few partitions move.
    private string?[] Plan(PartitionClaim[] claims)
    {
        ILookup<string?, PartitionClaim> held = claims.ToLookup(claim => claim.Owner);
        string[] instances =
        [
            .. claims.SelectMany(claim => claim.Waiting.Append(claim.Owner ?? self)).Append(self).Distinct()
                .Order(StringComparer.Ordinal),
        ];
        (int share, int extra) = Math.DivRem(claims.Length, instances.Length);
        Dictionary<string, int> room = instances.OrderByDescending(each => held[each].Count() > share).Index()
            .ToDictionary(each => each.Item, each => each.Index < extra ? share + 1 : share);

        string?[] plan = Array.ConvertAll(claims, claim => TryTake(claim.Owner) ? claim.Owner : null);
        return Array.ConvertAll(plan, owner => owner ?? Array.Find(instances, TryTake));

        bool TryTake(string? instance) => instance is not null && room[instance]-- > 0;
    }
}
