using Replication.Fuzz;
using Replication.Hosting;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Files;
using Replication.Storage.Manifests;
using Replication.Storage.Tables;

namespace Replication.Tests.Storage.Engine;

/// <summary>Damage gives an error that names the file. It never gives a wrong value, and never "absent".</summary>
[Trait("Size", "Large")]
public sealed class EngineDamageTests
{
    private readonly SampleState _sample = new();
    private readonly string[] _intact;

    public EngineDamageTests()
    {
        using LsmEngine engine = SampleState.Open(_sample.Copy());
        _intact = [.. Reads(engine)];
    }

    [Fact]
    public void Every_flipped_byte_is_detected()
    {
        foreach (string path in _sample.Tables.Select(table => table.Path).Append(SampleState.ManifestPath))
        {
            byte[] bytes = _sample.Read(path);
            for (int at = 0; at < bytes.Length; at++)
            {
                AssertDetected(path, file => file.Write(at, [(byte)(bytes[at] ^ (1 << (at % 8)))]));
            }
        }
    }

    [Fact]
    public void A_valid_block_in_another_place_or_file_is_detected()
    {
        (SampleTable Table, BlockHandle Block)[] blocks =
            [.. _sample.Tables.SelectMany(table => table.Blocks.Select(block => (table, block)))];
        var pairs = (
            from source in blocks
            from target in blocks
            where source != target && source.Block.Length == target.Block.Length
            select (source, target)).ToList();
        Assert.Contains(pairs, pair => pair.source.Table == pair.target.Table);
        Assert.Contains(pairs, pair => pair.source.Block == pair.target.Block);
        foreach (((SampleTable table, BlockHandle block), (SampleTable victim, BlockHandle place)) in pairs)
        {
            AssertDetected(
                victim.Path, file => file.Write(place.Offset, table.Bytes.AsSpan(block.Offset, block.Length)));
        }
    }

    [Fact]
    public void A_truncated_or_missing_file_is_detected()
    {
        foreach (string path in _sample.Tables.Select(table => table.Path).Append(SampleState.ManifestPath))
        {
            AssertDetected(path, damage: null);
            for (int length = _sample.Read(path).Length - 1; length >= 0; length -= 7)
            {
                AssertDetected(path, file => file.SetLength(length));
            }
        }
    }

    [Fact]
    public void A_manifest_of_a_newer_release_is_not_called_damage()
    {
        InMemoryFileSystem files = _sample.Copy();
        AtomicFile.Write(files, SampleState.ManifestPath, ManifestForm.Versions[^1] + 1, [1]);
        Assert.Throws<DataDirectoryException>(() => SampleState.Open(files));
    }

    [Theory]
    [InlineData("manifest")]
    [InlineData("table")]
    public void Malformed_content_with_valid_checksums_causes_no_other_error(string target)
    {
        ParserTargets targets = new();
        byte[] valid = targets.SeedOf(target);
        Assert.Null(targets.Run(target, valid));
        int malformed = 0;
        Assert.All(Enumerable.Range(0, 2_000), seed =>
        {
            Random random = new(seed);
            byte[] input = [.. valid];
            for (int edits = random.Next(1, 4); edits > 0; edits--)
            {
                ref byte edited = ref input[random.Next(input.Length)];
                int[] choices = [0, 0x7F, 0xFF, edited + 1, edited - 1, random.Next()];
                edited = (byte)choices[random.Next(choices.Length)];
            }

            string? error = targets.Run(target, input)?.Message;
            malformed += error?.Contains("malformed", StringComparison.Ordinal) == true ? 1 : 0;
        });
        Assert.InRange(malformed, 200, 1_950);
    }

    [Fact]
    public void A_block_that_is_cut_at_either_end_is_malformed()
    {
        BlockBuilder builder = new();
        builder.Add("a"u8, Payload.Tombstone);
        builder.Add("b"u8, Payload.Tombstone);
        byte[] block = builder.Finish().ToArray();
        TableInfo info = new() { Number = 1, Length = 100, Hash = 0, LastKey = [byte.MaxValue] };
        for (int cut = 0; cut <= block.Length; cut++)
        {
            Assert.Equal(cut == 0, BlockCheck.IsValid(block.AsSpan(cut), BlockKind.Data, TableContent.Rows, info));
            Assert.Equal(cut == 0, BlockCheck.IsValid(block.AsSpan(..^cut), BlockKind.Data, TableContent.Rows, info));
        }
    }

    private static IEnumerable<string> Reads(LsmEngine engine)
    {
        using EngineSnapshot state = engine.CaptureApplied();
        yield return Convert.ToHexString(engine.CheckpointAttachment.Span);
        for (int key = 0; key < SampleState.Keys; key++)
        {
            yield return state.Find(KeySpace.User, SampleState.KeyOf(key)) is { } found ? Describe(found) : "absent";
        }

        foreach (Row row in Enum.GetValues<KeySpace>().SelectMany(space => state.Rows(space, default, default)))
        {
            yield return Describe(row);
        }

        yield return "end";

        string Describe(Row row) => $"{Convert.ToHexString(row.Key.Span)} {row.Index} {row.Revisions.Mod} "
            + Convert.ToHexString(state.RecordOf(row).Value.Span);
    }

    private void AssertDetected(string path, Action<IFile>? damage)
    {
        InMemoryFileSystem files = _sample.Copy();
        if (damage is null)
        {
            files.Delete(path);
        }
        else
        {
            using IFile file = files.Open(path, FileOpenMode.Existing);
            damage(file);
        }

        StorageCorruptedException error = Assert.Throws<StorageCorruptedException>(() =>
        {
            using LsmEngine engine = SampleState.Open(files);
            Assert.True(Reads(engine).SequenceEqual(_intact), $"Damage in {path} was read as data.");

            // No read above needs the blocks of overwritten values.
            Table table = engine.Store.Current.AllTables.Single(table => table.Path == path);
            _sample.Tables.Single(sample => sample.Path == path).Blocks
                .ForEach(block => table.Read(block, ReadMode.Uncached).Dispose());
        });
        Assert.Contains(path, error.Message, StringComparison.Ordinal);
    }
}
