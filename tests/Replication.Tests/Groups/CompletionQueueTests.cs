using System.Diagnostics;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.Time.Testing;
using Replication.Groups.Shell;

namespace Replication.Tests.Groups;

/// <summary>Where the code after a call runs.</summary>
public class CompletionQueueTests
{
    private static readonly ProposalCompletion Committed = new() { Outcome = WriteOutcome.Committed };
    private readonly FakeTimeProvider _time = new();
    private readonly CompletionQueue _queue;

    public CompletionQueueTests()
    {
        _queue = new CompletionQueue(new MonotonicClock(_time));
    }

    [Fact]
    public async Task A_lone_call_may_go_on_within_the_step_that_ended_it()
    {
        Call call = Begin();
        call.Proposal.Complete(Committed);
        _queue.Send(runsAtOnce: true);
        Assert.True(call.Continued.Task.IsCompletedSuccessfully);
        Assert.Same(Thread.CurrentThread, call.Thread);
        Assert.Equal(WriteOutcome.Committed, await call.Continued.Task);
    }

    [Fact]
    public void A_lone_caller_that_throws_is_not_told_again()
    {
        Call call = Begin();
        int told = 0;
        call.Going = () => throw new FormatException($"Told {++told} times.");
        call.Proposal.Complete(Committed);

        Assert.Throws<FormatException>(() => _queue.Send(runsAtOnce: true));
        _queue.Send();

        Assert.Equal(1, told);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Who_reads_as_much_as_many_is_not_alone(bool isForMany)
    {
        PooledRead read = new();
        _queue.AddRead(read, isForMany);

        Assert.Same(isForMany ? null : read, _queue.TakeLone());
    }

    [Fact]
    public async Task Without_that_promise_no_call_goes_on_within_the_step()
    {
        Call call = Begin();
        call.Proposal.Complete(Committed);
        Thread self = OnThreadOfItsOwn(() => _queue.Send());
        await call.Continued.Task.WaitAsync(TimeSpan.FromSeconds(60));
        Assert.NotSame(self, call.Thread);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task Callers_that_end_together_go_on_within_the_step_unless_all_of_them_take_long(int milliseconds)
    {
        Call[] calls = [.. Enumerable.Range(0, 20).Select(_ => Begin())];
        foreach (Call call in calls)
        {
            call.Going = () => _time.Advance(TimeSpan.FromMilliseconds(milliseconds));
            call.Proposal.Complete(Committed);
        }

        Thread self = OnThreadOfItsOwn(() => _queue.Send(runsAtOnce: true));
        foreach (Call call in calls)
        {
            await call.Continued.Task.WaitAsync(TimeSpan.FromSeconds(60));
        }

        int within = calls.Count(call => call.Thread == self);
        Assert.True(milliseconds == 0 ? within == calls.Length : within is > 0 and < 20, $"{within} within the step");
    }

    [Theory]
    [InlineData(256, 3, 40, true)]
    [InlineData(256, 6, 0, false)]
    [InlineData(1024, 3, 0, false)]
    public async Task Many_callers_stay_within_the_step_if_each_is_quick_and_all_are_not_too_many(
        int count, int microseconds, int firstMicrosecondsMore, bool allStay)
    {
        Call[] calls = [.. Enumerable.Range(0, count).Select(_ => Begin())];
        foreach (Call call in calls)
        {
            TimeSpan takes = TimeSpan.FromMicroseconds(microseconds + (call == calls[0] ? firstMicrosecondsMore : 0));
            call.Going = () => _time.Advance(takes);
            call.Proposal.Complete(Committed);
        }

        Thread self = OnThreadOfItsOwn(() => _queue.Send(runsAtOnce: true));
        await Task.WhenAll(calls.Select(call => call.Continued.Task)).WaitAsync(TimeSpan.FromSeconds(60));

        Assert.Equal(allStay, calls.All(call => call.Thread == self));
    }

    [Fact]
    public async Task A_batch_goes_elsewhere_if_the_one_before_took_long_or_the_thread_is_awaited()
    {
        Assert.Equal(3, await WithinStepAsync(milliseconds: 1, isAwaited: false));
        Assert.Equal(0, await WithinStepAsync(milliseconds: 0, isAwaited: false));
        Assert.Equal(3, await WithinStepAsync(milliseconds: 0, isAwaited: false));
        Assert.Equal(0, await WithinStepAsync(milliseconds: 0, isAwaited: true));
    }

    [Fact]
    public async Task A_caller_that_throws_where_it_goes_on_keeps_no_other_from_its_result()
    {
        Call[] calls = [Begin(), Begin(), Begin()];
        calls[0].Going = () => throw new InvalidOperationException("a caller's bug");
        foreach (Call call in calls)
        {
            call.Proposal.Complete(Committed);
        }

        Assert.Throws<InvalidOperationException>(() => _queue.Send(runsAtOnce: true));
        Assert.Equal(WriteOutcome.Committed, await calls[1].Continued.Task.WaitAsync(TimeSpan.FromSeconds(60)));
        Assert.Equal(WriteOutcome.Committed, await calls[2].Continued.Task.WaitAsync(TimeSpan.FromSeconds(60)));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Only_callers_that_promise_not_to_block_go_on_within_the_batch(bool runsAtOnce)
    {
        // Twice, because the queue uses its batches again.
        for (int round = 0; round < 2; round++)
        {
            Call[] calls = [.. Enumerable.Range(0, 200).Select(_ => Begin())];
            int withinBatch = 0;
            foreach (Call call in calls)
            {
                call.Going = () => withinBatch += IsWithinBatch() ? 1 : 0;
                call.Proposal.Complete(Committed);
            }

            _queue.Send(runsAtOnce);
            foreach (Call call in calls)
            {
                Assert.Equal(WriteOutcome.Committed, await call.Continued.Task.WaitAsync(TimeSpan.FromSeconds(60)));
            }

            Assert.Equal(runsAtOnce, withinBatch > 0);
        }
    }

    [Fact]
    public async Task A_call_that_blocks_where_it_goes_on_holds_no_other_up()
    {
        using ManualResetEventSlim goOn = new();
        Call first = Begin();
        Call second = Begin();
        first.Going = goOn.Wait;
        first.Proposal.Complete(Committed);
        second.Proposal.Complete(Committed);
        _queue.Send();
        try
        {
            await second.Continued.Task.WaitAsync(TimeSpan.FromSeconds(60));
        }
        finally
        {
            goOn.Set();
        }

        await first.Continued.Task.WaitAsync(TimeSpan.FromSeconds(60));
    }

    [Fact]
    public async Task A_proposal_used_again_has_forgotten_where_it_went_on()
    {
        Call first = Begin();
        first.Proposal.Complete(Committed);
        _queue.Send(runsAtOnce: true);

        using CancellationTokenSource cancelled = new();
        Call second = Begin(cancelled.Token);
        Assert.Same(first.Proposal, second.Proposal);
        Thread self = OnThreadOfItsOwn(cancelled.Cancel);
        await Assert.ThrowsAsync<OperationCanceledException>(
            () => second.Continued.Task.WaitAsync(TimeSpan.FromSeconds(60)));
        Assert.NotSame(self, second.Thread);
    }

    [Fact]
    public void A_result_asked_for_twice_or_too_early_gives_the_proposal_to_nobody_else()
    {
        PooledProposal<WriteOutcome> proposal = ObjectPool<PooledProposal<WriteOutcome>>.Rent();
        Func<WriteOutcome> take = TakerOf(
            proposal.Begin(_queue, static (in completion) => completion.Outcome, CancellationToken.None));
        Assert.Throws<InvalidOperationException>(() => take());
        Assert.NotSame(proposal, ObjectPool<PooledProposal<WriteOutcome>>.Rent());
        proposal.Complete(Committed);
        _queue.Send(runsAtOnce: true);
        Assert.Equal(WriteOutcome.Committed, take());
        Assert.Throws<InvalidOperationException>(() => take());
        Assert.Same(proposal, ObjectPool<PooledProposal<WriteOutcome>>.Rent());
        Assert.NotSame(proposal, ObjectPool<PooledProposal<WriteOutcome>>.Rent());
    }

    [Fact]
    public void A_call_that_nobody_asks_for_is_not_kept_by_its_token()
    {
        using CancellationTokenSource lasting = new();
        WeakReference payload = EndUnasked(lasting.Token);
        GC.Collect();
        Assert.False(payload.IsAlive);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private WeakReference EndUnasked(CancellationToken token)
    {
        // Another test may still refer to an object from the pool.
        byte[] payload = new byte[100];
        PooledProposal<WriteOutcome> proposal = new() { Payload = payload };
        ValueTask<WriteOutcome> unasked =
            proposal.Begin(_queue, static (in completion) => completion.Outcome, token);
        proposal.Complete(Committed);
        _queue.Send(runsAtOnce: true);
        Assert.True(unasked.IsCompletedSuccessfully);
        return new WeakReference(payload);
    }

    private static Func<WriteOutcome> TakerOf(ValueTask<WriteOutcome> task)
    {
        var awaiter = task.ConfigureAwait(false).GetAwaiter();
        return awaiter.GetResult;
    }

    private static bool IsWithinBatch() => new StackTrace().GetFrames()
        .Any(f => f.GetMethod()?.DeclaringType?.DeclaringType == typeof(CompletionQueue));

    [Fact]
    public async Task Many_readers_go_on_outside_of_the_step_and_a_few_within_it()
    {
        Assert.Equal(15, await ReadersWithinStepAsync(15));
        Assert.Equal(0, await ReadersWithinStepAsync(16));
        Assert.Equal(15, await ReadersWithinStepAsync(15));
    }

    [Fact]
    public async Task A_lone_reader_of_many_keys_goes_on_outside_of_the_step()
    {
        Assert.Equal(0, await ReadersWithinStepAsync(1, isForMany: true));
        Assert.Equal(1, await ReadersWithinStepAsync(1));
    }

    private async Task<int> ReadersWithinStepAsync(int count, bool isForMany = false)
    {
        Task<Thread>[] readers = [.. Enumerable.Range(0, count).Select(async _ =>
        {
            PooledRead read = ObjectPool<PooledRead>.Rent();
            read.IsForMany = isForMany;
            ValueTask<ReadPosition> confirmed = read.Begin(_queue, CancellationToken.None);
            read.Complete(default);
            await confirmed.ConfigureAwait(false);
            return Thread.CurrentThread;
        })];
        Thread self = OnThreadOfItsOwn(() => _queue.Send(runsAtOnce: true));
        return (await Task.WhenAll(readers).WaitAsync(TimeSpan.FromSeconds(60))).Count(thread => thread == self);
    }

    // A pool thread could be the one that the continuation takes by chance; so could the number of one that has ended.
    private static Thread OnThreadOfItsOwn(Action action)
    {
        Thread thread = new(() => action());
        thread.Start();
        thread.Join();
        return thread;
    }

    private async Task<int> WithinStepAsync(int milliseconds, bool isAwaited)
    {
        Call[] calls = [Begin(), Begin(), Begin()];
        foreach (Call call in calls)
        {
            call.Going = () => _time.Advance(TimeSpan.FromMilliseconds(milliseconds));
            call.Proposal.Complete(Committed);
        }

        Thread self = OnThreadOfItsOwn(() => _queue.Send(runsAtOnce: true, isAwaited));
        foreach (Call call in calls)
        {
            await call.Continued.Task.WaitAsync(TimeSpan.FromSeconds(60));
        }

        // The batch notes how long it took when all are told.
        Assert.True(SpinWait.SpinUntil(() => !_queue.IsPublishing, TimeSpan.FromSeconds(60)));
        return calls.Count(call => call.Thread == self);
    }

    private Call Begin(CancellationToken cancellationToken = default)
    {
        PooledProposal<WriteOutcome> proposal = ObjectPool<PooledProposal<WriteOutcome>>.Rent();
        Call call = new(proposal);
        call.Await(proposal.Begin(_queue, static (in completion) => completion.Outcome, cancellationToken));
        return call;
    }

    private sealed class Call(PooledProposal<WriteOutcome> proposal)
    {
        public PooledProposal<WriteOutcome> Proposal { get; } = proposal;

        /// <summary>Gets what the test waits for: it goes on outside of the batch.</summary>
        public TaskCompletionSource<WriteOutcome> Continued { get; } =
            new(TaskCreationOptions.RunContinuationsAsynchronously);

        public Thread? Thread { get; private set; }

        /// <summary>Gets or sets what the caller does first when it goes on.</summary>
        public Action Going { get; set; } = () => { };

        public void Await(ValueTask<WriteOutcome> task)
        {
            var awaiter = task.ConfigureAwait(false).GetAwaiter();
            awaiter.UnsafeOnCompleted(() =>
            {
                Thread = Thread.CurrentThread;
                Going();
                try
                {
                    Continued.SetResult(awaiter.GetResult());
                }
                catch (OperationCanceledException e)
                {
                    Continued.SetException(e);
                }
            });
        }
    }
}
