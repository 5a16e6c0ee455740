using Replication.Groups.Reads;
using Replication.Hosting;
using Replication.Raft;
using Replication.Raft.Primitives;

namespace Replication.Tests.Groups;

/// <summary>Counts round trips and flushes in virtual time. All times are in milliseconds.</summary>
public sealed class RoundTripTests
{
    private const int NoticesPerRequest = 256;

    [Theory]
    [InlineData(20, 2, true)]
    [InlineData(20, 2, false)]
    [InlineData(60, 2, true)]
    [InlineData(60, 2, false)]
    [InlineData(60, 67, true)]
    [InlineData(60, 67, false)]
    [InlineData(20, 0.2, true)]
    [InlineData(20, 0.2, false)]
    public void A_read_among_writes_takes_one_round_trip(int roundTrip, double interval, bool isAtLeader)
    {
        SteppedCluster cluster = Settle(new(), roundTrip);

        List<double> times = MeasureReads(cluster, isAtLeader ? cluster.Leader : cluster.Follower, interval);

        Assert.All(times, time => Assert.InRange(time, roundTrip, roundTrip * 1.1));
    }

    [Fact]
    public void A_read_at_a_follower_of_five_takes_two_round_trips()
    {
        SteppedCluster cluster = Settle(new(nodes: 5), 20);

        Assert.All(MeasureReads(cluster, cluster.Follower, 2), time => Assert.InRange(time, 40, 41));
    }

    [Fact]
    public void A_follower_outside_the_write_quorum_does_not_wait_for_the_commit_index()
    {
        SteppedCluster cluster = Settle(new(), 1);
        SteppedNode far = MoveAway(cluster, 60);

        TestRead read = far.Read();
        Instant start = cluster.Now;
        cluster.RunFor(0.02);
        cluster.Commit(cluster.Leader, "a");

        Assert.True(cluster.RunUntil(() => read.Position is not null));
        Assert.Equal(60, (cluster.Now - start).TotalMilliseconds);
        Assert.Equal(["a"], read.Seen);
    }

    [Fact]
    public void Rounds_are_bounded_and_a_later_one_replaces_lost_ones()
    {
        SteppedCluster cluster = Settle(new(), 1);
        List<PeerMessage> requests = [];
        cluster.Loses = (_, _, message) =>
        {
            bool isRequest = message is RaftPeerMessage { Message: ReadIndexRequest };
            requests.AddRange(isRequest ? [message] : []);
            return isRequest;
        };
        List<TestRead> reads = [];
        for (int i = 0; i < ReadRounds.MaxRounds + 10; i++)
        {
            reads.Add(cluster.Follower.Read());
            cluster.RunFor(0.0041);
        }

        Assert.Equal(ReadRounds.MaxRounds, requests.Count);

        cluster.Leader.Receive(cluster.Follower.Id, requests[9]);
        cluster.RunFor(0.002);
        Assert.Equal(reads[..10], reads.Where(read => read.Position is not null));
    }

    [Theory]
    [InlineData(1, 2.5)]
    [InlineData(60, 32)]
    public void A_follower_with_waiters_learns_of_each_commit_at_once(int roundTrip, double expected)
    {
        SteppedCluster cluster = Settle(new(), 1);
        SteppedNode follower = MoveAway(cluster, roundTrip);
        follower.Group.Reads.Waiters.Add(() => true);
        cluster.Commit(cluster.Leader, "first");
        cluster.RunFor(5);

        for (int i = 0; i < NoticesPerRequest + 10; i++)
        {
            Instant start = cluster.Now;
            LogId id = cluster.Commit(cluster.Leader, "a").Result!.Value.Id;
            Assert.True(cluster.RunUntil(() => follower.Group.AppliedId == id));
            Assert.Equal(expected, (cluster.Now - start).TotalMilliseconds);
        }
    }

    [Fact]
    public void Notices_go_only_to_a_follower_with_waiters_and_end_after_those_leave()
    {
        SteppedCluster cluster = Settle(new(), 1);
        bool hasWaiters = true;
        cluster.Follower.Group.Reads.Waiters.Add(() => hasWaiters);

        for (int i = 0; i < NoticesPerRequest + 10; i++)
        {
            cluster.Commit(cluster.Leader, "a");
            hasWaiters = false;
        }

        Assert.Equal(NoticesPerRequest, cluster.Lines.Count(line => line.Contains(nameof(ReadIndexReply))));
    }

    [Fact]
    public void A_steady_write_on_a_slow_disk_takes_one_flush_and_one_round_trip()
    {
        SteppedCluster cluster = Settle(new(overlappingFlushes: 4), 1);
        foreach (SteppedNode node in cluster.Nodes)
        {
            node.FlushTime = TimeSpan.FromMilliseconds(2);
        }

        for (int i = 0; i < 20; i++)
        {
            cluster.Commit(cluster.Leader, "alone");
        }

        // A batch of two must not make every later write wait for a second one.
        cluster.Leader.Propose("together");
        List<double> times = Measure(cluster, 1, () =>
        {
            TestProposal write = cluster.Leader.Propose("a");
            return () => write.IsCommitted;
        });

        Assert.All(times, time => Assert.Equal(3, time));
    }

    private static SteppedCluster Settle(SteppedCluster cluster, int roundTrip)
    {
        cluster.ElectLeader();
        cluster.Latency = (_, _) => TimeSpan.FromMilliseconds(roundTrip / 2.0);
        cluster.RunFor(0.2);
        return cluster;
    }

    private static SteppedNode MoveAway(SteppedCluster cluster, int roundTrip)
    {
        SteppedNode far = cluster.Follower;
        cluster.Latency = (from, to) => TimeSpan.FromMilliseconds(from == far.Id || to == far.Id ? roundTrip : 1) / 2;
        return far;
    }

    private static List<double> MeasureReads(SteppedCluster cluster, SteppedNode node, double interval) =>
        Measure(cluster, interval, () =>
        {
            cluster.Leader.Propose("a");
            TestRead read = node.Read();
            return () => read.Position is not null;
        });

    // Begins calls at a fixed rate. Each returns a test for its end.
    private static List<double> Measure(SteppedCluster cluster, double interval, Func<Func<bool>> begin)
    {
        Queue<(Instant Start, Func<bool> HasEnded)> calls = new();
        List<double> times = [];
        while (times.Count < 100)
        {
            Assert.True(calls.Count < 1000, "The calls do not end.");
            calls.Enqueue((cluster.Now, begin()));
            cluster.RunUntil(Collect, interval / 1000);
        }

        return times;

        bool Collect()
        {
            while (calls.Count > 0 && calls.Peek().HasEnded())
            {
                times.Add((cluster.Now - calls.Dequeue().Start).TotalMilliseconds);
            }

            return false;
        }
    }
}
