namespace Replication.Values;

/// <summary>Calls the application's getters, constructors and converters, which may throw anything.</summary>
internal static class Attempt
{
    /// <summary>Returns what the call threw, or null.</summary>
    public static Exception? Run<TState, T>(TState state, Func<TState, T> call, out T? result)
    {
        try
        {
            result = call(state);
            return null;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            result = default;
            return error;
        }
    }

    public static T? OrDefault<T>(Func<T> call) => Run(call, each => each(), out T? result) is null ? result : default;
}
