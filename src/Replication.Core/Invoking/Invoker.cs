using Replication.Kv;
using Replication.Sessions;

namespace Replication.Invoking;

/// <summary>Decides on which handle a call runs, and whether it runs again. Thread-safe.</summary>
/// <remarks>An invoker knows kinds of calls, but no operations. The wrappers copy arguments and track stream positions.
/// </remarks>
/// <typeparam name="THandle">A store or a log.</typeparam>
internal abstract class Invoker<THandle>
{
    /// <summary>Gets what finds the handle if calls need neither a wait nor a retry, and thus no copies. Once it is
    /// set, it stays set.</summary>
    public virtual Func<THandle>? Direct => null;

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

    /// <summary>Throws if a batch would not mean the same on each handle.</summary>
    public virtual void Validate(KeyValueBatch batch)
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

    /// <summary>Copies bytes that may be sent after the caller has reused their buffer.</summary>
    public ReadOnlyMemory<byte> Keep(ReadOnlyMemory<byte> bytes) => Direct is null ? bytes.ToArray() : bytes;

    /// <summary>Runs a frequent read. A direct one allocates no closure.</summary>
    public ValueTask<T> ReadAsync<TArgs, T>(
        TArgs args, Func<THandle, TArgs, CancellationToken, ValueTask<T>> read, CancellationToken token)
    {
        return Direct is { } direct ? NowAsync(direct, args, read, token) : CallAsync(Bind(args, read), token);

        static async ValueTask<T> NowAsync(
            Func<THandle> direct, TArgs args, Func<THandle, TArgs, CancellationToken, ValueTask<T>> read,
            CancellationToken token) => await read(direct(), args, token).ConfigureAwait(false);

        static Func<THandle, CancellationToken, ValueTask<T>> Bind(
            TArgs args, Func<THandle, TArgs, CancellationToken, ValueTask<T>> read) => (at, end) => read(at, args, end);
    }

    /// <summary>Runs a write that returns its outcome. A direct one allocates no closure.</summary>
    public ValueTask<T> SendAsync<TArgs, T>(
        TArgs args, Func<THandle, TArgs, RequestId, CancellationToken, ValueTask<T>> write, RequestId request,
        OutcomeShape<T> shape, CancellationToken token)
    {
        return Direct is { } direct
            ? NowAsync(direct, args, write, request, token)
            : WriteAsync(Bind(args, write), request, shape, token);

        static async ValueTask<T> NowAsync(
            Func<THandle> direct, TArgs args, Func<THandle, TArgs, RequestId, CancellationToken, ValueTask<T>> write,
            RequestId id, CancellationToken token) => await write(direct(), args, id, token).ConfigureAwait(false);

        static Func<THandle, RequestId, CancellationToken, ValueTask<T>> Bind(
            TArgs args, Func<THandle, TArgs, RequestId, CancellationToken, ValueTask<T>> write) =>
            (at, id, end) => write(at, args, id, end);
    }
}
