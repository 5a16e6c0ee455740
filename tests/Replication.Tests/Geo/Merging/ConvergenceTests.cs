using System.Globalization;
using Replication.Geo.Merging;
using Replication.Geo.State;
using Replication.Tests.StateMachines;

namespace Replication.Tests.Geo.Merging;

/// <summary>After every step, compares each cluster with a model that keeps every write and what it had seen.
/// MERGE_SEEDS sets the number of seeds.</summary>
[Trait("Size", "Large")]
public sealed class ConvergenceTests
{
    private static readonly string[] Keys = ["r0", "r1", "c0", "c1", "s0", "s1"];

    [Fact]
    public void Clusters_converge_and_counters_are_exact_under_reordering_repeats_and_resynchronization()
    {
        int seeds = int.Parse(Environment.GetEnvironmentVariable("MERGE_SEEDS") ?? "24", CultureInfo.InvariantCulture);
        for (int seed = 0; seed < seeds; seed++)
        {
            Exception? failure = Record.Exception(new Scenario(seed).Run);
            Assert.True(failure is null, $"Seed {seed}: {failure}");
        }
    }

    private static string? Expected(Write[] writes, string key)
    {
        UInt128 deleted = Union(writes.Where(write => write.Value is null).Select(delete => delete.Seen));
        Write[] live = Array.FindAll(writes, write => write.Value is not null && (write.Bit & deleted) == 0);
        return key[0] == 'r' ? writes.MaxBy(write => write.Order)?.Value?.ToString(CultureInfo.InvariantCulture)
            : live is [] ? null
            : key[0] == 'c' ? $"{live.Sum(write => write.Value)}" : "";
    }

    private static UInt128 Union(IEnumerable<UInt128> sets) => sets.Aggregate(UInt128.Zero, (all, set) => all | set);

    // A set of writes has one bit for each.
    private sealed record Write(UInt128 Bit, string Key, long? Value, (long, Guid, long) Order, UInt128 Seen);

    private sealed record Message(Cluster To, LinkCommand Command, UInt128 Known);

    private sealed class Cluster(MergeReplica replica)
    {
        public MergeReplica Replica => replica;

        public UInt128 Known { get; set; }

        public UInt128 Checkpointed { get; set; }
    }

    private sealed class Scenario(int seed)
    {
        private const int Steps = 400;

        private readonly Random _random = new(seed);
        private readonly List<Cluster> _clusters = [];
        private readonly List<Message> _network = [];
        private readonly List<Write> _writes = [];
        private long _elapsed;

        // A cluster that loses a collected tombstone is refused, so a run has one or the other.
        private bool LosesData => seed % 4 == 3;

        public void Run()
        {
            Join();
            Join();
            int third = seed % 3 == 0 ? -1 : _random.Next(Steps / 2);
            for (int step = 0; step < Steps; step++)
            {
                if (step == third)
                {
                    Join();
                }

                Cluster cluster = _clusters[_random.Next(_clusters.Count)];
                Step(cluster);
                Check(cluster, cluster.Known);
            }

            if (seed % 3 == 2)
            {
                _clusters[0].Replica.Dispose();
                _clusters.RemoveAt(0);
                Connect();
            }

            Settle();
        }

        private Write[] WritesOf(string key, UInt128 known) =>
            [.. _writes.FindAll(write => write.Key == key && (write.Bit & known) != 0)];

        private void Check(Cluster cluster, UInt128 known)
        {
            foreach (string key in Keys)
            {
                (string? expected, string? actual) = (Expected(WritesOf(key, known), key), cluster.Replica.Get(key));
                if (expected != actual)
                {
                    Assert.Fail($"{key} is '{actual ?? "absent"}', but the model has '{expected ?? "absent"}'.");
                }
            }
        }

        private void Deliver(Message message)
        {
            (Cluster to, LinkCommand command, UInt128 known) = message;
            if (to.Replica.Apply(command))
            {
                long through = to.Replica.Progress.Find(command.Batch!.Member)!.Cursor.Sequence;
                string[] keys = [.. ShippedState.Decode(command.Payload)!.Where(key => key.Sequence <= through)
                    .Select(key => TestReplica.Text(key.Key))];
                to.Known |= Union(keys.SelectMany(key => WritesOf(key, known)).Select(write => write.Bit));
            }
        }

        private void Step(Cluster cluster)
        {
            switch (_random.Next(200))
            {
                case < 50 when _writes.Count < 128:
                    Change(cluster, Keys[_random.Next(Keys.Length)]);
                    break;
                case < 130:
                    Cluster from = _clusters.Except([cluster]).ElementAt(_random.Next(_clusters.Count - 1));
                    _network.Add(new(cluster, cluster.Replica.Pull(from.Replica, 1 << _random.Next(14)), from.Known));
                    if (_random.Next(4) > 0)
                    {
                        Deliver(_network[^1]);
                    }

                    break;
                case < 165 when _network.FindAll(message => message.To == cluster) is { Count: > 0 } sent:
                    Deliver(sent[^(1 + _random.Next(Math.Min(sent.Count, 1 << _random.Next(7))))]);
                    break;
                case < 195 when !LosesData:
                    Wait(MergeReplica.Minute);
                    cluster.Replica.Collect();
                    break;
                case 195:
                    cluster.Replica.Restart();
                    break;
                case 196:
                    cluster.Replica.Replace();
                    cluster.Checkpointed = cluster.Known;
                    break;
                case > 196:
                    if (!LosesData)
                    {
                        cluster.Replica.Checkpoint();
                        cluster.Checkpointed = cluster.Known;
                    }

                    cluster.Replica.Recover();
                    cluster.Known = cluster.Checkpointed;
                    break;
                default:
                    Wait(_random.Next(5000));
                    break;
            }
        }

        private void Change(Cluster cluster, string key)
        {
            MergeReplica replica = cluster.Replica;
            long? value = replica.Get(key) is not null && _random.Next(2) == 0 ? null : _random.Next(-1000, 1000);
            replica.Write(value is null ? TxnOperation.Delete(key)
                : key[0] == 'c' ? TxnOperation.Increment(key, value.Value)
                : TxnOperation.Put(key, key[0] == 'r' ? $"{value}" : ""));
            var order = (replica.Progress.Clock, replica.Member.Address.ClusterId, replica.Progress.Origin);
            _writes.Add(new(UInt128.One << _writes.Count, key, value, order, cluster.Known));
            cluster.Known |= _writes[^1].Bit;
            Assert.Same(_writes[^1], WritesOf(key, cluster.Known).MaxBy(write => write.Order));
        }

        private void Join()
        {
            long skew = _elapsed + (_random.Next(3) * 20_000);
            _clusters.Add(new(new MergeReplica(_clusters.Count + 1, skew, entryBytes: 256 << _random.Next(4))));
            Connect();
        }

        private void Connect()
        {
            MergeReplica.Connect([.. _clusters.Select(cluster => cluster.Replica)]);
            _clusters.ForEach(cluster => cluster.Checkpointed = cluster.Known);
        }

        private void Wait(long milliseconds)
        {
            _elapsed += milliseconds;
            _clusters.ForEach(cluster => cluster.Replica.Now += milliseconds);
        }

        // Afterwards nothing is shipped any more, and only live keys take space.
        private void Settle()
        {
            UInt128 all = Union(_clusters.Select(cluster => cluster.Known));
            (MergeReplica To, MergeReplica From)[] pairs =
                [.. from to in _clusters from peer in _clusters where to != peer select (to.Replica, peer.Replica)];
            for (int round = 0; pairs.Any(pair => pair.To.Progress.Tombstones > 0
                || !pair.To.Pull(pair.From).Payload.IsEmpty); round++)
            {
                Assert.InRange(round, 0, 30);
                Array.ForEach(pairs, pair => pair.To.Merge(pair.From));
                Wait(MergeReplica.Minute);
                _clusters.ForEach(cluster => cluster.Replica.Collect());
            }

            foreach (Cluster cluster in _clusters)
            {
                using MergeReplica replica = cluster.Replica;
                Check(cluster, all);
                Assert.Equal(
                    2 * (Keys.Count(key => replica.Get(key) is not null) + replica.Progress.Conflicts),
                    replica.Read(state => MergeRows.All(state).Count()));
            }
        }
    }
}
