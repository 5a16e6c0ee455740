using Microsoft.Extensions.Configuration;

namespace Replication.Grpc;

/// <summary>Finds configured client options that the configuration binder silently skips.</summary>
internal static class ReplicationClientOptionsBinding
{
    /// <summary>Describes the first malformed address in an array; null if there is none.</summary>
    public static string? CheckEndpoints(IConfigurationSection? section) => section?.GetChildren()
        .Where(entry => entry.Value is { Length: > 0 } && !Uri.TryCreate(entry.Value, UriKind.Absolute, out _))
        .Select(entry => $"Configuration value '{entry.Value}' at '{entry.Path}' must be like https://host:port.")
        .FirstOrDefault();

    /// <summary>Gets the path of a section that is a string or an array of strings; otherwise null.</summary>
    public static string? FindText(IConfigurationSection? section) =>
        section?.Value is { Length: > 0 } || section?["0"] is { Length: > 0 } ? section.Path : null;
}
