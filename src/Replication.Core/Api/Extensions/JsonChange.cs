using System.Text.Json.Serialization;

namespace Replication;

/// <summary>The change of one key with a JSON value.</summary>
/// <typeparam name="T">The type of the value.</typeparam>
public sealed class JsonChange<T>
{
    /// <summary>Gets the key.</summary>
    public required string Key { get; init; }

    /// <summary>Gets the new value; the default for a delete.</summary>
    public T? Value { get; init; }

    /// <summary>Gets the new ETag in a watch of a <see cref="JsonCollection{T}"/>; otherwise null.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? ETag { get; init; }

    /// <summary>Gets whether the key was deleted or has expired.</summary>
    public bool IsDelete { get; init; }

    /// <summary>Gets the revision. The changes of one transaction share it.</summary>
    public long Revision { get; init; }
}
