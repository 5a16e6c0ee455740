using Replication.Errors;
using Replication.Storage.Engine.Checkpoints;
using Replication.Storage.Files;
using Replication.Storage.Records;

namespace Replication.Storage.Engine;

/// <summary>Opens engines that keep keys in a copy-on-write tree and values in an append-only log.</summary>
/// <param name="sizes">Gives the sizes of the value log in a directory; null for 4 MiB pages, two of them in memory,
/// and 64 MiB segments.</param>
/// <param name="beside">Does an act on another thread and gives what waits for its end; null where there is
/// none.</param>
internal sealed class CopyOnWriteEngineFactory(
    Func<string, RecordLogOptions>? sizes = null, Func<Action, Action>? beside = null)
    : IKeyValueEngineFactory
{
    private const int PagesInMemoryBits = 1;

    /// <inheritdoc/>
    public IKeyValueEngine Open(IFileSystem files, IRecordLogFactory records, string directory,
        KeyValueEngineOptions options)
    {
        ArgumentNullException.ThrowIfNull(files);
        ArgumentNullException.ThrowIfNull(records);
        ArgumentException.ThrowIfNullOrEmpty(directory);
        ArgumentNullException.ThrowIfNull(options);
        string valueDirectory = FilePath.Combine(directory, "values");
        CheckpointFiles checkpoints = new(files, directory);
        Checkpoint checkpoint = checkpoints.ReadNewest() ?? Create(files, checkpoints, directory, valueDirectory);
        RecordLogOptions logOptions = sizes?.Invoke(valueDirectory) ?? DefaultSizes(valueDirectory);
        ValueLogRestore restore = new(checkpoint, valueDirectory, beside);
        IRecordLog log = records.Open(files, logOptions, restore, out RecordLogReport report);
        try
        {
            restore.Finish(log.BeginAddress, log.TailAddress, report);
            checkpoint = checkpoint with { Voids = VoidsOf(checkpoint, log, restore.HasRecordsBeyond) };
            return new CopyOnWriteEngine(files, options, logOptions, checkpoints, checkpoint, log, restore);
        }
        catch
        {
            log.Dispose();
            throw;
        }
    }

    /// <summary>Refuses a value log that has lost the checkpoint beside it: there is one from the first moment
    /// on.</summary>
    /// <param name="files">Where the files are.</param>
    /// <param name="directory">The engine's directory, without a checkpoint.</param>
    /// <param name="valueDirectory">That of its value log.</param>
    /// <exception cref="StorageCorruptedException">There is one.</exception>
    public static void RequireNoValues(IFileSystem files, string directory, string valueDirectory)
    {
        if (files.List(valueDirectory).Count > 0)
        {
            throw new StorageCorruptedException(
                directory,
                0,
                $"there is a value log in '{valueDirectory}' but no checkpoint. "
                    + StorageCorruptedException.WhatToDo);
        }
    }

    private static RecordLogOptions DefaultSizes(string directory)
    {
        RecordLogOptions standard = new() { Directory = directory };
        return new RecordLogOptions { Directory = directory,
            MemorySizeBits = standard.PageSizeBits + PagesInMemoryBits };
    }

    private static Checkpoint Create(IFileSystem files, CheckpointFiles checkpoints, string directory,
        string valueDirectory)
    {
        RequireNoValues(files, directory, valueDirectory);
        FilePath.CreateDurableDirectory(files, directory);
        Checkpoint empty = new() { Sequence = 0 };
        checkpoints.Write(empty);
        return empty;
    }

    private static List<AddressRange> VoidsOf(Checkpoint checkpoint, IRecordLog log, bool hasRecordsBeyond)
    {
        List<AddressRange> voids = [.. checkpoint.Voids.Where(range => range.To > log.BeginAddress)];
        if (hasRecordsBeyond)
        {
            voids.Add(new AddressRange(checkpoint.EndAddress, log.TailAddress));
        }

        return voids;
    }
}
