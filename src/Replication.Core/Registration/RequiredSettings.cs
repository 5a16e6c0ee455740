namespace Replication;

/// <summary>Settings in a store, without which the application must do no work.</summary>
/// <param name="Prefix">The start of their keys.</param>
/// <param name="Loaded">Completes when the configuration has them.</param>
internal sealed record RequiredSettings(string Prefix, Task Loaded)
{
    /// <summary>Tells which settings have yet to load; null if all have.</summary>
    public static string? FindProblem(IEnumerable<RequiredSettings> all) =>
        all.FirstOrDefault(settings => !settings.Loaded.IsCompleted) is { } missing
            ? $"The settings under '{missing.Prefix}' have not been loaded from their store yet."
            : null;
}
