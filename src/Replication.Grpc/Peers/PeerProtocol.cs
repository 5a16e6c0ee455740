using System.Buffers;
using MessagePack;
using Replication.Codecs;
using Replication.Grpc.Wire;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Identity;
using Replication.Transport;

namespace Replication.Grpc.Peers;

/// <summary>What the connections between nodes speak.</summary>
/// <remarks>
/// The dialler sends the preface, then frames as gRPC's: its hello, then peer messages (MessagePack). The other side
/// answers the hello with its own, or with a text that says why not and the end. An empty frame asks for a sign of life
/// and is answered with an empty frame, which comes without a question too while much arrives. Two connections of this
/// form lead to each peer, so that entries never delay votes and heartbeats.
/// If true follows the text of a refusal, two more frames come before the end: the hello, and a notice of the recovery
/// from lost nodes, which may be empty.
/// </remarks>
internal static class PeerProtocol
{
    /// <summary>A message may hold a batch of entries or a single larger one; nothing legal comes near this.</summary>
    public const int MessageBytesMax = 32 << 20;

    /// <summary>A hello or a refusal; nothing legal comes near this.</summary>
    public const int HelloBytesMax = 4 << 10;

    /// <summary>A notice lists every group that the cluster has ever had.</summary>
    public const int NoticeBytesMax = 4 << 20;

    private const int HelloFields = 11;

    /// <summary>Gets the first bytes of a dialler, by which the port tells it from a caller of the API.</summary>
    public static ReadOnlySpan<byte> Preface => "replication.v1.Peer\n"u8;

    /// <summary>Writes a hello.</summary>
    public static byte[] Write(in PeerHello hello, PeerStream stream)
    {
        ArrayBufferWriter<byte> output = new(64);
        StrictWriter writer = new(output);
        writer.WriteArrayHeader(HelloFields);
        writer.Write(hello.VersionMin);
        writer.Write(hello.VersionMax);
        writer.Write(hello.Identity.ClusterId.ToByteArray(bigEndian: true));
        writer.Write(hello.Identity.NodeId.Value);
        writer.Write(hello.Identity.DirectoryId.ToByteArray(bigEndian: true));
        writer.Write((int)stream);
        writer.WriteText(hello.Address.AbsoluteUri);
        writer.WriteText(hello.Founders);
        writer.Write(hello.Incarnation);
        writer.Write(hello.Boots.Count);
        writer.WriteArrayHeader(hello.Boots.Ids.Length);
        foreach (int id in hello.Boots.Ids)
        {
            writer.Write(id);
        }

        writer.Flush();
        return output.WrittenSpan.ToArray();
    }

    /// <summary>Puts a message into its frame.</summary>
    public static byte[] Frame(ReadOnlySpan<byte> message)
    {
        byte[] frame = new byte[MessageFrame.HeaderBytes + message.Length];
        MessageFrame.WriteHeader(frame, message.Length);
        message.CopyTo(frame.AsSpan(MessageFrame.HeaderBytes));
        return frame;
    }

    /// <summary>Writes why a dialler is refused.</summary>
    public static byte[] WriteRefusal(string reason, bool hasNotice = false)
    {
        ArrayBufferWriter<byte> output = new(256);
        StrictWriter writer = new(output);
        writer.WriteText(reason);
        if (hasNotice)
        {
            writer.Write(true);
        }

        writer.Flush();
        return output.WrittenSpan.ToArray();
    }

    /// <summary>Reads a hello; later versions may add fields behind the known ones.</summary>
    /// <exception cref="MalformedMessageException">It isn't one.</exception>
    /// <exception cref="PeerRefusedException">It is a refusal.</exception>
    public static (PeerHello Hello, PeerStream Stream) Read(ReadOnlySequence<byte> message)
    {
        try
        {
            StrictReader reader = new(message);
            if (reader.NextMessagePackType == MessagePackType.String)
            {
                throw new PeerRefusedException(reader.ReadString() ?? "no reason given")
                {
                    HasNotice = !reader.End && reader.NextCode == MessagePackCode.True,
                };
            }

            int fields = reader.ReadArrayHeader();
            if (fields >= HelloFields)
            {
                (int versionMin, int versionMax) = (reader.ReadInt32(), reader.ReadInt32());
                NodeIdentity identity = new(
                    new Guid(reader.ReadBytesSpan(), bigEndian: true),
                    new NodeId(reader.ReadInt32()),
                    new Guid(reader.ReadBytesSpan(), bigEndian: true));
                int stream = reader.ReadInt32();
                Uri address = AddressOf(reader.ReadString());
                string founders = reader.ReadString() ?? string.Empty;
                int incarnation = reader.ReadInt32();
                PeerHello hello = new(
                    versionMin, versionMax, identity, address, founders, incarnation, ReadBoots(ref reader));
                return Enum.IsDefined((PeerStream)stream)
                    ? (hello, (PeerStream)stream)
                    : throw new MalformedMessageException($"The peer handshake names unknown stream {stream}.");
            }
        }
        catch (Exception e) when (e is MessagePackSerializationException or ArgumentException)
        {
            throw new MalformedMessageException("The peer handshake is malformed: " + e.Message, e);
        }

        throw new MalformedMessageException("The peer handshake is too short.");
    }

    private static BootHistory ReadBoots(ref StrictReader reader)
    {
        int count = reader.ReadInt32();
        int[] ids = new int[reader.ReadArrayHeader()];
        for (int i = 0; i < ids.Length; i++)
        {
            ids[i] = reader.ReadInt32();
        }

        return new BootHistory(count, [.. ids]);
    }

    private static Uri AddressOf(string? text) => Uri.TryCreate(text, UriKind.Absolute, out Uri? address)
        ? address
        : throw new MalformedMessageException($"The peer handshake has the invalid address '{text}'.");
}
