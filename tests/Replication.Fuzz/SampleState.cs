using System.Buffers.Binary;
using System.Globalization;
using Replication.Hosting;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Manifests;
using Replication.Storage.Tables;

namespace Replication.Fuzz;

/// <summary>A small engine directory with every kind of file, block and row.</summary>
internal sealed class SampleState
{
    public const string Directory = "engine";
    public const string ManifestPath = Directory + "/" + ManifestForm.FileName;
    public const int Keys = 20;

    private readonly InMemoryFileSystem _files = new();

    public SampleState()
    {
        using LsmEngine engine = Open(_files);
        for (int round = 1; round <= 3; round++)
        {
            LogId id = new(new Term(1), new LogIndex(round));
            engine.Apply(new ApplyContext(id, new HybridTimestamp(round)), []);
            for (int key = 0; key < Keys; key += round * round)
            {
                KeyValueMutation mutation = new(KeyOf(key), ValueOf(key), IsDelete: round == 3 && key == 9);
                engine.Write(KeySpace.User, mutation, new(1, round, round, key));
            }

            engine.Append(KeySpace.System, 2 * round, ValueOf(round), default);
            engine.Append(KeySpace.System, (2 * round) + 1, ValueOf(6), default);
            engine.Write(KeySpace.Local, new(KeyOf(0), default, IsDelete: false), default);
            IBackgroundWork work = engine.CaptureCheckpoint(id, ValueOf(5));
            work.Run();
            work.Completed();
            engine.IsCompactedByOwner = round == 2;
        }

        Tables = [.. engine.Store.Current.AllTables.Where(table => !table.Info.IsInline).Select(Describe)];
    }

    public SampleTable[] Tables { get; }

    public static byte[] KeyOf(int number) =>
        [.. number.ToString("'k'00", CultureInfo.InvariantCulture).Select(letter => (byte)letter)];

    public static LsmEngine Open(IFileSystem files, int inlineBytes = 0) =>
        (LsmEngine)new LsmEngineFactory(TableSizes.Tiny with { BlockBytes = 64, InlineBytes = inlineBytes })
            .Open(files, new SegmentRecordLogFactory(), Directory, new() { ValueCacheBytesMax = 16 << 10 });

    public byte[] Read(string path)
    {
        using IFile file = _files.Open(path, FileOpenMode.Existing);
        byte[] bytes = new byte[file.Length];
        file.Read(0, bytes);
        return bytes;
    }

    public InMemoryFileSystem Copy() => _files.CrashClone();

    private static byte[] ValueOf(int key) => [.. Enumerable.Repeat((byte)key, key % 6 == 0 ? 250 : key == 7 ? 90 : 3)];

    // A block ends where its checksum matches.
    private SampleTable Describe(Table table)
    {
        byte[] bytes = Read(table.Path);
        List<BlockHandle> blocks = [];
        for (int start = TableFormat.HeaderBytes, end = start; end + sizeof(ulong) <= bytes.Length; end++)
        {
            if (BinaryPrimitives.ReadUInt64LittleEndian(bytes.AsSpan(end))
                == TableFormat.ChecksumOf(bytes.AsSpan(start..end), table.Info.Number, start))
            {
                end += sizeof(ulong);
                blocks.Add(new(start, end - start));
                start = end;
            }
        }

        return new(table.Path, table.Info.Number, bytes, blocks);
    }
}

internal sealed record SampleTable(string Path, long Number, byte[] Bytes, List<BlockHandle> Blocks);
