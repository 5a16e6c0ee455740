using System.Collections.Concurrent;
using Replication.Testing.Checkers;

namespace Harness.Soak;

/// <summary>Counts the clients' rounds of work, and those that failed. Thread-safe.</summary>
internal sealed class Failures
{
    private readonly ConcurrentDictionary<string, int> _rounds = [];
    private readonly ConcurrentQueue<string> _errors = [];

    public async Task RepeatAsync(string client, Func<Task> work, CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            _rounds.AddOrUpdate(client, 1, (_, count) => count + 1);
            try
            {
                await work();
            }
            catch (Exception error)
            {
                // A call that the end of the run cancels may fail in any way.
                if (!stop.IsCancellationRequested)
                {
                    _errors.Enqueue($"{DateTime.UtcNow:HH:mm:ss} {client}: {error.GetType().Name}: {error.Message}");
                    await Task.Delay(1000, CancellationToken.None);
                }
            }
        }
    }

    public Verdict Check() => _errors.IsEmpty
        ? Verdict.Valid(
            $"No call failed. Visits: {string.Join(", ", _rounds.Select(each => $"{each.Key} {each.Value}").Order())}.")
        : Verdict.Invalid($"{_errors.Count} failed. The first are:\n{string.Join('\n', _errors.Take(10))}");
}
