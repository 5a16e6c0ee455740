using System.Runtime.CompilerServices;

namespace Replication.Grpc.Remote;

/// <summary>Awaits a read, and has work done that may block: by this thread once the reader waits, since another would
/// first have to wake; by the pool if it need not wait. The reader goes on with any free pool thread.</summary>
/// <param name="read">The read.</param>
/// <param name="work">The work; null for none.</param>
internal readonly struct ReadBesideWork(ValueTask<bool> read, IThreadPoolWorkItem? work) : ICriticalNotifyCompletion
{
    private readonly ConfiguredValueTaskAwaitable<bool>.ConfiguredValueTaskAwaiter _read =
        read.ConfigureAwait(false).GetAwaiter();

    /// <summary>Gets whether the read is over, and then queues the work; asked once, by the await.</summary>
    public bool IsCompleted
    {
        get
        {
            bool isCompleted = _read.IsCompleted;
            if (isCompleted && work is not null)
            {
                ThreadPool.UnsafeQueueUserWorkItem(work, preferLocal: true);
            }

            return isCompleted;
        }
    }

    public ReadBesideWork GetAwaiter() => this;

    public bool GetResult() => _read.GetResult();

    public void OnCompleted(Action continuation) => UnsafeOnCompleted(continuation);

    public void UnsafeOnCompleted(Action continuation)
    {
        // This value may lie in the reader's own state, which goes on elsewhere from the next line on.
        IThreadPoolWorkItem? due = work;
        _read.UnsafeOnCompleted(continuation);
        due?.Execute();
    }
}
