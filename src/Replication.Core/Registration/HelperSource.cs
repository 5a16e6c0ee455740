using Replication.Errors;

namespace Replication.Stores;

/// <summary>The store or log of a helper, as one or more partitions. An ordinary one is a single partition.
/// Thread-safe.</summary>
/// <remarks>A name that was registered as ordinary may turn out to have partitions. Asking first would make every
/// helper depend on the catalog, so this changes over at the first call that is refused for that reason.</remarks>
/// <typeparam name="T"><see cref="PartitionedStore"/> or <see cref="PartitionedLog"/>.</typeparam>
/// <param name="name">The name of the whole.</param>
/// <param name="registered">The handle that the application has; null if only the cluster knows the partitions.</param>
/// <param name="open">Asks the cluster for the partitions; null if there is none to ask.</param>
internal sealed class HelperSource<T>(string name, T? registered, Func<CancellationToken, Task<T>>? open = null)
    where T : class
{
    private volatile T? _current = registered;

    public string Name => name;

    /// <summary>Gets the handle that the application has; null if only the cluster knows the partitions.</summary>
    public T? Registered { get; } = registered;

    public IWorkTurns Turns { get; init; } = WorkTurns.Always;

    public async ValueTask<T> OpenAsync(CancellationToken token) =>
        _current ??= await open!(token).ConfigureAwait(false);

    /// <summary>Runs a call, and repeats it on the partitions if it named them as a whole.</summary>
    public async Task<TResult> CallAsync<TResult>(Func<T, Task<TResult>> call, CancellationToken token)
    {
        T whole = await OpenAsync(token).ConfigureAwait(false);
        try
        {
            return await call(whole).ConfigureAwait(false);
        }
        catch (PartitionedNameException error) when (error.Group == name && whole == Registered && open is not null)
        {
            _current = whole = await open(token).ConfigureAwait(false);
        }

        return await call(whole).ConfigureAwait(false);
    }

    /// <inheritdoc cref="CallAsync"/>
    public Task RunAsync(Func<T, Task> call, CancellationToken token) => CallAsync(
        async whole =>
        {
            await call(whole).ConfigureAwait(false);
            return true;
        },
        token);
}
