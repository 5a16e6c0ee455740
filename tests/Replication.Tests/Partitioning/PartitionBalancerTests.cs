using Replication.Log.Consuming;

namespace Replication.Tests.Partitioning;

public sealed class PartitionBalancerTests
{
    [Fact]
    public void Instances_reach_even_shares_and_then_stay_still() => Assert.All(Enumerable.Range(0, 60), seed =>
    {
        Random random = new(seed);
        Model model = new(seed == 0 ? 144 : random.Next(1, 20), random);
        for (int step = 0; step < 6; step++)
        {
            for (int changes = random.Next(1, 4); changes > 0; changes--)
            {
                string name = $"i{random.Next(8)}";
                if (!model.Instances.TryAdd(name, new(name)) && model.Instances.Count > 1)
                {
                    model.Instances.Remove(name);
                }
            }

            string?[] owners = model.Run(rounds: 25);
            int[] shares = [.. model.Instances.Keys.Select(name => owners.Count(owner => owner == name))];
            Assert.Equal(owners.Length, shares.Sum());
            Assert.InRange(shares.Max() - shares.Min(), 0, 1);
            Assert.Equal(owners, model.Run(rounds: 5));
        }
    });

    [Fact]
    public void A_new_instance_takes_only_its_share()
    {
        Model model = new(12, new Random(1)) { Instances = { ["b"] = new("b"), ["c"] = new("c") } };
        string?[] before = model.Run(rounds: 20);

        model.Instances["a"] = new("a");

        Assert.Equal(["a", "a", "a", "a"], model.Run(rounds: 20).Where((owner, index) => owner != before[index]));
    }

    [Fact]
    public void A_partition_that_its_planned_owner_does_not_claim_is_taken()
    {
        PartitionBalancer balancer = new("b");
        PartitionClaim[] claims = [new(0, "a", []), new(1, null, []), new(2, "b", [])];

        Assert.DoesNotContain(1, balancer.Step(claims));
        Assert.Contains(1, Enumerable.Range(0, 3).Select(_ => balancer.Step(claims)).ToList()[^1]);
    }

    // Instances act in random order, often on a view from the start of the round. Claims and waits expire.
    private sealed class Model(int partitions, Random random)
    {
        private readonly (string? Owner, int Until)[] _claims = new (string?, int)[partitions];
        private readonly Dictionary<string, int>[] _waits = [.. new int[partitions].Select(_ => NoWaits())];
        private int _round;

        public SortedDictionary<string, PartitionBalancer> Instances { get; } = [];

        public string?[] Run(int rounds)
        {
            for (int end = _round + rounds; _round < end; _round++)
            {
                PartitionClaim[] stale = View();
                foreach ((string name, PartitionBalancer balancer) in Instances.OrderBy(_ => random.Next()))
                {
                    Act(name, balancer.Step(random.Next(2) == 0 ? stale : View()));
                }
            }

            return [.. View().Select(claim => claim.Owner)];
        }

        private static Dictionary<string, int> NoWaits() => [];

        private void Act(string name, IReadOnlySet<int> chosen)
        {
            for (int i = 0; i < _claims.Length; i++)
            {
                if (_claims[i].Owner == name || (chosen.Contains(i) && _claims[i].Until <= _round))
                {
                    _claims[i] = chosen.Contains(i) ? (name, _round + 8) : default;
                    _waits[i].Remove(name);
                }
                else if (chosen.Contains(i))
                {
                    _waits[i][name] = _round + 4;
                }
            }
        }

        private PartitionClaim[] View() =>
        [
            .. _claims.Select((claim, i) => new PartitionClaim(
                i, claim.Until > _round ? claim.Owner : null,
                [.. _waits[i].Where(wait => wait.Value > _round).Select(wait => wait.Key)])),
        ];
    }
}
