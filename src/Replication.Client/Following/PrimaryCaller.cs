using System.Runtime.CompilerServices;
using Replication.Errors;
using Replication.Primitives;
using Replication.Sessions;

namespace Replication.Grpc.Following;

/// <summary>Makes calls at a group's primary, and repeats those that were certainly not executed.</summary>
/// <remarks>A remote write that may have been executed ends as Indeterminate, even if it was canceled or a later
/// attempt was refused. It never throws the exceptions that are retried here.</remarks>
internal sealed class PrimaryCaller(PrimaryTracker tracker)
{
    public async ValueTask<T> CallAsync<T>(Func<Primary, CancellationToken, ValueTask<T>> call, CancellationToken token)
    {
        long start = tracker.Time.GetTimestamp();
        while (true)
        {
            Primary primary = await tracker.FindAsync(start, token).ConfigureAwait(false);
            using var end = CancellationTokenSource.CreateLinkedTokenSource(token, primary.Abandoned);
            try
            {
                return await call(primary, end.Token).ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (end.IsCancellationRequested)
            {
                token.ThrowIfCancellationRequested();
            }
            catch (NotPrimaryException) when (tracker.HasTime(start))
            {
                await tracker.RefreshAsync(token).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Sends a write. One with a request id goes only to the primary that opened its session.</summary>
    public async ValueTask<T> WriteAsync<T>(
        RequestId request, Func<Primary, RequestId, CancellationToken, ValueTask<T>> write,
        Func<RejectReason, T> rejected, CancellationToken token)
    {
        try
        {
            return await CallAsync(
                (primary, end) => request.IsNone || primary.Owns(request.SessionId)
                    ? write(primary, primary.Untag(request), end)
                    : new ValueTask<T>(rejected(RejectReason.SessionExpired)),
                token).ConfigureAwait(false);
        }
        catch (QuorumUnavailableException e)
        {
            return rejected(e.Reason);
        }
    }

    /// <summary>Reads a stream, and opens it again at each new primary.</summary>
    /// <param name="open">Opens the stream after its last item, which is the default value at first.</param>
    /// <param name="waits">Whether a stream that has started waits through an outage.</param>
    /// <param name="token">Ends the stream.</param>
    public async IAsyncEnumerable<T> StreamAsync<T>(
        Func<Primary, T?, CancellationToken, IAsyncEnumerable<T>> open, bool waits,
        [EnumeratorCancellation] CancellationToken token)
    {
        T? last = default;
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

                yield return last = items.Current;
                start = tracker.Time.GetTimestamp();
            }

            token.ThrowIfCancellationRequested();
            await tracker.RefreshAsync(token).ConfigureAwait(false);
        }

        async IAsyncEnumerable<T> OpenAsync()
        {
            Primary primary = await tracker.FindAsync(tracker.Time.GetTimestamp(), token).ConfigureAwait(false);
            using var end = CancellationTokenSource.CreateLinkedTokenSource(token, primary.Replaced);
            await foreach (T item in open(primary, last, end.Token).ConfigureAwait(false))
            {
                end.Token.ThrowIfCancellationRequested();
                yield return item;
            }
        }
    }
}
