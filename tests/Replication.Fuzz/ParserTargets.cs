using System.Buffers.Binary;
using Replication.Errors;
using Replication.Hosting;
using Replication.StateMachines;
using Replication.Storage.Engine;
using Replication.Storage.Engine.Snapshots;
using Replication.Storage.Files;
using Replication.Storage.Manifests;
using Replication.Storage.Tables;

namespace Replication.Fuzz;

/// <summary>Gives an engine arbitrary bytes with valid checksums, as its manifest or as its tables. Then it reads,
/// writes and compacts. Any exception that leaves <see cref="Run"/> is a finding.</summary>
internal sealed class ParserTargets
{
    private const int MaxSteps = 200;
    private const long MaxAllocatedBytes = 2L * TableFormat.MaxBlockBytes;

    private readonly SampleState _sample = new();

    public byte[] SeedOf(string target)
    {
        if (target == "table")
        {
            return [.. _sample.Tables.SelectMany(table => table.Bytes)];
        }

        // One more checkpoint adds an inline table, and no file.
        using LsmEngine engine = SampleState.Open(_sample.Copy(), inlineBytes: 256);
        engine.IsCompactedByOwner = true;
        engine.CaptureCheckpoint(engine.CheckpointId, new byte[1]).Run();
        return ManifestForm.Write(engine.Store.Current).ToArray();
    }

    /// <summary>Returns the damage that the engine reported; null if it accepted the input.</summary>
    public StorageCorruptedException? Run(string target, byte[] input)
    {
        InMemoryFileSystem files = _sample.Copy();
        if (target == "table")
        {
            OverwriteTables(files, input);
        }
        else
        {
            AtomicFile.Write(files, SampleState.ManifestPath, ManifestForm.Version, input);
        }

        long before = GC.GetAllocatedBytesForCurrentThread();
        StorageCorruptedException? damage;
        try
        {
            using LsmEngine engine = SampleState.Open(files);
            Read(engine);
            Rewrite(engine);
            Read(engine);
            damage = engine.Store.Folder.Damage;
        }
        catch (StorageCorruptedException error)
        {
            damage = error;
        }

        Invariant.Check(GC.GetAllocatedBytesForCurrentThread() - before < MaxAllocatedBytes, "allocation is bounded");
        return damage;
    }

    private static void Read(LsmEngine engine)
    {
        using EngineSnapshot state = engine.CaptureApplied();
        for (int key = 0; key < SampleState.Keys; key += 3)
        {
            state.TryGet(SampleState.KeyOf(key), out _);
            state.Find(KeySpace.System, StreamBounds.KeyOf(key / 2));
        }

        foreach (KeySpace space in Enum.GetValues<KeySpace>())
        {
            Stack<ReadOnlyMemory<byte>> keys = new();
            foreach (Row row in state.Rows(space, default, default))
            {
                Invariant.Check(keys.Count == 0 || row.Key.Span.SequenceCompareTo(keys.Peek().Span) > 0, "keys rise");
                Invariant.Check(state.RecordOf(row).Value.Length == row.ValueBytes, "a value has its row's length");
                keys.Push(row.Key);
            }

            foreach (Row row in state.Rows(space, default, default, reverse: true))
            {
                Invariant.Check(row.Key.Span.SequenceEqual(keys.Pop().Span), "both directions have the same keys");
            }
        }
    }

    private static void Rewrite(LsmEngine engine)
    {
        engine.IsCompactedByOwner = true;
        engine.Write(KeySpace.User, new(SampleState.KeyOf(6), default, IsDelete: true), default);
        engine.Write(KeySpace.User, new(SampleState.KeyOf(12), new byte[1], IsDelete: false), default);
        using (EngineSnapshot state = engine.CaptureApplied())
        {
            long last = Math.Max(0, state.BoundsOf(KeySpace.System).Next - 1);
            engine.Trim(KeySpace.System, 0, last);
            engine.Append(KeySpace.System, last, [1], default);
        }

        IBackgroundWork work = engine.CaptureCheckpoint(engine.CheckpointId, default);
        work.Run();
        work.Completed();
        for (int steps = 0; engine.Compactor.IsDue; steps++)
        {
            Invariant.Check(steps < MaxSteps, "compaction ends");
            engine.Compactor.Step();
            engine.Refresh();
        }
    }

    // The input is all files in sequence. What it lacks, and the headers, stay as they were.
    private void OverwriteTables(InMemoryFileSystem files, ReadOnlySpan<byte> input)
    {
        foreach (SampleTable table in _sample.Tables)
        {
            int taken = Math.Min(input.Length, table.Bytes.Length);
            byte[] bytes = [.. input[..taken], .. table.Bytes.AsSpan(taken)];
            input = input[taken..];
            foreach ((int offset, int length) in table.Blocks)
            {
                Span<byte> block = bytes.AsSpan(offset, length);
                BinaryPrimitives.WriteUInt64LittleEndian(
                    block[^sizeof(ulong)..], TableFormat.ChecksumOf(block[..^sizeof(ulong)], table.Number, offset));
            }

            using IFile file = files.Open(table.Path, FileOpenMode.Existing);
            file.Write(TableFormat.HeaderBytes, bytes.AsSpan(TableFormat.HeaderBytes));
        }
    }
}
