using System.Runtime.ExceptionServices;
using Replication.Groups.Scheduling;
using Replication.StateMachines;

namespace Replication.Groups.Applying;

/// <summary>Makes the calls into a group's state machine that may block, off the executor, one at a time and in
/// order.</summary>
/// <remarks>The executor may call the machine itself only while <see cref="IsInline"/> is true. After a call has
/// thrown, no further call is made: the machine's state may be incomplete.</remarks>
/// <param name="machine">The state machine.</param>
/// <param name="queue">Runs items in order on another thread; null to make every call on the executor.</param>
/// <param name="home">The executor's inbox.</param>
/// <param name="isUserCode">Whether any call may block, not only those that read the disk.</param>
internal sealed class MachineWorker(ICheckpointedStateMachine machine, IInbox? queue, IInbox? home, bool isUserCode)
{
    private readonly Queue<Call> _outstanding = new();
    private MachineUsage _usage = MachineUsage.Of(machine);
    private volatile bool _isStopped;
    private bool _hasFailed;

    /// <summary>Gets whether there is a worker at all.</summary>
    public bool CanOffload => queue is not null;

    /// <summary>Gets whether the executor may call the machine now.</summary>
    public bool IsInline => queue is null || (!isUserCode && _outstanding.Count == 0);

    /// <summary>Gets how many calls are queued or running.</summary>
    public int Outstanding => _outstanding.Count;

    /// <summary>Gets the machine's usage as of the last finished call or <see cref="Refresh"/>.</summary>
    public ref readonly MachineUsage Usage => ref _usage;

    public void Refresh()
    {
        if (IsInline)
        {
            _usage = MachineUsage.Of(machine);
        }
    }

    /// <summary>Makes a call: at once if <see cref="IsInline"/>, otherwise on the worker.</summary>
    /// <param name="call">The call. An exception faults the host.</param>
    /// <param name="refuse">Runs if the group stops before the call is known to have finished.</param>
    public void Run(Action call, Action<Exception>? refuse = null)
    {
        if (IsInline)
        {
            call();
        }
        else
        {
            Offload(call, done: null, refuse);
        }
    }

    /// <summary>Has the calls that follow at once made on the worker, if there is one.</summary>
    public void LeaveExecutor()
    {
        if (CanOffload && IsInline)
        {
            Offload(call: null, done: null);
        }
    }

    /// <summary>Continues on the executor once all earlier calls have finished.</summary>
    public void Then(Action done)
    {
        if (_outstanding.Count == 0)
        {
            done();
        }
        else
        {
            Offload(call: null, done);
        }
    }

    /// <summary>Makes a call on the worker, then continues on the executor.</summary>
    public void Offload(Action? call, Action? done, Action<Exception>? refuse = null)
    {
        Call item = new(this, machine, home!, call, done) { Refused = refuse };
        _outstanding.Enqueue(item);
        queue!.Post(item);
    }

    /// <summary>Captures disk work. Wait with <see cref="Then"/> before running it, and again after completing
    /// it.</summary>
    public IBackgroundWork Capture(Func<IBackgroundWork> capture)
    {
        IBackgroundWork? work = null;
        Run(() => work = capture());
        return new StagedWork("The state machine's disk work", () => work!.Run(), () => Run(work!.Completed));
    }

    /// <summary>Skips and refuses the outstanding calls. One that is running runs to its end.</summary>
    public void Fail(Exception error)
    {
        (_isStopped, _hasFailed) = (true, true);
        while (_outstanding.TryDequeue(out Call? call))
        {
            call.Refused?.Invoke(error);
        }
    }

    /// <summary>Posts an item once the worker has left the machine, also after <see cref="Fail"/>, and then the work in
    /// another queue has finished.</summary>
    public void PostWhenIdle(IInbox other, IInbox target, InboxItem item)
    {
        if (other != target)
        {
            (target, item) = (other, new Relay(home!, target, item));
        }

        if (queue is null)
        {
            target.Post(item);
        }
        else
        {
            queue.Post(new Relay(home!, target, item));
        }
    }

    private sealed class Call(
        MachineWorker worker, ICheckpointedStateMachine machine, IInbox home, Action? call, Action? done)
        : BackgroundItem(home)
    {
        private ExceptionDispatchInfo? _error;
        private MachineUsage _usage;

        public Action<Exception>? Refused { get; init; }

        protected override string Name => "A state machine call";

        protected override void Work()
        {
            if (worker._isStopped)
            {
                return;
            }

            try
            {
                call?.Invoke();
                _usage = MachineUsage.Of(machine);
            }
            catch (Exception error)
            {
                // Rethrown unchanged on the executor; the base class would report a storage failure.
                worker._isStopped = true;
                _error = ExceptionDispatchInfo.Capture(error);
            }
        }

        protected override void Completed(GroupExecutor executor)
        {
            if (worker._hasFailed)
            {
                return;
            }

            _error?.Throw();
            worker._outstanding.Dequeue();
            worker._usage = _usage;
            done?.Invoke();
        }
    }

    private sealed class Relay(IInbox home, IInbox target, InboxItem item) : BackgroundItem(home)
    {
        protected override string Name => "Waiting for a state machine";

        protected override void Work() => target.Post(item);

        protected override void Completed(GroupExecutor executor)
        {
        }
    }
}
