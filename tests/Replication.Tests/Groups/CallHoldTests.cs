using Replication.Groups;
using Replication.Groups.Scheduling;
using Replication.Groups.Shell;
using Replication.Raft.Primitives;

namespace Replication.Tests.Groups;

/// <summary>Which thread runs the step for what another one adds, and for how much at once.</summary>
public sealed class CallHoldTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);
    private readonly List<(int Thread, int Items)> _steps = [];

    [Fact]
    public async Task What_is_held_makes_one_step_when_the_last_hold_ends()
    {
        (LoopInbox inbox, StepLoop loop) = StartAsleep();
        int here = Environment.CurrentManagedThreadId;
        int before = Steps.Length;
        CallHold.Begin();
        Add(inbox, 2);
        CallHold.Begin();
        Add(inbox, 3);
        CallHold.End();
        Assert.Equal(before, Steps.Length);
        CallHold.End();
        Add(inbox, 1);
        Assert.Equal([(here, 5), (here, 1)], Steps[before..]);
        await loop.StopAsync().WaitAsync(Patience);
    }

    [Fact]
    public async Task Calls_that_callers_make_again_start_when_all_of_them_are_told()
    {
        (LoopInbox inbox, StepLoop loop) = StartAsleep();
        CompletionQueue completions = new(new MonotonicClock(TimeProvider.System));
        int before = Steps.Length;
        for (int i = 0; i < 3; i++)
        {
            PooledProposal<bool> proposal = new();
            _ = CallAgainAsync(
                proposal.Begin(completions, static (in _) => true, CancellationToken.None), inbox);
            proposal.Complete(default);
        }

        completions.Send(runsAtOnce: true);
        Assert.Equal([(Environment.CurrentManagedThreadId, 3)], Steps[before..]);
        await loop.StopAsync().WaitAsync(Patience);
    }

    [Fact]
    public async Task Of_small_calls_only_a_lone_one_makes_a_step_of_its_own()
    {
        (LoopInbox inbox, StepLoop loop) = StartAsleep();
        SteppedCluster cluster = new(nodes: 1);
        SteppedNode leader = cluster.ElectLeader();
        HostedGroupClient client = ClientOf(leader, inbox);
        int before = Steps.Length;
        Assert.False(client.ProposeAsync(default, CancellationToken.None).AsTask().IsCompleted);
        Assert.Equal([(Environment.CurrentManagedThreadId, 1)], Steps[before..]);

        // While one is under way the next ones go to the pool.
        leader.IsFlushStalled = true;
        leader.Propose("under way");
        Assert.True(cluster.RunUntil(() => leader.Group.HasCalls));
        int stepped = 0;
        await OnThreadOfItsOwn(() =>
        {
            for (int i = 0; i < 10; i++)
            {
                Assert.False(client.ProposeAsync(default, CancellationToken.None).AsTask().IsCompleted);
            }

            stepped = Steps.Count(s => s.Thread == Environment.CurrentManagedThreadId);
        });
        Assert.Equal(0, stepped);
        Assert.True(SpinWait.SpinUntil(() => Steps[before..].Sum(s => s.Items) == 11, Patience));
        await loop.StopAsync().WaitAsync(Patience);
    }

    [Theory]
    [InlineData(GroupSettings.AnswerFirstBytesMin, true)]
    [InlineData(GroupSettings.AnswerFirstBytesMin - 1, false)]
    public async Task A_large_call_makes_a_step_of_its_own_also_beside_others(int bytes, bool steps)
    {
        (LoopInbox inbox, StepLoop loop) = StartAsleep();
        SteppedCluster cluster = new(nodes: 1);
        SteppedNode leader = cluster.ElectLeader();
        HostedGroupClient client = ClientOf(leader, inbox);
        leader.IsFlushStalled = true;
        leader.Propose("under way");
        Assert.True(cluster.RunUntil(() => leader.Group.HasCalls));
        int before = Steps.Length;

        await OnThreadOfItsOwn(() =>
        {
            Assert.False(client.ProposeAsync(new byte[bytes], CancellationToken.None).AsTask().IsCompleted);
            Assert.Equal(steps, Steps.Skip(before).Contains((Environment.CurrentManagedThreadId, 1)));
        });

        await loop.StopAsync().WaitAsync(Patience);
    }

    private static HostedGroupClient ClientOf(SteppedNode node, LoopInbox inbox)
    {
        MonotonicClock clock = new(TimeProvider.System);
        return new(node.Group, inbox, clock, new CompletionQueue(clock), callersStep: true, () => null);
    }

    private static Task OnThreadOfItsOwn(Action action) =>
        Task.Factory.StartNew(action, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    private (int Thread, int Items)[] Steps
    {
        get
        {
            lock (_steps)
            {
                return [.. _steps];
            }
        }
    }

    private static async Task CallAgainAsync(ValueTask<bool> call, LoopInbox inbox)
    {
        await call.ConfigureAwait(false);
        Add(inbox, 1);
    }

    private static void Add(LoopInbox inbox, int items)
    {
        for (int i = 0; i < items; i++)
        {
            inbox.Add(new Item());
            CallHold.Start(inbox, StepBy.Caller);
        }
    }

    /// <summary>Once an item is stepped by this thread, that of the loop sleeps.</summary>
    private (LoopInbox Inbox, StepLoop Loop) StartAsleep()
    {
        LoopInbox inbox = new(new MonotonicClock(TimeProvider.System));
        StepLoop loop = new("test", inbox, Step, _ => { }, stepsInPlace: true);
        loop.Start();
        Assert.True(SpinWait.SpinUntil(
            () =>
            {
                Add(inbox, 1);
                return Steps.LastOrDefault() == (Environment.CurrentManagedThreadId, 1);
            },
            Patience));
        return (inbox, loop);
    }

    private Instant Step(InboxItem? items)
    {
        int count = 0;
        for (; items is not null; items = items.Next)
        {
            count++;
        }

        lock (_steps)
        {
            _steps.Add((Environment.CurrentManagedThreadId, count));
        }

        return Instant.Never;
    }

    private sealed class Item : InboxItem;
}
