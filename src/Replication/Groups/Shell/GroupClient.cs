using System.Runtime.CompilerServices;
using Replication.Groups.Moving;
using Replication.Groups.Repair;
using Replication.Groups.Snapshots;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Sessions;
using Replication.StateMachines;

namespace Replication.Groups.Shell;

/// <summary>The awaitable face of one group on this host: what stores propose and read through. Callable from any
/// thread.</summary>
internal abstract class GroupClient
{
    /// <summary>The most bytes that a pooled call keeps for its payload.</summary>
    public const int SmallPayloadBytesMax = 2048;

    /// <summary>Gets the group's name.</summary>
    public abstract string Name { get; }

    /// <summary>Gets what the group is on this node, as of its last turn.</summary>
    public abstract GroupStatus Status { get; }

    /// <summary>Gets the term of <see cref="Status"/>, which a host reads without copying the rest.</summary>
    public virtual long StatusTerm => Status.Raft.CurrentTerm.Value;

    /// <summary>Gets the term if a host runs the group, which a recovery can then affect; otherwise zero.</summary>
    public virtual Term HostedTerm => Term.Zero;

    /// <summary>Gets whether this node holds none of the group's data.</summary>
    public abstract bool IsWitness { get; }

    /// <inheritdoc cref="ReplicaGroup.Repair"/>
    public virtual GroupRepair? Repair => null;

    /// <summary>Gets the group's transfers. Use only the members that are thread-safe.</summary>
    public virtual GroupSnapshots? Snapshots => null;

    /// <inheritdoc cref="ReplicaGroup.Presence"/>
    public virtual ReplicaPresence? Presence => null;

    /// <summary>Gets whether the replica takes calls. That of a placed group does not while it joins or leaves.
    /// </summary>
    public bool IsServing => Presence is not { IsServing: false };

    /// <summary>Gets or sets the offset of session ids; see <see cref="Storage.Identity.GroupRecord.IdBase"/>.</summary>
    public long IdBase { get; set; }

    /// <summary>Gets the basis for writes that begin now; none if the group does not deduplicate them.</summary>
    public virtual WriteBasis WriteBasis => default;

    /// <summary>Gets the node's monotonic clock.</summary>
    public virtual Instant Now => throw new NotSupportedException($"{GetType().Name} has no clock.");

    /// <summary>Gets the node's wall clock.</summary>
    public virtual long UtcUnixMilliseconds => throw new NotSupportedException($"{GetType().Name} has no clock.");

    /// <summary>Gets whether a jump of the wall clock awaits confirmation.</summary>
    public virtual bool HasClockJump => false;

    /// <summary>Trusts a time that a linked cluster has reached, as far as this node's wall clock has reached it too.
    /// </summary>
    public virtual void ConfirmTime(long unixMilliseconds) =>
        throw new NotSupportedException($"{GetType().Name} has no clock.");

    /// <summary>Has a follower learn of commits at once while a test for waiters holds. The test runs on the
    /// executor and must not block.</summary>
    public virtual void AwaitCommitsWhile(Func<bool> hasWaiters)
    {
    }

    /// <summary>Pauses between two attempts. May end early.</summary>
    public virtual Task DelayAsync(TimeSpan delay, CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>Waits for a signal or a timeout. May end early, so a simulation can poll instead.</summary>
    public virtual Task WaitAsync(Task signal, TimeSpan timeout, CancellationToken cancellationToken) =>
        DelayAsync(TimeSpan.FromMilliseconds(Math.Min(timeout.TotalMilliseconds + 1, 10)), cancellationToken);

    /// <summary>Throws if the host is faulted or stopped.</summary>
    public abstract void ThrowIfStopped();

    /// <summary>Throws if nothing can be read on this node: as <see cref="ThrowIfStopped"/>, or if it is a
    /// witness.</summary>
    /// <exception cref="QuorumUnavailableException">It is a witness, or its replica is damaged.</exception>
    public void ThrowIfUnreadable()
    {
        ThrowIfStopped();
        if (!IsServing)
        {
            throw GroupRemovedException.Moved(Name);
        }

        if (RecoveryTerms.IsHold(HostedTerm))
        {
            throw new QuorumUnavailableException(
                $"Group {Name} has lost its majority, and waits for 'replication recover'.",
                RejectReason.NoQuorum, NodeId.None);
        }

        if (Repair?.Damage is { } damage)
        {
            throw GroupRepair.Refusal(Name, damage, Status.Raft.Leader);
        }

        if (IsWitness)
        {
            throw new QuorumUnavailableException(
                $"This node is a witness of group {Name} and holds no data: read at another node.",
                RejectReason.NotLeader,
                Status.Raft.Leader);
        }
    }

    /// <summary>Proposes an entry payload; on a follower forwards it to the leader if allowed. Waits for room in the
    /// queues.</summary>
    /// <param name="payload">The payload (see CommandEnvelope); not changed afterwards.</param>
    /// <param name="cancellationToken">Before it entered the queue: OperationCanceledException; after:
    /// Indeterminate.</param>
    public ValueTask<ProposalCompletion> ProposeAsync(
        ReadOnlyMemory<byte> payload, CancellationToken cancellationToken) =>
        ProposeAsync(payload, acknowledgement: null, static (in completion) => completion, cancellationToken);

    /// <summary>Proposes an entry payload, and waits until its entry is known to be wherever it is asked to
    /// be.</summary>
    /// <param name="payload">As for the other.</param>
    /// <param name="acknowledgement">Where, besides on a majority; null for nowhere else.</param>
    /// <param name="reader">Makes the result of how it ended.</param>
    /// <param name="cancellationToken">As for the other.</param>
    /// <typeparam name="TResult">What the caller gets.</typeparam>
    public abstract ValueTask<TResult> ProposeAsync<TResult>(
        ReadOnlyMemory<byte> payload, CopyRule? acknowledgement, CompletionReader<TResult> reader,
        CancellationToken cancellationToken);

    /// <summary>Proposes a client's write. If the group deduplicates writes, it is resent until its outcome is known.
    /// </summary>
    /// <param name="payload">The payload. It may start with <see cref="StampHeader.Blank"/>. If it is pooled, the
    /// group releases it.</param>
    /// <param name="stamp">The caller's stamp. With null, the write waits for a leader until it times out.</param>
    /// <param name="acknowledgement">As for <see cref="ProposeAsync{TResult}"/>.</param>
    /// <param name="reader">Makes the result.</param>
    /// <param name="cancellationToken">As for <see cref="ProposeAsync{TResult}"/>.</param>
    /// <typeparam name="TResult">What the caller gets.</typeparam>
    public virtual ValueTask<TResult> WriteAsync<TResult>(
        ReadOnlyMemory<byte> payload, WriteStamp? stamp, CopyRule? acknowledgement, CompletionReader<TResult> reader,
        CancellationToken cancellationToken) =>
        ProposeAsync(StampHeader.SkipBlank(payload), acknowledgement, reader, cancellationToken);

    /// <summary>Proposes a client's write that needs only a majority.</summary>
    public ValueTask<ProposalCompletion> WriteAsync(
        ReadOnlyMemory<byte> payload, WriteStamp? stamp, CancellationToken cancellationToken) =>
        WriteAsync(payload, stamp, acknowledgement: null, static (in completion) => completion, cancellationToken);

    /// <summary>Proposes a copy of a payload of at most <see cref="SmallPayloadBytesMax"/>; otherwise as
    /// <see cref="WriteAsync{TResult}"/>.</summary>
    /// <typeparam name="TResult">What the caller gets.</typeparam>
    public virtual ValueTask<TResult> WriteSmallAsync<TResult>(
        ReadOnlySpan<byte> payload, WriteStamp? stamp, CopyRule? acknowledgement, CompletionReader<TResult> reader,
        CancellationToken cancellationToken) =>
        WriteAsync(payload.ToArray(), stamp, acknowledgement, reader, cancellationToken);

    /// <summary>Proposes clients' writes that need only a majority; see <see cref="ProposalFrame.BeginAsync"/>.
    /// It throws only if none was proposed.</summary>
    public virtual Task WriteFrameAsync(ProposalFrame frame, CancellationToken cancellationToken) =>
        throw new NotSupportedException($"{GetType().Name} takes no frames.");

    /// <summary>Begins a read of what is published on this node, covered by its lease.</summary>
    /// <returns>The last published entry, of the lease's term; zero without a lease.</returns>
    public abstract LogId BeginLeaseRead();

    /// <summary>Gets whether the lease covered a read from its begin to its end, so that it was linearizable.</summary>
    /// <param name="term">The term of what <see cref="BeginLeaseRead"/> returned.</param>
    public abstract bool EndLeaseRead(Term term);

    /// <summary>Waits until this node may answer a linearizable read from its applied state.</summary>
    /// <param name="mayUseLease">Whether the leader's lease is enough, if this node has one.</param>
    /// <param name="cancellationToken">Stops the wait.</param>
    /// <exception cref="ReplicationException">QuorumUnavailableException: no leader confirmed itself in
    /// time.</exception>
    public abstract ValueTask<ReadPosition> ReadIndexAsync(bool mayUseLease, CancellationToken cancellationToken);

    /// <summary>As <see cref="ReadIndexAsync"/>, for a caller who reads much afterwards: that is never done within a
    /// step of the executor.</summary>
    public virtual ValueTask<ReadPosition> ReadIndexForManyAsync(
        bool mayUseLease, CancellationToken cancellationToken) => ReadIndexAsync(mayUseLease, cancellationToken);

    /// <summary>Goes on where the caller may wait for the disk: not within a step of the executor.</summary>
    public virtual ConfiguredTaskAwaitable LeaveStepAsync() => Task.CompletedTask.ConfigureAwait(false);

    /// <summary>Runs a query on the group's applier, between two applies, after a <see cref="ReadIndexAsync"/> if the
    /// caller wants that.</summary>
    public abstract ValueTask<T> QueryAsync<T>(Func<T> query, CancellationToken cancellationToken);
}

/// <summary>Makes a caller's result of how a proposal ended, when the caller takes it; may throw what the caller gets
/// instead.</summary>
/// <typeparam name="TResult">The result.</typeparam>
/// <param name="completion">How it ended.</param>
internal delegate TResult CompletionReader<out TResult>(in ProposalCompletion completion);

/// <summary>From which state a read may be answered.</summary>
/// <param name="AppliedId">The last entry applied in it.</param>
/// <param name="Term">This node's term.</param>
/// <param name="Leader">The leader as far as known.</param>
/// <param name="IsByLease">Whether nobody was asked, by the leader's lease.</param>
internal readonly record struct ReadPosition(LogId AppliedId, Term Term, NodeId Leader, bool IsByLease = false);
