using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using Replication.Errors;
using Replication.Sessions;
using static Replication.Errors.RetryState;

namespace Replication.Invoking.Routing;

/// <summary>Runs a host's calls on a replica of one group, and on another if that one leaves. Thread-safe.</summary>
/// <param name="router">The host's router.</param>
/// <param name="group">The group's name.</param>
/// <param name="handleOf">Opens the named group on a replica.</param>
/// <param name="own">The group, if it is unplaced. It gets all calls, without retries, until it is placed.</param>
internal sealed class RoutedCalls<THandle>(
    GroupRouter router, string group, Func<IGroupAccess, string, THandle> handleOf, OwnGroup? own = null)
    : Invoker<THandle>
    where THandle : class
{
    private static readonly RetrySchedule Retries = new(TimeSpan.FromMilliseconds(2), TimeSpan.FromMilliseconds(50));

    // Longer than a replica waits for a leader before it refuses a stamped write.
    private static readonly TimeSpan MaxRefusalTime = TimeSpan.FromSeconds(2);

    private readonly long _writer = BitConverter.ToInt64(RandomNumberGenerator.GetBytes(sizeof(long))) | 1;
    private long _sequence;

    /// <summary>Gets whether a call that has found its replica may outlast the timeout.</summary>
    public bool HasLongCalls { get; init; }

    public override THandle? Direct => Unplaced is { } replica ? handleOf(replica, group) : null;

    public override THandle? OwnReplica => Direct;

    private OwnGroup? Unplaced => own is { IsPlaced: false } ? own : null;

    /// <summary>Runs a call that throws if it fails. It is repeated only if it had no effect.</summary>
    public override ValueTask<T> CallAsync<T>(
        Func<THandle, CancellationToken, ValueTask<T>> call, CancellationToken token) =>
        Direct is { } handle ? call(handle, token) : RouteAsync(call, token);

    /// <summary>Runs a write that returns its outcome. It is resent if its replica leaves.</summary>
    public override ValueTask<T> WriteAsync<T>(
        Func<THandle, RequestId, CancellationToken, ValueTask<T>> write, RequestId request, OutcomeShape<T> shape,
        CancellationToken token) =>
        Direct is { } handle ? write(handle, request, token) : RouteAsync(write, request, shape, token);

    private async ValueTask<T> RouteAsync<T>(
        Func<THandle, CancellationToken, ValueTask<T>> call, CancellationToken token)
    {
        long start = router.Time.GetTimestamp();
        RetryState retry = new(router.CallTimeout);
        bool hasWaited = await RefreshAsync(token).ConfigureAwait(false);
        for (int attempt = 0; ; attempt++)
        {
            if (router.Find(group, attempt) is { } replica)
            {
                using AttemptDeadline? deadline = DeadlineOf(hasWaited || attempt > 0, retry, start, token);
                try
                {
                    return await call(handleOf(replica, group), deadline?.Token ?? token).ConfigureAwait(false);
                }
                catch (Exception e) when (HasLeft(replica, e) || IsCutOff(deadline, e))
                {
                    token.ThrowIfCancellationRequested();
                }
            }

            await PauseAsync(attempt, token).ConfigureAwait(false);
            if (retry.After(CallKind.Write, AttemptFailure.Transient, Since(start)) != RetryStep.Retry)
            {
                throw router.Unreachable(group);
            }
        }
    }

    private async ValueTask<T> RouteAsync<T>(
        Func<THandle, RequestId, CancellationToken, ValueTask<T>> write, RequestId request, OutcomeShape<T> shape,
        CancellationToken token)
    {
        long start = router.Time.GetTimestamp();
        RetryState retry = new(router.CallTimeout);
        T reported = shape.Rejected(RejectReason.NoQuorum);
        for (int attempt = 0; ; attempt++)
        {
            long begun = attempt == 0 ? start : router.Time.GetTimestamp();
            (AttemptFailure failure, RejectReason reason) = (AttemptFailure.Transient, RejectReason.None);
            (IGroupAccess? replica, AttemptDeadline? deadline) = (null, null);
            try
            {
                await PauseAsync(attempt, token).ConfigureAwait(false);
                bool hasWaited = await RefreshAsync(token).ConfigureAwait(false);
                replica = router.Find(group, attempt);
                if (replica is not null)
                {
                    THandle handle = handleOf(replica, group);
                    request = Stamped(request, replica, retry.MayHaveExecuted);
                    deadline = DeadlineOf(hasWaited || attempt > 0, retry, start, token);
                    T result = await write(handle, request, deadline?.Token ?? token).ConfigureAwait(false);
                    (WriteOutcome outcome, RejectReason why) = shape.OutcomeOf(result);
                    if (outcome is WriteOutcome.Committed or WriteOutcome.ConditionFailed)
                    {
                        return result;
                    }

                    (failure, reason) = (FailureOf(outcome, why), why);
                    reported = retry.MayHaveExecuted ? reported : Public(result, shape);
                }
            }
            catch (Exception e) when ((replica is not null && HasLeft(replica, e))
                || (IsCutOff(deadline, e) && !token.IsCancellationRequested))
            {
                // This attempt had no effect.
            }
            catch (Exception e) when (retry.MayHaveExecuted || e is QuorumUnavailableException)
            {
                failure = AttemptFailure.Permanent;
            }
            finally
            {
                deadline?.Dispose();
            }

            // Another refusal may take as long as this one, and must arrive before the deadline.
            TimeSpan needed = failure == AttemptFailure.Transient && !retry.MayHaveExecuted ? Since(begun) : default;
            TimeSpan elapsed = Since(start) + (needed < MaxRefusalTime ? needed : MaxRefusalTime);
            bool isRepeatable = !request.IsNone || (request.Stamp is not null && reason != WriteStamp.Refused);
            if (retry.After(isRepeatable ? CallKind.RepeatableWrite : CallKind.Write, failure, elapsed)
                is RetryStep.Reject or RetryStep.Indeterminate)
            {
                return reported;
            }
        }
    }

    public override async IAsyncEnumerable<T> StreamAsync<T>(
        Func<THandle, CancellationToken, IAsyncEnumerable<T>> open, bool waits,
        [EnumeratorCancellation] CancellationToken token)
    {
        await router.RefreshIfUnknownAsync(group, token).ConfigureAwait(false);
        (long start, bool hasBegun) = (router.Time.GetTimestamp(), false);
        for (int attempt = 0; ; attempt++)
        {
            if ((Unplaced ?? router.Find(group, attempt)) is { } replica)
            {
                IAsyncEnumerator<T>? items = null;
                bool wasOpen = false;
                try
                {
                    while (true)
                    {
                        try
                        {
                            items ??= open(handleOf(replica, group), token).GetAsyncEnumerator(token);
                            if (!await items.MoveNextAsync().ConfigureAwait(false))
                            {
                                yield break;
                            }
                        }
                        catch (Exception e) when (Unplaced is null
                            && (HasLeft(replica, e) || (waits && hasBegun && e is QuorumUnavailableException)))
                        {
                            // An idle stream ends without an item when its replica leaves.
                            wasOpen |= items is not null && e is not QuorumUnavailableException;
                            break;
                        }

                        (attempt, wasOpen) = (0, true);
                        yield return items.Current;
                    }
                }
                finally
                {
                    await (items?.DisposeAsync().AsTask() ?? Task.CompletedTask).ConfigureAwait(false);
                }

                start = attempt == 0 && wasOpen ? router.Time.GetTimestamp() : start;
                hasBegun |= wasOpen;
            }

            bool isOver = Since(start) >= router.CallTimeout && !(waits && hasBegun);
            await PauseAsync(isOver ? throw router.Unreachable(group) : attempt, token).ConfigureAwait(false);
        }
    }

    private static AttemptFailure FailureOf(WriteOutcome outcome, RejectReason reason) =>
        (outcome, reason) is (WriteOutcome.Indeterminate, RejectReason.CopyRuleUnmet) ? AttemptFailure.Undecidable
        : outcome == WriteOutcome.Indeterminate ? AttemptFailure.Unknown
        : reason == WriteStamp.Refused ? AttemptFailure.StampRefused
        : IsHandover(reason) ? AttemptFailure.Transient
        : AttemptFailure.Permanent;

    // Callers know nothing of stamps.
    private static T Public<T>(T result, OutcomeShape<T> shape) => shape.OutcomeOf(result) switch
    {
        (WriteOutcome.Rejected, WriteStamp.Refused) => shape.Rejected(RejectReason.NoQuorum),
        (var outcome, WriteStamp.Refused) => shape.Failed(outcome, RejectReason.None),
        _ => result,
    };

    // A write that is canceled after it was sent ends as Indeterminate instead.
    private static bool IsCutOff(AttemptDeadline? deadline, Exception error) =>
        error is OperationCanceledException && deadline is { Token.IsCancellationRequested: true };

    // A client for other nodes has no basis here. It stamps and resends the write itself.
    private RequestId Stamped(RequestId request, IGroupAccess replica, bool mayHaveExecuted)
    {
        if (!request.IsNone)
        {
            return request;
        }

        if (mayHaveExecuted)
        {
            return request with { Stamp = request.Stamp! with { IsResent = true } };
        }

        WriteBasis basis = replica.BasisOf(group);
        return request with { Stamp = basis.IsNone ? null : new(_writer, Interlocked.Increment(ref _sequence), basis) };
    }

    // Each handle has the same timeout, so only an attempt that starts late needs a timer.
    private AttemptDeadline? DeadlineOf(bool isLate, RetryState retry, long start, CancellationToken token) =>
        isLate && !HasLongCalls ? new(retry.Remaining(Since(start)), router.Time, token) : null;

    // Returns whether the catalog had to be read.
    private async ValueTask<bool> RefreshAsync(CancellationToken token)
    {
        Task refresh = router.RefreshIfUnknownAsync(group, token);
        bool waits = !refresh.IsCompleted;
        await refresh.ConfigureAwait(false);
        return waits;
    }

    private bool HasLeft(IGroupAccess replica, Exception error) => error switch
    {
        GroupRemovedException removed => removed.IsMoved,
        ObjectDisposedException => replica != router && replica != own,
        QuorumUnavailableException refused => IsHandover(refused.Reason),
        WriteFailedException { Outcome: WriteOutcome.Rejected } refused => IsHandover(refused.Reason),
        SessionRefusedException refused => IsHandover(refused.Reason),
        _ => false,
    };

    private TimeSpan Since(long start) => router.Time.GetElapsedTime(start);

    private Task PauseAsync(int attempt, CancellationToken token) =>
        attempt == 0 ? Task.CompletedTask : Task.Delay(Retries.DelayOf(attempt), router.Time, token);
}
