using Harness.Histories;
using Replication.Testing.Checkers;

namespace Harness.Streams;

/// <summary>Records calls that overlap or run in the background, each as its own process. Thread-safe.</summary>
internal sealed class CallRecorder(Recorder recorder)
{
    // Above the process numbers of all clients.
    private long _process = 1_000_000_000;

    /// <summary>Starts a call before it returns, so the history has a caller's calls in their order.</summary>
    /// <remarks>An exception is recorded as an unknown outcome, and rethrown.</remarks>
    public async Task<T> RecordAsync<T>(
        string f, HistoryValue key, HistoryValue argument, Func<ValueTask<T>> call,
        Func<T, (HistoryEventType Type, HistoryValue Value)> describe)
    {
        HistoryEvent invoked = new()
        {
            Type = HistoryEventType.Invoke,
            Process = Interlocked.Increment(ref _process),
            F = f,
            Key = key,
            Value = argument,
        };
        recorder.Add(invoked);
        try
        {
            T result = await call();
            (HistoryEventType type, HistoryValue value) = describe(result);
            recorder.Add(invoked with { Type = type, Value = value });
            return result;
        }
        catch (Exception error)
        {
            recorder.Add(invoked with { Type = HistoryEventType.Info, Error = error.Message });
            throw;
        }
    }
}
