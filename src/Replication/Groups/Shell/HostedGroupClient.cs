using System.Runtime.CompilerServices;
using Replication.Diagnostics;
using Replication.Groups.Moving;
using Replication.Groups.Repair;
using Replication.Groups.Scheduling;
using Replication.Groups.Snapshots;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Sessions;

namespace Replication.Groups.Shell;

/// <summary>The client of a group that runs on an executor of this host.</summary>
internal sealed class HostedGroupClient : GroupClient
{
    private readonly ReplicaGroup _group;
    private readonly LoopInbox _inbox;
    private readonly MonotonicClock _clock;
    private readonly bool _callersStep;
    private readonly Func<Exception?> _refusal;
    private readonly CompletionQueue _completions;
    private volatile Exception? _retirement;

    /// <summary>Creates a client.</summary>
    /// <param name="group">The group.</param>
    /// <param name="inbox">The inbox of its executor.</param>
    /// <param name="clock">The host's clock.</param>
    /// <param name="completions">Where its executor puts what it has ended.</param>
    /// <param name="callersStep">Whether a call may run a step of the executor that sleeps.</param>
    /// <param name="refusal">Why calls fail at once: the host is faulted or disposed; null while it runs.</param>
    public HostedGroupClient(ReplicaGroup group, LoopInbox inbox, MonotonicClock clock, CompletionQueue completions,
        bool callersStep, Func<Exception?> refusal)
    {
        _group = group;
        Name = group.Name;
        _inbox = inbox;
        _clock = clock;
        _callersStep = callersStep;
        _refusal = refusal;
        _completions = completions;
    }

    public override string Name { get; }

    public override GroupStatus Status => _group.Status;

    public override long StatusTerm => _group.StatusTerm;

    public override Term HostedTerm => new(_group.StatusTerm);

    public override bool IsWitness => _group.IsWitness;

    public override GroupRepair? Repair => _group.Repair;

    public override GroupSnapshots? Snapshots => _group.Snapshots;

    public override ReplicaPresence? Presence => _group.Presence;

    public override WriteBasis WriteBasis => _group.Proposals.Stamper.Basis;

    public override Instant Now => _clock.Now;

    public override long UtcUnixMilliseconds => _group.Clock.Read(_clock.UtcUnixMilliseconds, Now);

    public override bool HasClockJump => _clock.UtcUnixMilliseconds is var wall && _group.Clock.Read(wall, Now) != wall;

    public override void ConfirmTime(long unixMilliseconds) =>
        _group.Clock.Trust(Math.Min(unixMilliseconds, _clock.UtcUnixMilliseconds), Now);

    public override void AwaitCommitsWhile(Func<bool> hasWaiters) => _group.Reads.Waiters.Add(hasWaiters);

    public override Task DelayAsync(TimeSpan delay, CancellationToken cancellationToken) =>
        Task.Delay(delay, cancellationToken);

    public override async Task WaitAsync(Task signal, TimeSpan timeout, CancellationToken cancellationToken)
    {
        await signal.WaitAsync(timeout + TimeSpan.FromMilliseconds(1), cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellationToken.ThrowIfCancellationRequested();
    }

    public override void ThrowIfStopped()
    {
        if (Refusal is { } refusal)
        {
            throw refusal;
        }
    }

    public override ValueTask<TResult> ProposeAsync<TResult>(
        ReadOnlyMemory<byte> payload, CopyRule? acknowledgement, CompletionReader<TResult> reader,
        CancellationToken cancellationToken)
    {
        PooledProposal<TResult> proposal = Rent<TResult>();
        proposal.Payload = payload;
        return BeginAsync(proposal, acknowledgement, reader, cancellationToken);
    }

    public override ValueTask<TResult> WriteAsync<TResult>(
        ReadOnlyMemory<byte> payload, WriteStamp? stamp, CopyRule? acknowledgement, CompletionReader<TResult> reader,
        CancellationToken cancellationToken)
    {
        PooledProposal<TResult> proposal = Rent<TResult>();
        proposal.Payload = payload;
        proposal.BeginWrite(stamp);
        return BeginAsync(proposal, acknowledgement, reader, cancellationToken);
    }

    public override ValueTask<TResult> WriteSmallAsync<TResult>(
        ReadOnlySpan<byte> payload, WriteStamp? stamp, CopyRule? acknowledgement, CompletionReader<TResult> reader,
        CancellationToken cancellationToken)
    {
        PooledProposal<TResult> proposal = Rent<TResult>();
        proposal.CopyPayload(payload);
        proposal.BeginWrite(stamp);
        return BeginAsync(proposal, acknowledgement, reader, cancellationToken);
    }

    public override Task WriteFrameAsync(ProposalFrame frame, CancellationToken cancellationToken)
    {
        ThrowIfStopped();
        Task ended = frame.BeginAsync(_group, _completions.Add, cancellationToken);
        Post(frame, isLarge: frame.Bytes >= GroupSettings.AnswerFirstBytesMin);
        return ended;
    }

    public override LogId BeginLeaseRead() => _group.Lease.Begin();

    public override bool EndLeaseRead(Term term)
    {
        // What was read is read before the clock and the board are.
        Volatile.ReadBarrier();
        return _group.Lease.Covers(term, _clock.Now);
    }

    public override ValueTask<ReadPosition> ReadIndexAsync(bool mayUseLease, CancellationToken cancellationToken) =>
        BeginReadAsync(mayUseLease, isForMany: false, cancellationToken);

    public override ValueTask<ReadPosition> ReadIndexForManyAsync(
        bool mayUseLease, CancellationToken cancellationToken) =>
        BeginReadAsync(mayUseLease, isForMany: true, cancellationToken);

    public override ConfiguredTaskAwaitable LeaveStepAsync() =>
        Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);

    public override ValueTask<T> QueryAsync<T>(Func<T> query, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        if (Refusal is { } refusal)
        {
            return ValueTask.FromException<T>(refusal);
        }

        GroupQuery<T> item = new(_group, query, cancellationToken);
        _inbox.Post(item);
        return new ValueTask<T>(item.Task.WaitAsync(cancellationToken));
    }

    /// <summary>Asks for a checkpoint that includes everything applied so far.</summary>
    public void RequestCheckpoint() => _inbox.Post(new CheckpointCommand(_group));

    /// <summary>Makes all further calls fail, although the group runs on.</summary>
    public void Retire(Exception reason) => _retirement = reason;

    private Exception? Refusal =>
        (_retirement ?? _group.Slot.Removal) is { } removal ? HostErrors.For(removal) : _refusal();

    // A step for each of many calls would send each its own messages. A large one is worth them.
    private bool IsLone => !_group.HasCalls && !_completions.IsPublishing;

    private PooledProposal<TResult> Rent<TResult>()
    {
        PooledProposal<TResult> proposal = ObjectPool<PooledProposal<TResult>>.Rent();
        proposal.Group = _group;
        return proposal;
    }

    private ValueTask<TResult> BeginAsync<TResult>(
        PooledProposal<TResult> proposal, CopyRule? acknowledgement, CompletionReader<TResult> reader,
        CancellationToken cancellationToken)
    {
        // A stopping server also cancels its calls. Only the refusal tells its client that a retry is safe.
        if (Refusal is { } refusal)
        {
            return ValueTask.FromException<TResult>(refusal);
        }

        if (cancellationToken.IsCancellationRequested)
        {
            return ValueTask.FromCanceled<TResult>(cancellationToken);
        }

        proposal.Acknowledgement = acknowledgement;
        proposal.TraceParent = Tracing.ProposerId;
        bool isLarge = proposal.LentPayload.Length >= GroupSettings.AnswerFirstBytesMin;
        ValueTask<TResult> task = proposal.Begin(_completions, reader, cancellationToken);
        Post(proposal, isLarge);
        return task;
    }

    private ValueTask<ReadPosition> BeginReadAsync(
        bool mayUseLease, bool isForMany, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        if (Refusal is { } refusal)
        {
            return ValueTask.FromException<ReadPosition>(refusal);
        }

        PooledRead read = ObjectPool<PooledRead>.Rent();
        read.Group = _group;
        read.MayUseLease = mayUseLease;
        read.IsForMany = isForMany;
        ValueTask<ReadPosition> task = read.Begin(_completions, cancellationToken);
        Post(read, isLarge: false);
        return task;
    }

    private void Post(InboxItem item, bool isLarge)
    {
        _inbox.Add(item);
        CallHold.Start(_inbox, !_callersStep ? StepBy.Owner : IsLone || isLarge ? StepBy.Caller : StepBy.Pool);
    }
}
