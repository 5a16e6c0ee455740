using System.Runtime.CompilerServices;

namespace Replication.Grpc.Wire;

/// <summary>Keeps work that would go to the thread pool on the thread that brought it about, until that has returned to
/// a place where it holds no lock: waking pool threads takes longer than all that a small call needs of them.</summary>
internal static class Trampoline
{
    /// <summary>More bytes are worth another thread: this one may serve the sockets of all peers.</summary>
    public const int BytesMax = 32 << 10;

    [ThreadStatic]
    private static Queue<(Action<object?> Action, object? State)>? _work;

    [ThreadStatic]
    private static bool _isOpen;

    /// <summary>Gets whether this thread has a scope open.</summary>
    public static bool IsOpen => _isOpen;

    /// <summary>Keeps what this thread schedules; it runs, in order, when the outermost scope ends.</summary>
    public static Scope Open()
    {
        Scope scope = new(isOutermost: !_isOpen);
        _isOpen = true;
        return scope;
    }

    /// <summary>Has work run later: on this thread if it has a scope open, on a pool thread otherwise.</summary>
    public static void Schedule(Action<object?> action, object? state)
    {
        if (_isOpen)
        {
            (_work ??= new()).Enqueue((action, state));
        }
        else
        {
            ThreadPool.UnsafeQueueUserWorkItem(action, state, preferLocal: false);
        }
    }

    /// <summary>Goes on on a pool thread, if a scope is open.</summary>
    public static ConfiguredTaskAwaitable LeaveAsync() =>
        Task.CompletedTask.ConfigureAwait(_isOpen ? ConfigureAwaitOptions.ForceYielding : ConfigureAwaitOptions.None);

    private static void Close()
    {
        try
        {
            while (_work?.TryDequeue(out (Action<object?> Action, object? State) next) == true)
            {
                next.Action(next.State);
            }
        }
        finally
        {
            // What waits behind work that has thrown is not lost.
            _isOpen = false;
            while (_work?.TryDequeue(out (Action<object?> Action, object? State) next) == true)
            {
                Schedule(next.Action, next.State);
            }
        }
    }

    /// <summary>The time in which a thread keeps its work.</summary>
    /// <param name="isOutermost">Whether its end runs the work.</param>
    public readonly ref struct Scope(bool isOutermost)
    {
        public void Dispose()
        {
            if (isOutermost)
            {
                Close();
            }
        }
    }
}
