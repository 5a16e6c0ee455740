using Replication.Errors;
using Replication.Hosting;
using Replication.Storage.Manifests;

namespace Replication.Storage.Engine.Checkpoints;

/// <summary>Replaces an engine's state by committing a manifest of the next generation.</summary>
/// <param name="store">The durable state.</param>
/// <param name="applied">The last entry that the old state holds.</param>
/// <param name="appliedTime">The log time of the old state.</param>
/// <param name="completed">Has the engine continue at the new state.</param>
internal sealed class StateInstallation(
    ManifestStore store, LogId applied, HybridTimestamp appliedTime, Action<StateInstallation> completed)
    : IKeyValueInstallation
{
    private volatile bool _isDurable;

    /// <summary>Gets or sets the metadata of the new state; set before it is written.</summary>
    public IEngineMetadata? Metadata { get; set; }

    /// <summary>Gets or sets whether it is the state of a log.</summary>
    public bool IsLog { get; set; }

    public long Generation { get; } = store.Current.Generation + 1;

    public int AttachmentBytes { get; private set; }

    public void Run(
        LogId id, HybridTimestamp timestamp, ReadOnlyMemory<byte> attachment, IEnumerable<KeyValueRecord> records)
    {
        CheckOrder(id, timestamp);
        Manifest empty = new()
        {
            Generation = Generation,
            Id = id,
            Timestamp = timestamp,
            Format = Metadata?.Format ?? 1,
            Metadata = Metadata?.Encode(),
            Attachment = AttachmentTables.Write(store.Folder, Generation, attachment.Span),
        };
        Commit(StateImport.Write(store.Folder, empty, records, IsLog));
    }

    /// <summary>Installs a manifest whose files are in place under <see cref="Generation"/>, and synced.</summary>
    public void Commit(Manifest manifest)
    {
        CheckOrder(manifest.Id, manifest.Timestamp);
        Invariant.Check(manifest.Generation == Generation, "an installed state has the next generation");
        AttachmentBytes = AttachmentTables.Measure(manifest.Attachment);
        store.Commit(_ => manifest);
        _isDurable = true;
    }

    /// <summary>Installs the engine's own checkpoint, whose damaged file is intact again.</summary>
    public Manifest Reload()
    {
        store.Folder.ForgetDamage();
        AttachmentBytes = AttachmentTables.Measure(store.Current.Attachment);
        _isDurable = true;
        return store.Current;
    }

    public void Completed()
    {
        if (!_isDurable)
        {
            throw new InvalidOperationException("An installation is completed once, after its work has succeeded.");
        }

        _isDurable = false;
        completed(this);
    }

    // A repair may replace a damaged state by that of the same entry.
    private void CheckOrder(LogId id, HybridTimestamp timestamp)
    {
        if (id.Index < applied.Index || (id.Index == applied.Index && store.Folder.Damage is null)
            || timestamp < appliedTime)
        {
            throw new ArgumentException(
                $"The state of entry {id} at {timestamp.Value} cannot replace that of entry {applied} at "
                + $"{appliedTime.Value}: a state never goes back.",
                nameof(id));
        }
    }
}
