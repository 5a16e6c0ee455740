using Microsoft.Extensions.Time.Testing;
using Replication.Grpc.Remote;
using static Replication.Grpc.Remote.UploadQueue;

namespace Replication.Grpc.Tests.Remote;

public sealed class UploadQueueTests : IDisposable
{
    private const int Bytes = 500_000;
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(5);

    private readonly FakeTimeProvider _time = new();
    private readonly UploadQueue _queue;
    private NodeActivity _node = NodeActivity.Receiving;

    public UploadQueueTests() => _queue = new(() => _node, _time);

    public void Dispose() => _queue.Dispose();

    [Theory]
    [InlineData(60, 4e6, 60)]
    [InlineData(300, 50e6, 300)]
    [InlineData(300, 4e6, 65)]
    [InlineData(3000, 50e6, 800)]
    [InlineData(10, 2e5, 3)]
    public void On_a_shared_line_each_upload_ends_in_time_or_never_starts(int count, double rate, int minEnded)
    {
        List<Turn> waiting = [.. new int[count].Select(_ => Enter())];
        Dictionary<Turn, double> unsent = [];
        (int ended, int rejected) = (0, 0);
        for (TimeSpan now = TimeSpan.Zero; now < Timeout; now += Step)
        {
            Turn[] decided = [.. waiting.TakeWhile(turn => VerdictOf(turn) is not null)];
            waiting.RemoveRange(0, decided.Length);
            rejected += decided.Count(turn => VerdictOf(turn) == Verdict.TooLate);
            decided.Where(turn => VerdictOf(turn) == Verdict.Start).ToList().ForEach(turn => unsent[turn] = Bytes);
            _time.Advance(Step);

            double share = rate * Step.TotalSeconds / unsent.Count;
            foreach (Turn turn in unsent.Keys.ToArray())
            {
                if ((unsent[turn] -= share) <= 0)
                {
                    unsent.Remove(turn);
                    turn.End(hasSucceeded: true);
                    ended++;
                }
            }
        }

        Assert.Equal(count, ended + rejected);
        Assert.InRange(ended, minEnded, count);
    }

    [Fact]
    public void A_retry_goes_ahead_of_newer_calls_and_a_cancelled_call_takes_no_room()
    {
        (Turn running, Turn newer) = (Enter(), Enter());
        (Turn cancelled, Turn retry) = (Enter(left: Timeout / 3), Enter(left: Timeout / 2));

        cancelled.Dispose();
        running.Dispose();

        Assert.Equal((Verdict.Start, null), (VerdictOf(retry), VerdictOf(newer)));
    }

    [Fact]
    public void Stores_have_their_own_windows_and_partitions_share_one() => Assert.Equal(
        [Verdict.Start, null, Verdict.Start],
        new[] { Enter("a#0/2"), Enter("a#1/2"), Enter("b") }.Select(VerdictOf));

    [Theory, InlineData("Receiving", null), InlineData("Idle", "Start"), InlineData("Lost", "Leave")]
    public void Behind_an_upload_without_an_answer_the_state_of_the_node_decides(string node, string? verdict)
    {
        Enter();
        Turn next = Enter();
        _node = Enum.Parse<NodeActivity>(node);

        _time.Advance(TimeSpan.FromSeconds(3));

        Assert.Equal(verdict, VerdictOf(next)?.ToString());
    }

    [Fact]
    public void Closing_the_client_ends_all_waits()
    {
        Enter();
        Turn waiting = Enter();

        _queue.Dispose();

        Assert.Equal((Verdict.Leave, Verdict.Leave), (VerdictOf(waiting), VerdictOf(Enter())));
    }

    private static Verdict? VerdictOf(Turn turn) => turn.Decided.IsCompleted ? turn.Decided.Result : null;

    private Turn Enter(string group = "kv", TimeSpan? left = null) =>
        _queue.Enter(group, Bytes, left ?? Timeout, Timeout);
}
