using System.Text.Json.Serialization.Metadata;
using Replication.Values;

namespace Replication.Patterns.Collections;

/// <summary>What a declaration knows about a collection's items.</summary>
/// <param name="Info">The serializer's contract.</param>
/// <param name="Read">Reads an item as the collection does, but without upgrades. It may throw anything.</param>
internal sealed record ItemReader(JsonTypeInfo Info, Func<byte[], object?> Read)
{
    public static ItemReader Of<T>(ItemCodec<T> codec)
    {
        var contract = JsonContract.Of(codec.Shape.Info!);
        return new(codec.Shape.Info!, json => contract.Read<T>(json));
    }
}
