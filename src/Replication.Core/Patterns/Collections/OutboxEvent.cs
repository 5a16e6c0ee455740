using System.Diagnostics.CodeAnalysis;
using System.Text.Json.Serialization.Metadata;
using Replication.Values;
using static Replication.ValueFormats;

namespace Replication;

/// <summary>An event that commits with a write to a <see cref="JsonCollection{T}"/>, and then becomes a JSON record of
/// a log. Immutable.</summary>
public sealed class OutboxEvent
{
    /// <summary>The record header with the event's id, which is the same in every delivery.</summary>
    public const string IdHeader = "event-id";

    /// <summary>The record header with the event's type.</summary>
    public const string TypeHeader = "event-type";

    /// <summary>The record header with the key of the item: its collection's prefix, then its id.</summary>
    public const string KeyHeader = "event-key";

    private OutboxEvent(string type, byte[] data) => (Type, Data) = (type, data);

    internal string Type { get; }

    internal byte[] Data { get; }

    /// <summary>Serializes an event, with the members of its actual type.</summary>
    /// <param name="type">A name by which consumers tell events apart, such as <c>order-placed</c>.</param>
    /// <param name="value">The value of the record.</param>
    [RequiresUnreferencedCode(UsesReflection), RequiresDynamicCode(UsesReflection)]
    public static OutboxEvent Create<T>(string type, T value) => Create(type, value, Json<T>());

    /// <summary>Serializes an event with custom or source-generated metadata.</summary>
    /// <exception cref="NotSupportedException">The metadata lacks the event's actual type.</exception>
    public static OutboxEvent Create<T>(string type, T value, JsonTypeInfo<T> typeInfo)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(type);
        return new(type, JsonContract.Of(typeInfo).Write(value, ValueUse.Message));
    }
}
