using System.Buffers;
using System.IO.Hashing;
using Replication.Hosting;
using Replication.Storage.Caching;
using Replication.Storage.Engine;
using Replication.Storage.Manifests;
using Replication.Storage.Tables;

namespace Replication.Storage.Migration;

/// <summary>Reads the tables of a directory without opening an engine, which would change it.</summary>
internal sealed class StoredTables(IFileSystem files, string directory) : IDisposable
{
    private const int BufferBytes = 256 << 10;

    private readonly TableFolder _folder = new(files, directory, new BlockCache(64 << 10, maxOpenFiles: 64), new());

    /// <summary>Lists the live rows of the logical state, and all records of its segments, in no set order.</summary>
    public static IEnumerable<KeyValueRecord> ReadRows(Manifest manifest)
    {
        Dictionary<long, Table> tables = manifest.AllTables.ToDictionary(table => table.Info.Number);
        for (KeySpace space = KeySpace.User; space <= KeySpace.Staging; space++)
        {
            TableTree tree = manifest.Trees[(int)space];
            IEnumerable<Table[]> runs = tree.Runs.Select(run => run.Tables).Prepend(tree.Segments);
            using MergeCursor rows = new(
                [.. runs.Where(run => run.Length > 0).Select(run => new TableCursor(run, false, ReadMode.Uncached))],
                reverse: false);
            for (bool hasRow = rows.Seek(default); hasRow; hasRow = rows.MoveNext())
            {
                if (Row.Read(space, Block.NewEntry(rows.Key, rows.Content), out Row row) == Lookup.Found)
                {
                    ReadOnlyMemory<byte> value = row.HasAddress ? ReadApart(row, tables) : row.Stored;
                    yield return new(row.Key, value, row.Index, row.Timestamp)
                    {
                        Space = space,
                        Revisions = row.Revisions,
                    };
                }
            }
        }
    }

    /// <inheritdoc cref="ManifestStore.Read"/>
    public Manifest? ReadManifest() => ManifestStore.Read(_folder);

    /// <summary>Compares all bytes of a table, as the disk has them, with the hash in the manifest.</summary>
    /// <exception cref="StorageCorruptedException">It is missing or damaged.</exception>
    public void CheckHash(Table table)
    {
        if (!table.Info.IsInline)
        {
            // The first read reports a missing file, or a wrong length, as damage.
            table.ReadUnverified(0, stackalloc byte[1]);
            using IFile file = files.Open(table.Path, FileOpenMode.Existing);
            file.DropCache();
        }

        XxHash3 hash = new();
        byte[] buffer = ArrayPool<byte>.Shared.Rent(BufferBytes);
        for (int offset = 0; offset < table.Info.Length; offset += BufferBytes)
        {
            Span<byte> part = buffer.AsSpan(0, Math.Min(BufferBytes, table.Info.Length - offset));
            table.ReadUnverified(offset, part);
            hash.Append(part);
        }

        ArrayPool<byte>.Shared.Return(buffer);
        if (hash.GetCurrentHashAsUInt64() != table.Info.Hash)
        {
            throw table.Damaged(0, "the file does not match its hash in the manifest, which covers all its bytes");
        }
    }

    public void Dispose() => _folder.Close();

    private static byte[] ReadApart(in Row row, Dictionary<long, Table> tables)
    {
        var address = ValueAddress.AtEndOf(row.Stored.Span);
        using BlockLease value = tables[address.File].Read(address.Block, ReadMode.Uncached);
        return value.Bytes.ToArray();
    }
}
