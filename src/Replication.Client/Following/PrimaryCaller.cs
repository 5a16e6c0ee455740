using System.Runtime.CompilerServices;
using Replication.Errors;
using Replication.Invoking;

namespace Replication.Grpc.Following;

/// <summary>Makes calls at a group's primary, and repeats those that were certainly not executed.</summary>
/// <remarks>A remote write that may have been executed ends as Indeterminate, even if it was canceled or a later
/// attempt was refused. It never throws the exceptions that are retried here.</remarks>
internal sealed class PrimaryCaller<THandle>(IPrimaryTracker tracker, Func<Primary, THandle> handleOf)
    : Invoker<THandle>
    where THandle : class
{
    public override ValueTask<T> CallAsync<T>(
        Func<THandle, CancellationToken, ValueTask<T>> call, CancellationToken token) =>
        RunAsync((primary, end) => call(handleOf(primary), end), token);

    public override async ValueTask<T> ChangeAsync<T>(
        Func<THandle, CancellationToken, ValueTask<T>> write, CancellationToken token)
    {
        try
        {
            return await CallAsync(write, token).ConfigureAwait(false);
        }
        catch (QuorumUnavailableException e)
        {
            throw new WriteFailedException(WriteOutcome.Rejected, e.Reason);
        }
    }

    /// <summary>Sends a write. One with a request id goes only to the primary that opened its session.</summary>
    public override async ValueTask<T> WriteAsync<T>(
        Func<THandle, RequestId, CancellationToken, ValueTask<T>> write, RequestId request, OutcomeShape<T> shape,
        CancellationToken token)
    {
        try
        {
            return await RunAsync(
                (primary, end) => request.IsNone || primary.Owns(request.SessionId)
                    ? write(handleOf(primary), primary.Untag(request), end)
                    : new ValueTask<T>(shape.Rejected(RejectReason.SessionExpired)),
                token).ConfigureAwait(false);
        }
        catch (QuorumUnavailableException e)
        {
            return shape.Rejected(e.Reason);
        }
    }

    public override ValueTask<ClientSession> OpenSessionAsync(
        Func<THandle, CancellationToken, ValueTask<ClientSession>> open, CancellationToken token) =>
        RunAsync(async (at, end) => at.Tag(await open(handleOf(at), end).ConfigureAwait(false)), token);

    public override ValueTask<bool> CloseSessionAsync(
        Func<THandle, ClientSession, CancellationToken, ValueTask<bool>> close, ClientSession session,
        CancellationToken token)
    {
        ArgumentNullException.ThrowIfNull(session);
        return RunAsync(
            (at, end) => at.Owns(session.Id) ? close(handleOf(at), at.Untag(session), end) : new(false), token);
    }

    public override void Validate(in KeyValueWrite write)
    {
        foreach (KeyValueOperation operation in write.Operations)
        {
            // The highest version matches in neither cluster. An import uses it to test a size limit.
            if (operation is { Kind: KeyValueOperationKind.RequireVersion, Version.Value: < long.MaxValue })
            {
                throw new ArgumentException(
                    "A Version is a log index of one cluster, so a store that follows the primary cannot compare it. "
                    + "Use RequireValue, or TxnCondition.ModRevision with the read's session token.", nameof(write));
            }
        }
    }

    /// <summary>Reads a stream, and opens it again at each new primary.</summary>
    public override async IAsyncEnumerable<T> StreamAsync<T>(
        Func<THandle, CancellationToken, IAsyncEnumerable<T>> open, bool waits,
        [EnumeratorCancellation] CancellationToken token)
    {
        long start = tracker.Time.GetTimestamp();
        for (bool isResuming = false; ; isResuming = true)
        {
            IAsyncEnumerator<T> items = OpenAsync().GetAsyncEnumerator(token);
            await using var owner = items.ConfigureAwait(false);
            while (true)
            {
                try
                {
                    if (!await items.MoveNextAsync().ConfigureAwait(false))
                    {
                        yield break;
                    }
                }
                catch (Exception e) when (e is OperationCanceledException
                    || (e is NotPrimaryException && tracker.HasTime(start))
                    || (e is NotPrimaryException or QuorumUnavailableException && waits && isResuming))
                {
                    if (tracker.IsDisposed)
                    {
                        throw;
                    }

                    start = e is OperationCanceledException ? tracker.Time.GetTimestamp() : start;
                    break;
                }

                yield return items.Current;
                start = tracker.Time.GetTimestamp();
            }

            token.ThrowIfCancellationRequested();
            await tracker.RefreshAsync(token).ConfigureAwait(false);
        }

        async IAsyncEnumerable<T> OpenAsync()
        {
            Primary primary = await tracker.FindAsync(tracker.Time.GetTimestamp(), token).ConfigureAwait(false);
            using var end = CancellationTokenSource.CreateLinkedTokenSource(token, primary.Replaced);
            await foreach (T item in open(handleOf(primary), end.Token).ConfigureAwait(false))
            {
                end.Token.ThrowIfCancellationRequested();
                yield return item;
            }
        }
    }

    private async ValueTask<T> RunAsync<T>(Func<Primary, CancellationToken, ValueTask<T>> call, CancellationToken token)
    {
        long start = tracker.Time.GetTimestamp();
        RetryState retry = new(tracker.CallTimeout);
        for (Primary? known = tracker.Current; ; known = null)
        {
            Primary primary = known ?? await tracker.FindAsync(start, token).ConfigureAwait(false);

            // The cluster's client has the same timeout, so only an attempt that starts late needs a timer.
            using AttemptDeadline? deadline =
                known is null ? new(retry.Remaining(tracker.Time.GetElapsedTime(start)), tracker.Time, token) : null;
            using var end =
                CancellationTokenSource.CreateLinkedTokenSource(deadline?.Token ?? token, primary.Abandoned);
            try
            {
                return await call(primary, end.Token).ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (end.IsCancellationRequested)
            {
                token.ThrowIfCancellationRequested();
                if (!MayRetry())
                {
                    throw new QuorumUnavailableException(
                        $"No primary responded within the CallTimeout of {tracker.CallTimeout}. Check the endpoints, "
                            + "and that a majority of its nodes is running.",
                        RejectReason.NoQuorum, default);
                }
            }
            catch (NotPrimaryException)
            {
                await tracker.RefreshAsync(token).ConfigureAwait(false);
                if (!MayRetry())
                {
                    throw;
                }
            }
        }

        bool MayRetry() => !tracker.IsDisposed && RetryStep.Retry
            == retry.After(CallKind.Write, AttemptFailure.Transient, tracker.Time.GetElapsedTime(start));
    }
}
