using Replication.Invoking;

namespace Replication.TestSupport;

/// <summary>Runs each call once, on the handle that a function returns.</summary>
internal class DirectInvoker<THandle>(Func<THandle> find) : Invoker<THandle>
    where THandle : class
{
    public override ValueTask<T> CallAsync<T>(
        Func<THandle, CancellationToken, ValueTask<T>> call, CancellationToken token) => call(find(), token);

    public override IAsyncEnumerable<T> StreamAsync<T>(
        Func<THandle, CancellationToken, IAsyncEnumerable<T>> open, bool waits, CancellationToken token) =>
        AsyncEnumerable.Repeat(token, 1).SelectMany(end => open(find(), end));
}
