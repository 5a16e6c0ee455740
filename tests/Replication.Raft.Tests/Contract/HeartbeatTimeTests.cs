using Replication.Raft.Primitives;
using Replication.Raft.Tests.Clusters;
using static Replication.Raft.Tests.Clusters.SingleCore;

namespace Replication.Raft.Tests.Contract;

/// <summary>The groups that a node leads beat together, whenever they began, and never later than they said.</summary>
public sealed class HeartbeatTimeTests
{
    [Theory]
    [InlineData(0, 1_200)]
    [InlineData(30, 70)]
    public void A_hundred_groups_beat_at_few_moments_of_a_minute(int idleSeconds, int momentsMax)
    {
        Instant from = new(60_000_000_000);
        Instant to = from + TimeSpan.FromMinutes(1);
        HashSet<Instant> moments = [];
        for (int group = 1; group <= 100; group++)
        {
            SingleCore core =
                SettledLeader(NewConfig(3, (ulong)group, idleHeartbeat: TimeSpan.FromSeconds(idleSeconds)));
            Answer(core, core.Wait(group * 3.7));
            Answer(core, core.Step(new ReadRequested(1)));
            Instant[] own = [.. Beats(core).TakeWhile(at => at < to).Where(at => at >= from)];
            Assert.InRange(own.Length, 2, momentsMax);
            moments.UnionWith(own);
        }

        Assert.InRange(moments.Count, 2, momentsMax);
    }

    private static IEnumerable<Instant> Beats(SingleCore core)
    {
        for (Instant promised = Instant.Never; ;)
        {
            if (Answer(core, core.WaitForDeadline()) is { } beat)
            {
                Assert.True(core.Now <= promised);
                promised = core.Now + core.Config.HeartbeatInterval + beat.Pause;
                yield return core.Now;
            }

            Assert.Equal(RaftRole.Leader, core.Status.Role);
        }
    }

    private static Heartbeat? Answer(SingleCore core, RaftOutput output)
    {
        List<Heartbeat> beats = [.. output.Sent.OfType<Heartbeat>().Where(beat => beat.Round != Heartbeat.NoRound)];
        beats.ForEach(beat => core.Receive(BeatReply(beat.To.Value, beat.Term.Value, beat.Round)));
        return beats.FirstOrDefault();
    }
}
