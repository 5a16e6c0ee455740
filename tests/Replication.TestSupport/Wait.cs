using System.Diagnostics;
using System.Runtime.CompilerServices;

namespace Replication.TestSupport;

/// <summary>The one way for a test to wait. Every wait fails after three times <see cref="Patience"/>, so that a
/// call inside it can time out first.</summary>
/// <remarks>The fixture writer compiles this file against earlier releases, so it must use no other.</remarks>
public static class Wait
{
    /// <summary>A timeout that a busy machine does not reach.</summary>
    public static readonly TimeSpan Patience = TimeSpan.FromMinutes(1);

    private static readonly TimeSpan Limit = 3 * Patience;
    private static readonly TimeSpan ShortPause = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan LongPause = TimeSpan.FromMilliseconds(100);

    /// <inheritdoc cref="UntilAsync(Func{Task{bool}}, Func{string}?, string)"/>
    public static Task UntilAsync(
        Func<bool> condition, Func<string>? state = null,
        [CallerArgumentExpression(nameof(condition))] string what = "") =>
        UntilAsync(() => Task.FromResult(condition()), state, what);

    /// <summary>Polls a condition. A failure shows its source text and the <paramref name="state"/>.</summary>
    public static Task UntilAsync(
        Func<Task<bool>> condition, Func<string>? state = null,
        [CallerArgumentExpression(nameof(condition))] string what = "") =>
        PollAsync(condition, ShortPause, () => $"{what}\n{state?.Invoke()}");

    /// <summary>Polls a condition that a failure names in words.</summary>
    public static Task UntilAsync(string what, Func<bool> condition) => UntilAsync(condition, null, what);

    /// <inheritdoc cref="UntilAsync(string, Func{bool})"/>
    public static Task UntilAsync(string what, Func<Task<bool>> condition) => UntilAsync(condition, null, what);

    /// <summary>Gives a task some time, and returns whether it has ended. It does not throw its exception.</summary>
    public static async Task<bool> EndsWithinAsync(Task task, int milliseconds)
    {
        await task.WaitAsync(TimeSpan.FromMilliseconds(milliseconds))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        return task.IsCompleted;
    }

    /// <summary>Repeats a costly read, such as a command, until its result is accepted.</summary>
    public static async Task<T> ForAsync<T>(
        Func<Task<T>> read, Func<T, bool> accepts, [CallerArgumentExpression(nameof(accepts))] string what = "")
    {
        T last = default!;
        await PollAsync(async () => accepts(last = await read()), LongPause, () => $"{what}\nThe last result: {last}");
        return last;
    }

    /// <summary>Repeats a check until it passes, or throws its last failure.</summary>
    public static Task PassesAsync(Func<Task> check) => RepeatAsync(check, _ => true, LongPause);

    /// <summary>Repeats a call while it fails in a way that the test expects to pass.</summary>
    public static Task RetryAsync(Func<Task> call, Func<Exception, bool> isTransient) =>
        RepeatAsync(call, isTransient, 2 * ShortPause);

    /// <inheritdoc cref="RetryAsync(Func{Task}, Func{Exception, bool})"/>
    public static async Task<T> RetryAsync<T>(Func<Task<T>> call, Func<Exception, bool> isTransient)
    {
        T result = default!;
        await RepeatAsync(async () => result = await call(), isTransient, 2 * ShortPause);
        return result;
    }

    private static async Task RepeatAsync(Func<Task> call, Func<Exception, bool> isTransient, TimeSpan pause)
    {
        for (Stopwatch clock = Stopwatch.StartNew(); ; await Task.Delay(pause))
        {
            try
            {
                await call().WaitAsync(Limit);
                return;
            }
            catch (Exception error) when (clock.Elapsed < Limit && isTransient(error))
            {
            }
        }
    }

    private static async Task PollAsync(Func<Task<bool>> condition, TimeSpan pause, Func<string> describe)
    {
        for (Stopwatch clock = Stopwatch.StartNew(); !await condition().WaitAsync(Limit); await Task.Delay(pause))
        {
            if (clock.Elapsed > Limit)
            {
                throw new TimeoutException($"Not so within {Limit.TotalSeconds} s: {describe()}");
            }
        }
    }
}
