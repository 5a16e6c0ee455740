using Replication.Hosting;
using Replication.StateMachines;
using Replication.Storage.Engine.Checkpoints;
using Replication.Storage.Files;
using Replication.Storage.Manifests;
using Replication.Storage.Shipping;
using Replication.Storage.Tables;

namespace Replication.Storage.Engine.States;

/// <summary>Writes the state of an engine as a snapshot file, and fills the engine from one.</summary>
/// <param name="engine">The engine.</param>
/// <param name="files">Where the snapshot files are.</param>
/// <param name="kind">Whose state it is.</param>
internal sealed class KeyValueStateFiles(IKeyValueEngine engine, IFileSystem files, KeyValueStateKind kind)
{
    /// <summary>The path whose installation returns the built-in engine to its own newest checkpoint.</summary>
    public const string OwnCheckpoint = ":checkpoint";

    /// <summary>Gets the decoder of the metadata in a format 2 state; null if the owner cannot use one.</summary>
    public Func<ReadOnlyMemory<byte>, IEngineMetadata>? DecodeMetadata { get; init; }

    /// <summary>Captures what is applied, to be written as a snapshot file.</summary>
    /// <exception cref="ArgumentException">A later entry is applied.</exception>
    public IBackgroundWork CaptureExport(
        LogId id, Func<ReadOnlyMemory<byte>> attachment, string path, long reserveBytes)
    {
        IKeyValueSnapshot state = engine.CaptureLastingSnapshot();
        if (state.Id.Index > id.Index)
        {
            state.Dispose();
            throw new ArgumentException($"The last applied entry is {state.Id}, not {id}.", nameof(id));
        }

        return new StagedWork(
            $"The export of entry {id}",
            () =>
            {
                // What the state holds back, old values and parts of logs, may go as soon as it is written.
                using (state)
                {
                    SnapshotFile.TryWrite(
                        files, path, id, attachment(), reserveBytes,
                        file => KeyValueStateForm.Write(file, kind, state));
                }
            },
            () => { });
    }

    /// <summary>Begins to fill the engine from a snapshot file.</summary>
    /// <param name="path">The file.</param>
    /// <param name="check">Takes entry and attachment before anything is changed.</param>
    /// <param name="completed">Called once the engine holds the new state.</param>
    public IBackgroundWork CaptureInstall(
        string path, Action<LogId, ReadOnlyMemory<byte>>? check, Action? completed = null)
    {
        IKeyValueInstallation installation = engine.CaptureInstall();
        (installation as StateInstallation)?.IsLog = kind == KeyValueStateKind.Log;
        if (path == OwnCheckpoint)
        {
            return CaptureReload((StateInstallation)installation, check, completed);
        }

        return new StagedWork(
            $"The installation of {path}",
            () => SnapshotFile.Read(files, path, (id, attachment, state) =>
            {
                if (ShippedManifestFile.TryRead(attachment, state) is { } manifest)
                {
                    InstallFiles(installation, path, manifest, check);
                    return;
                }

                check?.Invoke(id, attachment);
                KeyValueStateReader reader = new(state, path, kind, id);
                if (reader.Metadata is { } encoded)
                {
                    IEngineMetadata metadata = DecodeMetadata?.Invoke(encoded) ?? throw new NewerFormatException(
                        $"{path} holds a store with revisions (format 2). Use the built-in engine on this node.");
                    ((StateInstallation)installation).Metadata = metadata;
                }

                InstallRecords(installation, id, attachment, reader, path);
            }),
            () =>
            {
                installation.Completed();
                completed?.Invoke();
            });
    }

    private void InstallRecords(
        IKeyValueInstallation installation, LogId id, ReadOnlyMemory<byte> attachment, KeyValueStateReader reader,
        string path)
    {
        bool isRead = false;
        installation.Run(id, reader.Timestamp, attachment, Records());
        if (!isRead)
        {
            throw new ReplicationException(
                $"{engine.GetType().Name} installed snapshot {path} without reading all its records, so its state is "
                + "incomplete. Make IKeyValueInstallation.Run enumerate them to the end, and replace this node.");
        }

        IEnumerable<KeyValueRecord> Records()
        {
            foreach (KeyValueRecord record in reader.Records())
            {
                yield return record;
            }

            isRead = true;
        }
    }

    private StagedWork CaptureReload(
        StateInstallation installation, Action<LogId, ReadOnlyMemory<byte>>? check, Action? completed) => new(
        "The return to the checkpoint",
        () =>
        {
            Manifest own = installation.Reload();
            installation.Metadata = own.Metadata.IsEmpty ? null : DecodeMetadata!(own.Metadata);
            check?.Invoke(own.Id, AttachmentTables.Read(own.Attachment));
        },
        installation.Completed + completed);

    private void InstallFiles(
        IKeyValueInstallation installation, string path, byte[] encoded, Action<LogId, ReadOnlyMemory<byte>>? check)
    {
        if (engine is not LsmEngine { Store.Folder: TableFolder folder } || installation is not StateInstallation next)
        {
            throw new NewerFormatException($"{path} lists table files. Use the built-in engine on this node.");
        }

        Manifest manifest = ManifestForm.Read(encoded, folder, next.Generation);
        next.Metadata = manifest.Metadata.IsEmpty ? null : DecodeMetadata!(manifest.Metadata);
        StagedFiles.Install(folder, FilePath.Parent(path), manifest, () =>
        {
            check?.Invoke(manifest.Id, AttachmentTables.Read(manifest.Attachment));
            next.Commit(manifest);
        });
    }
}
