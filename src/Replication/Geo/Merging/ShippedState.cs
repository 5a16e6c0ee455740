using System.Buffers;
using MessagePack;
using Replication.Codecs;
using Replication.Kv.Machine;

namespace Replication.Geo.Merging;

/// <summary>A key as clusters exchange it.</summary>
/// <param name="Sequence">The number of its last change at the sender.</param>
/// <param name="Author">The origin at which exactly this state arose.</param>
/// <param name="Key">The key.</param>
/// <param name="State">Its state.</param>
/// <param name="Value">The value of a register.</param>
internal readonly record struct ShippedState(
    long Sequence, long Author, ReadOnlyMemory<byte> Key, KeyState State, ReadOnlyMemory<byte> Value)
{
    /// <summary>Reads a batch's payload; null if it is malformed.</summary>
    public static List<ShippedState>? Decode(ReadOnlyMemory<byte> bytes)
    {
        try
        {
            List<ShippedState> keys = [];
            for (StrictReader reader = new(bytes); !reader.End;)
            {
                (long sequence, long author) = (reader.ReadInt64(), reader.ReadInt64());
                if (reader.ReadBytesMemory() is not { Length: >= 1 and <= KeyValueFormat.KeyBytesMax } key
                    || KeyState.Decode(reader.ReadBytesSpan()) is not { } state
                    || reader.ReadBytesMemory() is not { Length: <= KeyValueFormat.ValueBytesMax } value)
                {
                    return null;
                }

                keys.Add(new(sequence, author, key, state, value));
            }

            return keys.DistinctBy(each => each.Key, KeyBytesComparer.Instance).Count() == keys.Count ? keys : null;
        }
        catch (MessagePackSerializationException)
        {
            return null;
        }
    }

    public void WriteTo(IBufferWriter<byte> payload)
    {
        StrictWriter writer = new(payload);
        writer.Write(Sequence);
        writer.Write(Author);
        writer.Write(Key.Span);
        writer.Write(State.Encode());
        writer.Write(Value.Span);
        writer.Flush();
    }
}
