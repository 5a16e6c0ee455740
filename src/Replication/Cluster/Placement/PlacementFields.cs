using System.Buffers;
using MessagePack;
using Replication.Cluster.Levels;
using Replication.Cluster.Placement.Planning;
using Replication.Codecs;
using Replication.Raft.Primitives;

namespace Replication.Cluster.Placement;

/// <summary>The MessagePack form of the values that placement's states, commands and packets share.</summary>
internal static class PlacementFields
{
    private const byte Version = 1;
    public const byte RecordVersion = 2;
    private const byte StandbyVersion = 3;
    private const byte GuardedVersion = 4;

    public delegate void Writer<in T>(ref StrictWriter writer, T value);

    public delegate T Reader<out T>(ref StrictReader reader);

    /// <summary>Writes the format version and a value. Release 0.3 refuses what <paramref name="needsRecord"/>.
    /// </summary>
    public static byte[] Encode<T>(T value, Writer<T> write, bool needsRecord = false) =>
        Encode(value, write, needsRecord ? ClusterLevel.Record : ClusterLevel.None);

    /// <summary>Writes a value in the version of a level, which older releases refuse.</summary>
    public static byte[] Encode<T>(T value, Writer<T> write, ClusterLevel level)
    {
        ArrayBufferWriter<byte> buffer = new();
        StrictWriter writer = new(buffer);
        writer.Write(level switch
        {
            < ClusterLevel.Record => Version,
            ClusterLevel.Record => RecordVersion,
            ClusterLevel.Standby => StandbyVersion,
            _ => GuardedVersion,
        });
        write(ref writer, value);
        writer.Flush();
        return buffer.WrittenSpan.ToArray();
    }

    /// <exception cref="NewerFormatException">A later release wrote the bytes.</exception>
    /// <exception cref="MessagePackSerializationException">The bytes are malformed.</exception>
    public static T Decode<T>(ReadOnlyMemory<byte> bytes, Reader<T> read)
    {
        StrictReader reader = new(bytes);
        if (reader.ReadByte() is not (>= Version and <= GuardedVersion) and var version)
        {
            throw new NewerFormatException(
                $"Placement data has format {version}; this release reads up to {GuardedVersion}. Upgrade this node.");
        }

        T value = read(ref reader);
        return reader.End ? value : throw Malformed("trailing bytes");
    }

    public static void WriteList<T>(ref StrictWriter writer, IReadOnlyCollection<T> items, Writer<T> write)
    {
        writer.WriteArrayHeader(items.Count);
        foreach (T item in items)
        {
            write(ref writer, item);
        }
    }

    public static T[] ReadList<T>(ref StrictReader reader, Reader<T> read)
    {
        var items = new T[reader.ReadArrayHeader()];
        for (int at = 0; at < items.Length; at++)
        {
            items[at] = read(ref reader);
        }

        return items;
    }

    public static void WriteNumbers(ref StrictWriter writer, params scoped ReadOnlySpan<long> numbers)
    {
        foreach (long number in numbers)
        {
            writer.Write(number);
        }
    }

    public static void WriteNodes(ref StrictWriter writer, IReadOnlyCollection<NodeId> nodes) =>
        WriteList(ref writer, nodes, static (ref w, node) => w.Write(node.Value));

    public static NodeId[] ReadNodes(ref StrictReader reader)
    {
        NodeId[] nodes = ReadList(ref reader, ReadNode);
        return nodes.Distinct().Count() == nodes.Length ? nodes : throw Malformed("a node that is listed twice");
    }

    public static void WriteGroupIds(ref StrictWriter writer, IReadOnlyCollection<GroupId> groups) =>
        WriteList(ref writer, groups, static (ref w, group) => w.Write(group.Value));

    public static GroupId ReadGroupId(ref StrictReader reader) => new(reader.ReadInt64());

    public static NodeId ReadNode(ref StrictReader reader) => new((int)reader.ReadInRange(0, int.MaxValue));

    public static long ReadNumber(ref StrictReader reader) => reader.ReadInRange(0, long.MaxValue / 2);

    public static Term ReadTerm(ref StrictReader reader) => new(ReadNumber(ref reader));

    public static LogId ReadLogId(ref StrictReader reader) => new(ReadTerm(ref reader), new(ReadNumber(ref reader)));

    public static MoveCause ReadCause(ref StrictReader reader) =>
        (MoveCause)reader.ReadInRange(0, (long)MoveCause.Placing);

    public static string ReadName(ref StrictReader reader) =>
        reader.ReadString() is { Length: > 0 and <= 128 } name ? name : throw Malformed("a bad name");

    public static MessagePackSerializationException Malformed(string what) => new($"Placement data has {what}.");
}
