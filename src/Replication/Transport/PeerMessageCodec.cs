using System.Buffers;
using MessagePack;
using Replication.Cluster.Levels;
using Replication.Codecs;
using Replication.Transport;

namespace Replication.Hosting;

/// <summary>Encodes and decodes peer messages as MessagePack. Thread-safe.</summary>
public static class PeerMessageCodec
{
    /// <summary>The oldest supported protocol version; peers agree on one at the handshake.</summary>
    public const int Version = 8;

    /// <summary>Gets the newest protocol version.</summary>
    public static int VersionMax => FormatLevels.Rows[^1].Protocol;

    /// <summary>Encodes a message.</summary>
    /// <exception cref="ArgumentException">An AppendEntries does not have the entries of its range.</exception>
    public static void Write(PeerMessage message, IBufferWriter<byte> destination)
    {
        ArgumentNullException.ThrowIfNull(message);
        ArgumentNullException.ThrowIfNull(destination);
        var writer = new StrictWriter(destination);
        PeerMessageForm.Write(ref writer, message);
        writer.Flush();
    }

    /// <summary>Decodes a message.</summary>
    /// <param name="source">Exactly one message. Payloads are copied out of it.</param>
    /// <returns>The message.</returns>
    /// <exception cref="MalformedMessageException">The bytes are not a message of a supported version.</exception>
    public static PeerMessage Read(ReadOnlySequence<byte> source) => Read(source, minPooledBytes: null);

    /// <summary>Decodes a message that the caller releases.</summary>
    /// <param name="source">Exactly one message.</param>
    /// <param name="minPooledBytes">Gets the size from which a group takes entries in pooled buffers.</param>
    internal static PeerMessage Read(ReadOnlySequence<byte> source, Func<GroupId, int>? minPooledBytes)
    {
        try
        {
            var reader = new StrictReader(source);
            PeerMessage message = PeerMessageForm.Read(ref reader, minPooledBytes);
            if (!reader.End)
            {
                throw new MalformedMessageException(
                    $"A peer message of {source.Length} bytes ends at offset {reader.Consumed} and has trailing "
                    + "bytes.");
            }

            return message;
        }
        catch (MessagePackSerializationException e)
        {
            throw new MalformedMessageException(
                $"A peer message of {source.Length} bytes can't be read: {e.Message}", e);
        }
    }
}
