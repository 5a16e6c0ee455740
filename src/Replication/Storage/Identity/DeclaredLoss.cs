using System.Buffers;
using System.Collections.Immutable;
using MessagePack;
using Replication.Codecs;
using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.Storage.Files;

namespace Replication.Storage.Identity;

/// <summary>Why a node has stopped: a recovery has given it up.</summary>
/// <param name="Recovery">The recovery's number.</param>
/// <param name="Sender">The survivor that said so.</param>
/// <param name="Survivors">All survivors that this node knows.</param>
/// <param name="WritesBeyondCut">The groups in which this node may have writes that the survivors lack; null if the
/// recovery had no plan yet.</param>
internal sealed record LossStop(
    long Recovery, NodeId Sender, ImmutableSortedSet<NodeId> Survivors, IReadOnlyList<string>? WritesBeyondCut)
{
    private const int MaxNames = 10;

    /// <summary>Says what has happened, and what the node holds.</summary>
    public string Describe(NodeId node) =>
        $"Node {node} was declared lost by recovery {Recovery}, which node {Sender} has reported, so it no longer "
        + "serves. Its data is kept. " + WritesBeyondCut switch
        {
            null => "The recovery had no plan yet, so this node may have writes that the survivors lack.",
            [] => "It has no writes beyond the recovery's cut.",
            var names => "It has writes beyond the recovery's cut, which the survivors lack, in: "
                + string.Join(", ", names.Take(MaxNames))
                + (names.Count > MaxNames ? $" and {names.Count - MaxNames} more groups." : "."),
        };

    /// <summary>Says the same, and what to do.</summary>
    public string Explain(NodeId node) => $"{Describe(node)} "
        + (WritesBeyondCut is [] ? "" : "To save them, see 'Nodes that return' under 'Recovery' in the manual. ")
        + "To rejoin, start the node with an empty directory, and run 'replication node add ADDRESS'. Only if the "
        + "recovery was a mistake, run 'replication override-stop'.";
}

/// <summary>The file in which a node remembers that it was declared lost. Earlier releases ignore it.</summary>
/// <param name="Stop">Why the node must not run; null if it may.</param>
/// <param name="Overridden">The survivors whose notices an operator has overridden.</param>
internal sealed record DeclaredLoss(LossStop? Stop, ImmutableSortedSet<NodeId> Overridden)
{
    public const string FileName = "declared-lost";
    private const int FormatVersion = 1;

    public static DeclaredLoss None { get; } = new(null, []);

    /// <summary>Reads the file. One from before a quorum recovery is void.</summary>
    /// <exception cref="StorageCorruptedException">The file is damaged.</exception>
    public static DeclaredLoss Read(IFileSystem files, int incarnation) =>
        files.List(string.Empty).Contains(FileName)
        && Decode(AtomicFile.Read(files, FileName, FormatVersion)) is var (writtenIn, loss) && writtenIn == incarnation
            ? loss
            : None;

    /// <exception cref="MessagePackSerializationException">The bytes are malformed.</exception>
    public static (int Incarnation, DeclaredLoss Loss) Decode(ReadOnlyMemory<byte> content)
    {
        StrictReader reader = new(content);
        int incarnation = reader.ReadInt32();
        LossStop? stop = reader.TryReadNil() ? null
            : new(reader.ReadInt64(), ReadNode(ref reader), ReadNodes(ref reader), ReadNames(ref reader));
        DeclaredLoss loss = new(stop, ReadNodes(ref reader));
        return reader.End
            ? (incarnation, loss)
            : throw new MessagePackSerializationException($"The file '{FileName}' has trailing bytes.");
    }

    /// <summary>Lets the node run again, whatever the same survivors say later.</summary>
    public DeclaredLoss Override() => new(null, Overridden.Union(Stop?.Survivors ?? []));

    /// <summary>Replaces the file durably.</summary>
    public void Write(IFileSystem files, int incarnation) =>
        AtomicFile.Write(files, FileName, FormatVersion, Encode(incarnation));

    public byte[] Encode(int incarnation)
    {
        ArrayBufferWriter<byte> buffer = new();
        StrictWriter writer = new(buffer);
        writer.Write(incarnation);
        if (Stop is null)
        {
            writer.WriteNil();
        }
        else
        {
            writer.Write(Stop.Recovery);
            writer.Write(Stop.Sender.Value);
            WriteNodes(ref writer, Stop.Survivors);
            WriteNames(ref writer, Stop.WritesBeyondCut);
        }

        WriteNodes(ref writer, Overridden);
        writer.Flush();
        return buffer.WrittenSpan.ToArray();
    }

    private static void WriteNodes(ref StrictWriter writer, ImmutableSortedSet<NodeId> nodes)
    {
        writer.WriteArrayHeader(nodes.Count);
        foreach (NodeId node in nodes)
        {
            writer.Write(node.Value);
        }
    }

    private static NodeId ReadNode(ref StrictReader reader) => new((int)reader.ReadInRange(0, int.MaxValue));

    private static ImmutableSortedSet<NodeId> ReadNodes(ref StrictReader reader)
    {
        var nodes = new NodeId[reader.ReadArrayHeader()];
        for (int i = 0; i < nodes.Length; i++)
        {
            nodes[i] = ReadNode(ref reader);
        }

        return [.. nodes];
    }

    private static void WriteNames(ref StrictWriter writer, IReadOnlyList<string>? names)
    {
        if (names is null)
        {
            writer.WriteNil();
            return;
        }

        writer.WriteArrayHeader(names.Count);
        foreach (string name in names)
        {
            writer.WriteText(name);
        }
    }

    private static string[]? ReadNames(ref StrictReader reader)
    {
        string[]? names = reader.TryReadNil() ? null : new string[reader.ReadArrayHeader()];
        for (int i = 0; i < names?.Length; i++)
        {
            names[i] = reader.ReadString() ?? "";
        }

        return names;
    }
}
