using System.Buffers;
using Replication.Hosting;
using Replication.StateMachines;
using Replication.Storage.Files;

namespace Replication.Storage.Snapshots;

/// <summary>A user's state machine with its checkpoints in snapshot files: restored when opened, written beside the
/// applies.</summary>
/// <remarks>
/// A checkpoint is written under another name, synced, renamed, its directory synced; only then do older files go. So
/// there is a whole
/// snapshot at every moment, and damage in the newest is damage to something that was durable: it is refused, and never
/// made up for by an older one, because the log before the newest may be gone.
/// </remarks>
internal sealed class SnapshotFileCheckpoints : ICheckpointedStateMachine
{
    private readonly IStateMachine _machine;
    private readonly IFileSystem _files;
    private readonly string _directory;
    private LogId _applied;
    private bool _isBusy;
    private bool _isReplaced;

    /// <summary>Restores a machine from the newest snapshot, if there is one.</summary>
    /// <param name="machine">A fresh machine; owned from now on.</param>
    /// <param name="files">Where the snapshots are.</param>
    /// <param name="directory">Their directory; created if needed.</param>
    /// <exception cref="StorageCorruptedException">The newest snapshot is damaged.</exception>
    public SnapshotFileCheckpoints(IStateMachine machine, IFileSystem files, string directory)
    {
        _machine = machine;
        _files = files;
        _directory = directory;
        FilePath.CreateDurableDirectory(files, directory);
        RemoveUnfinished();
        string? newest = files.List(directory).LastOrDefault(SnapshotFileFormat.IsSnapshot);
        if (newest is not null)
        {
            string path = FilePath.Combine(directory, newest);
            SnapshotFile.Read(files, path, (id, attachment, state) =>
            {
                MachineRestore.Run(machine, state, $"snapshot {path}");
                TakeUp(id, attachment);
            });

            // A process that died after the rename may have left the name undurable, and older files, and log, are
            // given up behind it.
            files.SyncDirectory(directory);
            CheckpointBytes = LengthOf(newest);
            RemoveOthers(newest);
        }
    }

    /// <summary>Gets what decides <see cref="AddsData"/>. Without it, every command may add data.</summary>
    public Func<ReadOnlyMemory<byte>, bool>? DataRule { get; init; }

    /// <inheritdoc/>
    public LogId CheckpointId { get; private set; }

    /// <inheritdoc/>
    public ReadOnlyMemory<byte> CheckpointAttachment { get; private set; }

    /// <inheritdoc/>
    public long CheckpointBytes { get; private set; }

    /// <inheritdoc/>
    public bool AddsData(ReadOnlyMemory<byte> command) => DataRule?.Invoke(command) ?? true;

    /// <inheritdoc/>
    public void Apply(in ApplyContext context, ReadOnlySpan<byte> command, IBufferWriter<byte> result)
    {
        if (_isReplaced)
        {
            throw new InvalidOperationException($"Entry {context.Id} can't be applied while the state is replaced.");
        }

        _applied = context.Id;
        _machine.Apply(context, command, result);
    }

    /// <inheritdoc/>
    public IBackgroundWork CaptureCheckpoint(LogId id, ReadOnlyMemory<byte> attachment)
    {
        Capture capture = new(this);
        return new StagedWork(
            $"The checkpoint of entry {id}",
            () =>
            {
                string unfinished = UnfinishedPathOf(id);
                capture.Write(unfinished, id, attachment, reserveBytes: 0);
                MakeNewest(unfinished, id);
            },
            () =>
            {
                capture.End();
                CheckpointId = id;
                CheckpointAttachment = attachment;
            });
    }

    /// <inheritdoc/>
    public IBackgroundWork CaptureExport(
        LogId id, ReadOnlyMemory<byte> attachment, string path, long reserveBytes)
    {
        Capture capture = new(this);
        return new StagedWork(
            $"The export of entry {id}", () => capture.Write(path, id, attachment, reserveBytes), capture.End);
    }

    /// <inheritdoc/>
    public IBackgroundWork CaptureInstall(string path, Action<LogId, ReadOnlyMemory<byte>>? check = null)
    {
        CheckIdle();
        _isBusy = true;
        _isReplaced = true;
        LogId last = _applied.Index > CheckpointId.Index ? _applied : CheckpointId;
        (LogId Id, ReadOnlyMemory<byte> Attachment) found = default;
        return new StagedWork(
            $"The installation of {path}",
            () => found = Install(path, last, check),
            () =>
            {
                _isBusy = false;
                _isReplaced = false;
                TakeUp(found.Id, found.Attachment);
            });
    }

    /// <inheritdoc/>
    public void Dispose() => (_machine as IDisposable)?.Dispose();

    private void TakeUp(LogId id, ReadOnlyMemory<byte> attachment)
    {
        CheckpointId = id;
        CheckpointAttachment = attachment;
        _applied = id;
    }

    private void CheckIdle()
    {
        if (_isBusy)
        {
            throw new InvalidOperationException("Another checkpoint, export or installation is already in progress.");
        }
    }

    // The copy is whole, and the machine has taken its state up, before it gets a name that counts.
    private (LogId Id, ReadOnlyMemory<byte> Attachment) Install(
        string path, LogId last, Action<LogId, ReadOnlyMemory<byte>>? check)
    {
        (LogId Id, ReadOnlyMemory<byte> Attachment) found = default;
        SnapshotFile.Read(_files, path, (id, attachment, state) =>
        {
            if (id.Index <= last.Index)
            {
                throw new ArgumentException(
                    $"{path} holds the state of entry {id}; the one here is of entry {last} already.", nameof(path));
            }

            check?.Invoke(id, attachment);
            SnapshotFile.Write(_files, UnfinishedPathOf(id), id, attachment, state.CopyTo);
            found = (id, attachment);
        });
        string unfinished = UnfinishedPathOf(found.Id);
        SnapshotFile.Read(
            _files, unfinished, (_, _, state) => MachineRestore.Run(_machine, state, $"snapshot {path}"));
        MakeNewest(unfinished, found.Id);
        return found;
    }

    private string UnfinishedPathOf(LogId id) =>
        FilePath.Combine(_directory, SnapshotFileFormat.UnfinishedNameOf(id));

    private void MakeNewest(string unfinished, LogId id)
    {
        string name = SnapshotFileFormat.NameOf(id);
        _files.Rename(unfinished, FilePath.Combine(_directory, name));
        _files.SyncDirectory(_directory);
        CheckpointBytes = LengthOf(name);
        RemoveOthers(name);
    }

    private long LengthOf(string name)
    {
        using IFile file = _files.Open(FilePath.Combine(_directory, name), FileOpenMode.Existing);
        return file.Length;
    }

    private void RemoveUnfinished()
    {
        foreach (string name in _files.List(_directory))
        {
            if (SnapshotFileFormat.IsUnfinished(name))
            {
                _files.Delete(FilePath.Combine(_directory, name));
            }
        }
    }

    private void RemoveOthers(string newest)
    {
        bool isRemoved = false;
        foreach (string name in _files.List(_directory))
        {
            if (SnapshotFileFormat.IsSnapshot(name) && name != newest)
            {
                _files.Delete(FilePath.Combine(_directory, name));
                isRemoved = true;
            }
        }

        if (isRemoved)
        {
            _files.SyncDirectory(_directory);
        }
    }

    /// <summary>One snapshot on its way to a file. Tells the machine's errors from the disk's.</summary>
    private sealed class Capture
    {
        private readonly SnapshotFileCheckpoints _owner;
        private readonly IStateMachineSnapshot? _snapshot;
        private readonly Exception? _error;

        public Capture(SnapshotFileCheckpoints owner)
        {
            owner.CheckIdle();
            (_owner, owner._isBusy) = (owner, true);
            try
            {
                _snapshot = owner._machine.CaptureSnapshot();
            }
            catch (Exception error)
            {
                _error = error;
            }
        }

        /// <exception cref="SnapshotWriterException">The machine threw. No file is left.</exception>
        public void Write(string path, LogId id, ReadOnlyMemory<byte> attachment, long reserveBytes)
        {
            if (_error is not null)
            {
                throw new SnapshotWriterException(_error, End);
            }

            try
            {
                SnapshotFile.TryWrite(_owner._files, path, id, attachment, reserveBytes, WriteState);
            }
            catch (SnapshotWriterException)
            {
                _owner._files.Delete(path);
                throw;
            }
        }

        public void End()
        {
            _snapshot?.Dispose();
            _owner._isBusy = false;
        }

        private void WriteState(Stream destination)
        {
            try
            {
                _snapshot!.WriteTo(destination);
            }
            catch (Exception error) when (destination is SnapshotFileWriter { HasFailed: false })
            {
                throw new SnapshotWriterException(error, End);
            }
        }
    }
}
