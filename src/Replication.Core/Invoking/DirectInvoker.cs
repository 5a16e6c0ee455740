using System.Runtime.CompilerServices;

namespace Replication.Invoking;

/// <summary>Runs each call once, on the handle that a function returns.</summary>
internal class DirectInvoker<THandle>(Func<THandle> find) : Invoker<THandle>
{
    public override Func<THandle>? Direct => find;

    public override async ValueTask<T> CallAsync<T>(
        Func<THandle, CancellationToken, ValueTask<T>> call, CancellationToken token)
    {
        await WaitForHandleAsync(isPatient: false, token).ConfigureAwait(false);
        return await call(find(), token).ConfigureAwait(false);
    }

    public override async IAsyncEnumerable<T> StreamAsync<T>(
        Func<THandle, CancellationToken, IAsyncEnumerable<T>> open, bool waits,
        [EnumeratorCancellation] CancellationToken token)
    {
        await WaitForHandleAsync(waits, token).ConfigureAwait(false);
        await foreach (T item in open(find(), token).ConfigureAwait(false))
        {
            yield return item;
        }
    }

    protected virtual Task WaitForHandleAsync(bool isPatient, CancellationToken token) => Task.CompletedTask;
}
