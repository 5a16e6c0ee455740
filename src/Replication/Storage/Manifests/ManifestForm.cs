using System.Buffers;
using MessagePack;
using Replication.Codecs;
using Replication.Storage.Files;
using Replication.Storage.Tables;

namespace Replication.Storage.Manifests;

/// <summary>The content of a manifest file, in MessagePack. <see cref="AtomicFile"/> adds version and checksum.
/// </summary>
internal static class ManifestForm
{
    public const int Version = 1;
    public const string FileName = "manifest";

    /// <summary>The version of a manifest whose segments use value files. The encoding is the same.</summary>
    public const int AdoptingVersion = 3;

    /// <summary>The version of a manifest that also has the two indexes of a purge.</summary>
    public const int PurgingVersion = 4;

    /// <summary>Gets what a file of this name may be.</summary>
    public static ReadOnlySpan<int> Versions => [Version, DropMark.Version, AdoptingVersion, PurgingVersion];

    public static int VersionOf(Manifest manifest) => HasPurge(manifest) ? PurgingVersion
        : Array.Exists(manifest.Trees, tree => Array.Exists(tree.Segments, segment => segment.UsesValueFiles))
            ? AdoptingVersion
            : Version;

    public static ReadOnlyMemory<byte> Write(Manifest manifest, int expectedBytes = 0)
    {
        ArrayBufferWriter<byte> buffer = new(expectedBytes + 1);
        StrictWriter writer = new(buffer);
        long[] purge = HasPurge(manifest) ? [manifest.PurgeIndex, manifest.PurgedIndex] : [];
        NumberList.Write(ref writer,
        [
            manifest.Generation, manifest.LastNumber, manifest.Id.Term.Value, manifest.Id.Index.Value,
            manifest.Timestamp.Value, manifest.Format, manifest.IsSwapped ? 1 : 0, manifest.LargestValueBytes,
            manifest.IndexFloor, manifest.IndexedOffset, .. purge,
        ]);
        writer.Write(manifest.Metadata.Span);
        WriteTables(ref writer, manifest.Attachment);
        WriteTables(ref writer, manifest.ValueFiles);
        foreach (TableTree tree in manifest.Trees)
        {
            (long keys, long keyBytes, long valueBytes, long recordBytes) = tree.Counts;
            NumberList.Write(ref writer, tree.Bounds.First, tree.Bounds.Next, keys, keyBytes, valueBytes, recordBytes);
            WriteTables(ref writer, tree.Segments);
            writer.WriteArrayHeader(tree.Runs.Length);
            foreach (SortedRun run in tree.Runs)
            {
                writer.Write(run.Level);
                WriteTables(ref writer, run.Tables);
            }
        }

        writer.Flush();
        return buffer.WrittenMemory;
    }

    /// <summary>Decodes a manifest. It opens no file.</summary>
    /// <param name="content">What <see cref="Write"/> returned.</param>
    /// <param name="folder">Where its tables are.</param>
    /// <param name="generation">The generation under which they are there, if not the recorded one.</param>
    /// <exception cref="StorageCorruptedException">It is malformed.</exception>
    public static Manifest Read(ReadOnlyMemory<byte> content, TableFolder folder, long? generation = null)
    {
        StrictReader reader = new(content);
        try
        {
            long[] head = ReadNumbers(ref reader, 10, optional: 2);
            long own = generation ?? head[0];
            Table Open(TableInfo info) => new(folder, own, info, folder.Register());
            Manifest manifest = new()
            {
                Generation = own,
                LastNumber = head[1],
                Id = new LogId(new Term(head[2]), new LogIndex(head[3])),
                Timestamp = new HybridTimestamp(head[4]),
                Format = checked((int)head[5]),
                IsSwapped = head[6] != 0,
                LargestValueBytes = checked((int)head[7]),
                IndexFloor = head[8],
                IndexedOffset = head[9],
                PurgeIndex = head.ElementAtOrDefault(10),
                PurgedIndex = head.ElementAtOrDefault(11),
                Metadata = reader.ReadBytesArray(),
                Attachment = ReadTables(ref reader, Open),
                ValueFiles = ReadTables(ref reader, Open),
            };
            for (int i = 0; i < Manifest.TreeCount; i++)
            {
                manifest.Trees[i] = ReadTree(ref reader, Open);
            }

            ManifestCheck.Run(manifest);
            return reader.End ? manifest : throw new MessagePackSerializationException("It has trailing bytes.");
        }
        catch (Exception error)
            when (error is MessagePackSerializationException or OverflowException or InvalidDataException)
        {
            throw new StorageCorruptedException(
                FilePath.Combine(folder.Directory, FileName),
                reader.Consumed,
                $"the manifest is malformed: {error.Message} {StorageCorruptedException.WhatToDo}");
        }
    }

    private static bool HasPurge(Manifest manifest) => manifest.PurgeIndex + manifest.PurgedIndex > 0;

    private static void WriteTables(ref StrictWriter writer, Table[] tables)
    {
        writer.WriteArrayHeader(tables.Length);
        foreach (Table table in tables)
        {
            if (table.FileBytes == 0)
            {
                WriteTable(ref writer, table.Info);
            }
            else
            {
                writer.WriteRaw(table.Listing ??= Encode(table.Info));
            }
        }
    }

    private static byte[] Encode(TableInfo info)
    {
        ArrayBufferWriter<byte> buffer = new();
        StrictWriter writer = new(buffer);
        WriteTable(ref writer, info);
        writer.Flush();
        return buffer.WrittenSpan.ToArray();
    }

    private static void WriteTable(ref StrictWriter writer, TableInfo info)
    {
        NumberList.Write(
            ref writer, info.Number, info.Length, info.Root.Offset, info.Root.Length, info.Filter.Offset,
            info.Filter.Pages, info.Filter.PageBytes, info.Rows, info.Tombstones, info.RowBytes, info.MeanOffset);
        writer.Write(info.Hash);
        writer.Write(info.FirstKey);
        writer.Write(info.LastKey);
        writer.Write(info.Inline);
        writer.WriteArrayHeader(info.ValueUses.Length);
        foreach ((long file, long bytes) in info.ValueUses)
        {
            NumberList.Write(ref writer, file, bytes);
        }
    }

    private static TableTree ReadTree(ref StrictReader reader, Func<TableInfo, Table> open)
    {
        long[] numbers = ReadNumbers(ref reader, 6);
        TableTree tree = new()
        {
            Bounds = new(numbers[0], numbers[1]),
            Counts = new(numbers[2], numbers[3], numbers[4], numbers[5]),
            Segments = ReadTables(ref reader, open),
            Runs = new SortedRun[reader.ReadArrayHeader()],
        };
        for (int i = 0; i < tree.Runs.Length; i++)
        {
            tree.Runs[i] = new((int)reader.ReadInRange(0, TableTree.BottomLevel), ReadTables(ref reader, open));
        }

        return tree;
    }

    private static Table[] ReadTables(ref StrictReader reader, Func<TableInfo, Table> open)
    {
        var tables = new Table[reader.ReadArrayHeader()];
        for (int i = 0; i < tables.Length; i++)
        {
            long[] numbers = ReadNumbers(ref reader, 11);
            TableInfo info = checked(new TableInfo
            {
                Number = numbers[0],
                Length = (int)numbers[1],
                Root = new((int)numbers[2], (int)numbers[3]),
                Filter = new((int)numbers[4], (int)numbers[5], (int)numbers[6]),
                Rows = numbers[7],
                Tombstones = numbers[8],
                RowBytes = numbers[9],
                MeanOffset = numbers[10],
                Hash = reader.ReadUInt64(),
                FirstKey = reader.ReadBytesArray(),
                LastKey = reader.ReadBytesArray(),
                Inline = reader.ReadBytesArray(),
                ValueUses = new (long, long)[reader.ReadArrayHeader()],
            });
            for (int use = 0; use < info.ValueUses.Length; use++)
            {
                numbers = ReadNumbers(ref reader, 2);
                info.ValueUses[use] = (numbers[0], numbers[1]);
            }

            tables[i] = open(info);
        }

        return tables;
    }

    private static long[] ReadNumbers(ref StrictReader reader, int count, int optional = 0)
    {
        long[] numbers = NumberList.Read(ref reader);
        return (numbers.Length == count || numbers.Length == count + optional)
            && !Array.Exists(numbers, long.IsNegative)
            ? numbers
            : throw new MessagePackSerializationException($"Expected {count} numbers that are not negative.");
    }
}
