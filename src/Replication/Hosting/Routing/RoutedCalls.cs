using System.Runtime.CompilerServices;
using Replication.Errors;
using Replication.Invoking;
using Replication.Primitives;
using Replication.Sessions;

namespace Replication.Hosting.Routing;

/// <summary>Runs a host's calls on a replica of one group, and on another if that one leaves. Thread-safe.</summary>
/// <param name="router">The host's router.</param>
/// <param name="group">The group's name.</param>
/// <param name="handleOf">Opens the named group on a replica.</param>
/// <param name="own">The group, if it is unplaced. It gets all streams, without retries, until it is placed.</param>
internal sealed class RoutedCalls<THandle>(
    GroupRouter router, string group, Func<IGroupAccess, string, THandle> handleOf, OwnGroup? own = null)
    : Invoker<THandle>
{
    private static readonly RetrySchedule Retries = new(TimeSpan.FromMilliseconds(2), TimeSpan.FromMilliseconds(50));

    private OwnGroup? Unplaced => own is { IsPlaced: false } ? own : null;

    /// <summary>Runs a call that throws if it fails. It is repeated only if it had no effect.</summary>
    public override async ValueTask<T> CallAsync<T>(
        Func<THandle, CancellationToken, ValueTask<T>> call, CancellationToken token)
    {
        long start = router.Time.GetTimestamp();
        await router.RefreshIfUnknownAsync(group, token).ConfigureAwait(false);
        for (int attempt = 0; ; attempt++)
        {
            if (router.Find(group, attempt) is { } replica)
            {
                try
                {
                    return await call(handleOf(replica, group), token).ConfigureAwait(false);
                }
                catch (Exception e) when (HasLeft(replica, e))
                {
                    // Another replica is next.
                }
            }

            await PauseAsync(IsLate(start) ? throw router.Unreachable(group) : attempt, token).ConfigureAwait(false);
        }
    }

    /// <summary>Runs a write that returns its outcome. An unknown one is retried only with a request id.</summary>
    public override async ValueTask<T> WriteAsync<T>(
        Func<THandle, RequestId, CancellationToken, ValueTask<T>> write, RequestId request, OutcomeShape<T> shape,
        CancellationToken token)
    {
        long start = router.Time.GetTimestamp();
        (T last, bool isUnknown) = (shape.Rejected(RejectReason.NoQuorum), false);
        for (int attempt = 0; attempt == 0 || !IsLate(start); attempt++)
        {
            T result;
            try
            {
                await PauseAsync(attempt, token).ConfigureAwait(false);
                result = await CallAsync((at, end) => write(at, request, end), token).ConfigureAwait(false);
            }
            catch (Exception e) when (isUnknown || e is QuorumUnavailableException)
            {
                break;
            }

            (WriteOutcome outcome, RejectReason reason) = shape.OutcomeOf(result);
            if (outcome is WriteOutcome.Committed or WriteOutcome.ConditionFailed)
            {
                return result;
            }

            // A later rejection says nothing about an attempt whose outcome is unknown.
            last = isUnknown ? last : result;
            isUnknown |= outcome == WriteOutcome.Indeterminate;
            if (outcome == WriteOutcome.Indeterminate ? request.IsNone : !IsHandover(reason))
            {
                break;
            }
        }

        return last;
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

            bool isOver = IsLate(start) && !(waits && hasBegun);
            await PauseAsync(isOver ? throw router.Unreachable(group) : attempt, token).ConfigureAwait(false);
        }
    }

    private static bool IsHandover(RejectReason reason) =>
        reason is RejectReason.NotLeader or RejectReason.TransferInProgress or RejectReason.Stopping;

    private bool HasLeft(IGroupAccess replica, Exception error) => error switch
    {
        GroupRemovedException removed => removed.IsMoved,
        ObjectDisposedException => replica != router && replica != own,
        QuorumUnavailableException refused => IsHandover(refused.Reason),
        WriteFailedException { Outcome: WriteOutcome.Rejected } refused => IsHandover(refused.Reason),
        SessionRefusedException refused => IsHandover(refused.Reason),
        _ => false,
    };

    private bool IsLate(long start) => router.Time.GetElapsedTime(start) >= router.CallTimeout;

    private Task PauseAsync(int attempt, CancellationToken token) =>
        attempt == 0 ? Task.CompletedTask : Task.Delay(Retries.DelayOf(attempt), router.Time, token);
}
