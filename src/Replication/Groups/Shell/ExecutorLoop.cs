using Replication.Groups.Scheduling;
using Replication.Raft.Primitives;

namespace Replication.Groups.Shell;

/// <summary>An executor on a thread of its own.</summary>
internal sealed class ExecutorLoop
{
    private readonly GroupExecutor _executor;
    private readonly MonotonicClock _clock;
    private readonly bool _allowsContinuations;
    private readonly WalLoop _log;
    private readonly Action<Exception> _failed;
    private readonly Action _publishLone;
    private readonly StepLoop _loop;
    private readonly TaskCompletionSource _handedOver = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _drained = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // From the turn that ended it until its caller has gone on; one at a time, so that such callers don't nest.
    private volatile IEndedCall? _lone;

    public ExecutorLoop(int number, GroupExecutor executor, LoopInbox inbox, MonotonicClock clock,
        WalLoop log, bool allowsContinuations, Action<Exception> failed)
    {
        _executor = executor;
        _clock = clock;
        _allowsContinuations = allowsContinuations;
        _log = log;
        _failed = failed;
        _publishLone = PublishLone;
        Inbox = inbox;
        inbox.MayStepAgain = () => !log.IsAwaited;
        Completions = new CompletionQueue(clock);
        _loop = new StepLoop($"replication executor {number}", inbox, Step, Failed,
            stepsInPlace: true);
    }

    public LoopInbox Inbox { get; }

    /// <summary>Gets what this executor has ended, on its way to the callers.</summary>
    public CompletionQueue Completions { get; }

    public GroupExecutor Executor => _executor;

    /// <summary>Gets whether callers may run steps; if not, the next call of one who goes on is best found by the step
    /// that ended the last.</summary>
    public bool CallersStep { get; init; }

    /// <summary>Gets a task that completes when the executor, told to hand leadership over, has done so or found nobody
    /// to take it.</summary>
    public Task HandedOver => _handedOver.Task;

    /// <summary>Gets a task that completes when the executor, told to stop, has nothing of any client left and hands no
    /// leadership over any more.</summary>
    public Task Drained => _drained.Task;

    public void Start() => _loop.Start();

    /// <summary>Ends everything that waits, and the thread; what is posted later is refused.</summary>
    /// <param name="reason">Why.</param>
    /// <returns>Completes when the thread has ended.</returns>
    public async Task StopAsync(Exception reason)
    {
        Inbox.Post(new FailCommand(reason));
        await _loop.StopAsync().ConfigureAwait(false);
        Inbox.Close(Refuse);
    }

    private Instant Step(InboxItem? items)
    {
        RunTurn(items);
        while (_executor.HasPaused && !_log.IsAwaited)
        {
            RunTurn(items: null);
        }

        if (_executor.HasHandedOver)
        {
            _handedOver.TrySetResult();
        }

        if (_executor.Turn.IsStopping && _executor.IsDrained)
        {
            _drained.TrySetResult();
        }

        return _executor.NextDeadline;
    }

    private void RunTurn(InboxItem? items)
    {
        _executor.RunTurn(_clock.Now, _clock.UtcUnixMilliseconds, items);
        if (MayPublishAfterStep() && Completions.TakeLone() is { } call)
        {
            _lone = call;
            Inbox.AfterStep = _publishLone;
        }
        else
        {
            Completions.Send(_allowsContinuations, isAwaited: _log.IsAwaited);
        }
    }

    // Whoever an answer wakes may take this thread's processor, and call again before it has it back: that call should
    // find the executor free. No answer waits for a further turn that is known to come.
    private bool MayPublishAfterStep() =>
        _allowsContinuations && CallersStep && _lone is null && !_loop.IsOwnThread && Inbox.IsEmpty
        && !_executor.HasPaused;

    private void PublishLone()
    {
        try
        {
            // What the caller calls next starts together.
            CallHold.Begin();
            _lone!.Publish(runsAtOnce: true);
        }
        catch (Exception error)
        {
            // As if it had thrown within the step: the thread is a stranger's.
            _failed(error);
        }
        finally
        {
            CallHold.End();
            _lone = null;
        }
    }

    // The executor has failed, so that a turn only refuses.
    private void Refuse(InboxItem? items)
    {
        _executor.RunTurn(_executor.Turn.Now, _executor.Turn.UtcUnixMilliseconds, items);
        Completions.Send();
    }

    private void Failed(Exception error)
    {
        _executor.Fail(error);
        Completions.Send();
        _handedOver.TrySetResult();
        _drained.TrySetResult();
        _failed(error);
    }
}
