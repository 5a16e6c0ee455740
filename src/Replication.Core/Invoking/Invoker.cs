namespace Replication.Invoking;

/// <summary>Decides on which handle a call runs, and whether it runs again. Thread-safe.</summary>
/// <remarks>An invoker knows kinds of calls, but no operations. The wrappers copy arguments and track stream positions.
/// </remarks>
/// <typeparam name="THandle">A store or a log.</typeparam>
internal abstract class Invoker<THandle>
    where THandle : class
{
    /// <summary>Gets the handle if a call needs neither a wait nor a retry now, and thus no copies. This is a shortcut
    /// for frequent calls: the methods below would use the same handle.</summary>
    public virtual THandle? Direct => null;

    /// <summary>Gets the replica on this node if the group cannot be anywhere else now.</summary>
    public virtual THandle? OwnReplica => null;

    /// <summary>Runs a call that throws if it fails.</summary>
    public abstract ValueTask<T> CallAsync<T>(
        Func<THandle, CancellationToken, ValueTask<T>> call, CancellationToken token);

    /// <summary>Runs a write that reports a failure as <see cref="WriteFailedException"/>.</summary>
    public virtual ValueTask<T> ChangeAsync<T>(
        Func<THandle, CancellationToken, ValueTask<T>> write, CancellationToken token) => CallAsync(write, token);

    /// <summary>Runs a write that returns its outcome.</summary>
    public virtual ValueTask<T> WriteAsync<T>(
        Func<THandle, RequestId, CancellationToken, ValueTask<T>> write, RequestId request, OutcomeShape<T> shape,
        CancellationToken token) => CallAsync((at, end) => write(at, request, end), token);

    /// <summary>Runs a stream.</summary>
    /// <param name="open">Opens the stream. A further call must continue after the last item.</param>
    /// <param name="waits">Whether a stream that has begun waits through an outage.</param>
    /// <param name="token">Ends the stream.</param>
    public abstract IAsyncEnumerable<T> StreamAsync<T>(
        Func<THandle, CancellationToken, IAsyncEnumerable<T>> open, bool waits, CancellationToken token);

    public virtual ValueTask<ClientSession> OpenSessionAsync(
        Func<THandle, CancellationToken, ValueTask<ClientSession>> open, CancellationToken token) =>
        CallAsync(open, token);

    public virtual ValueTask<bool> CloseSessionAsync(
        Func<THandle, ClientSession, CancellationToken, ValueTask<bool>> close, ClientSession session,
        CancellationToken token) => CallAsync((at, end) => close(at, session, end), token);

    /// <summary>Throws if a write would not mean the same on each handle.</summary>
    public virtual void Validate(in KeyValueWrite write)
    {
    }

    /// <summary>Runs a write without a result.</summary>
    public async ValueTask ExecuteAsync(Func<THandle, CancellationToken, ValueTask> write, CancellationToken token) =>
        await ChangeAsync(
            async (at, end) =>
            {
                await write(at, end).ConfigureAwait(false);
                return true;
            },
            token).ConfigureAwait(false);
}
