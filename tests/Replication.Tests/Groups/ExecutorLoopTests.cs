using Replication.Groups;
using Replication.Groups.Shell;
using Replication.Hosting;
using Replication.Storage.Wal;

namespace Replication.Tests.Groups;

/// <summary>When a lone caller is told within the step that ended its call, and not behind it; what the executor learns
/// of callers.</summary>
public sealed class ExecutorLoopTests
{
    private readonly SteppedCluster _cluster = new(appendBytesMax: 1 << 20);
    private readonly SteppedNode _leader;

    public ExecutorLoopTests()
    {
        _leader = _cluster.ElectLeader();
        _cluster.RunFor(0.2);
    }

    [Theory]
    [InlineData(true, true, false)]
    [InlineData(true, false, true)]
    [InlineData(false, true, true)]
    public void It_waits_for_the_end_of_the_step_only_if_it_may_go_on_there_and_run_steps(
        bool allowsContinuations, bool callersStep, bool isTold) =>
        Assert.Equal(isTold, Step(allowsContinuations, callersStep) is not null);

    [Fact]
    public void It_does_not_wait_for_the_turn_of_what_has_come_meanwhile() =>
        Assert.NotNull(Step(inTurn: inbox => inbox.Add(new TestRead(_leader.Machine) { Group = _leader.Group })));

    [Fact]
    public void It_does_not_wait_for_the_entries_before_which_the_turn_has_paused()
    {
        for (int i = 0; i < 3; i++)
        {
            _leader.Propose(new string('x', GroupSettings.AnswerFirstBytesMin));
        }

        Assert.True(_cluster.RunUntil(() => _leader.Executor.HasPaused));

        Assert.Equal(2, Step());
        Assert.Equal(3, _leader.Machine.Published.Count);
    }

    /// <summary>Runs a step of the leader in place, in whose first turn a call ends.</summary>
    /// <returns>How many commands were applied when a caller was told; null if none was told yet.</returns>
    private int? Step(bool allowsContinuations = true, bool callersStep = true, Action<LoopInbox>? inTurn = null)
    {
        TurnTime time = new();
        MonotonicClock clock = new(time);
        time.Nanoseconds = _cluster.Now.Nanoseconds;
        LoopInbox inbox = new(clock);
        time.TurnBegins = () => inTurn?.Invoke(inbox);
        using WriteAheadLog log =
            WriteAheadLog.Open(new SegmentRecordLogFactory(), new InMemoryFileSystem(), _cluster.LogOptions);
        WalLoop writer = new(log, _cluster.LogOptions, clock, Fail);
        ExecutorLoop loop = new(0, _leader.Executor, inbox, clock, writer, allowsContinuations, Fail)
        {
            CallersStep = callersStep,
        };
        int? applied = null;
        loop.Completions.Add(new EndedCall(() => applied = _leader.Machine.Published.Count));
        inbox.StepInPlace!();
        return applied;
    }

    private static void Fail(Exception error) => Assert.Fail($"{error}");

    private sealed class EndedCall(Action tell) : IEndedCall
    {
        public void Publish(bool runsAtOnce) => tell();
    }

    // A turn reads the wall clock when it has taken its items.
    private sealed class TurnTime : TimeProvider
    {
        public long Nanoseconds { get; set; }

        public Action? TurnBegins { get; set; }

        public override long TimestampFrequency => 1_000_000_000;

        public override long GetTimestamp() => Nanoseconds;

        public override DateTimeOffset GetUtcNow()
        {
            TurnBegins?.Invoke();
            return DateTimeOffset.FromUnixTimeMilliseconds(SteppedCluster.UtcOrigin);
        }
    }
}
