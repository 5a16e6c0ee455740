using Replication.Primitives;
using Replication.Raft.Primitives;
using Replication.Storage.Engine.Values;

namespace Replication.Storage.Engine.Checkpoints;

/// <summary>Writes a state from another node behind everything in the value log, then a checkpoint for which all
/// before it is void: that file is the switch.</summary>
/// <param name="owner">Takes the state up at the end.</param>
/// <param name="values">Writes the value log.</param>
/// <param name="files">Writes the checkpoint file.</param>
/// <param name="before">The checkpoint before, with the last applied entry.</param>
/// <param name="directory">The value log's directory, for errors.</param>
internal sealed class StateInstallation(
    CopyOnWriteEngine owner, ValueLogWriter values, CheckpointFiles files, Checkpoint before, string directory)
    : IKeyValueInstallation
{
    private volatile bool _isDone;

    /// <summary>Gets the checkpoint; durable once the work has run.</summary>
    public Checkpoint Result { get; private set; } = null!;

    /// <summary>Gets the new state, as an opening would have built it.</summary>
    public ValueLogRestore State { get; private set; } = null!;

    /// <summary>Gets the address in the value log below which nothing of the new state lies.</summary>
    public long FirstAddress { get; private set; }

    /// <summary>Gets or sets the metadata of the new state; set before it is written.</summary>
    public IEngineMetadata? Metadata { get; set; }

    /// <inheritdoc/>
    public void Run(
        LogId id, HybridTimestamp timestamp, ReadOnlyMemory<byte> attachment, IEnumerable<KeyValueRecord> records)
    {
        if (id.Index <= before.Id.Index || timestamp < before.Timestamp)
        {
            throw new ArgumentException(
                $"The state of entry {id} at {timestamp.Value} can't replace that of entry {before.Id} at "
                + $"{before.Timestamp.Value}: a state never goes back.",
                nameof(id));
        }

        Checkpoint draft = new()
        {
            Sequence = before.Sequence + 1,
            Id = id,
            Timestamp = timestamp,
            EndAddress = long.MaxValue,
            Attachment = attachment.ToArray(),
            Metadata = Metadata?.Encode(),
            Format = Metadata?.Format ?? 1,
        };
        State = new ValueLogRestore(draft, directory);
        (FirstAddress, long end, long last) = values.Write(records, State);
        State.TakeRest();
        Result = draft with
        {
            EndAddress = end,
            LastRecordAddress = last,
            LiveKeys = State.LiveKeys,
            Voids = [new AddressRange(0, FirstAddress)],
        };
        files.Write(Result);
        _isDone = true;
    }

    /// <inheritdoc/>
    public void Completed()
    {
        if (!_isDone)
        {
            throw new InvalidOperationException("An installation is completed only after its work has run well.");
        }

        owner.Land(this);
    }
}
