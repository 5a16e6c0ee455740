using System.Buffers;
using System.Text.Json.Serialization;
using MessagePack;
using Replication.Codecs;
using Replication.Kv.Machine;

namespace Replication.Geo.Merging;

/// <summary>Asks a peer for the keys that changed after a cursor.</summary>
/// <param name="Member">The asking member.</param>
/// <param name="Origin">Its origin. States that came from it are left out.</param>
/// <param name="After">Its cursor.</param>
/// <param name="MaxBytes">The size of the batch, unless one key is larger; 0 asks only for the position.</param>
internal readonly record struct MergePull(
    [property: JsonPropertyName("Member")] long Member,
    [property: JsonPropertyName("Origin")] long Origin,
    [property: JsonPropertyName("After")] MergeCursor After,
    [property: JsonPropertyName("MaxBytes")] int MaxBytes)
{
    /// <inheritdoc cref="PeerProgress.Proof"/>
    [JsonPropertyName("Proof")]
    public MergeProof? Proof { get; init; }
}

/// <summary>The header of a batch of <see cref="ShippedState"/>s, all read from one state of the sender.</summary>
/// <param name="Member">The sender.</param>
/// <param name="Pull">The request. The batch applies only while its origin and cursor are current.</param>
/// <param name="Through">The last sequence number that the batch covers.</param>
/// <param name="End">The sender's position.</param>
/// <param name="Merged">The sender's cursor in the receiver's changes.</param>
/// <param name="IsPaused">Whether the sender has paused the link.</param>
internal sealed record MergeBatch(
    [property: JsonPropertyName("Member")] long Member,
    [property: JsonPropertyName("Pull")] MergePull Pull,
    [property: JsonPropertyName("Through")] long Through,
    [property: JsonPropertyName("End")] MergeCursor End,
    [property: JsonPropertyName("Merged")] MergeCursor Merged,
    [property: JsonPropertyName("IsPaused")] bool IsPaused)
{
    /// <summary>Gets the identity of <see cref="End"/>; null below format 6.</summary>
    [JsonPropertyName("EndProof")]
    public MergeProof? EndProof { get; init; }

    /// <summary>Gets the proof that the sender keeps with <see cref="Merged"/>.</summary>
    [JsonPropertyName("MergedProof")]
    public MergeProof? MergedProof { get; init; }

    /// <summary>Gets whether the sender left changes for the next batch.</summary>
    internal bool HasMore => !IsPaused && Pull.MaxBytes > 0 && Through < End.Sequence;

    /// <summary>Gets the receiver's progress after it has merged the batch through a sequence number.</summary>
    public PeerProgress Advance(PeerProgress peer, long through)
    {
        // Until the end, the sender may still have writes from before it acknowledged.
        long acknowledged = through == End.Sequence ? Merged.In(Pull.Origin) : 0;
        return peer with
        {
            Cursor = End with { Sequence = through },
            Proof = EndProof,
            Acknowledged = Math.Max(acknowledged, peer.Cursor.Origin == End.Origin ? peer.Acknowledged : 0),
        };
    }
}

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
