using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Options;

namespace Replication.Configuration;

/// <summary>Replaces the framework's <see cref="IOptions{TOptions}"/>, which keeps its first value for good. Options
/// that were bound to the configuration before the stored settings had loaded are created once more. Thread-safe.
/// </summary>
internal sealed class SettingsOptions<
    [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicParameterlessConstructor)] T>(
    IOptionsFactory<T> factory, IEnumerable<IOptionsChangeTokenSource<T>> bindings,
    IEnumerable<StoreConfigurationSource> sources)
    : IOptions<T>
    where T : class
{
    private readonly Lock _lock = new();
    private volatile Created? _created;

    public T Value => (_created is { IsOutdated: false } created ? created : Create()).Value;

    private Created Create()
    {
        lock (_lock)
        {
            if (_created is { IsOutdated: false } created)
            {
                return created;
            }

            Task[] missing = bindings.Any()
                ? [.. sources.Select(source => source.Loaded.Task).Where(load => !load.IsCompleted)]
                : [];
            return _created = new(factory.Create(Options.DefaultName), missing);
        }
    }

    private sealed record Created(T Value, Task[] MissingLoads)
    {
        public bool IsOutdated => Array.Exists(MissingLoads, load => load.IsCompleted);
    }
}
