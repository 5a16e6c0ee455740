using Replication.Cluster.Levels;
using Replication.Hosting;
using Replication.Kv.Machine;
using Replication.Log.Links;
using Replication.Log.Machine;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Encrypting;
using Replication.Storage.Identity;
using Replication.Storage.Migration;
using Replication.Storage.Records;
using Replication.Storage.Snapshots;
using Replication.Storage.Wal;

namespace Replication.Runtime;

/// <summary>Infers the kind of a group from its checkpoint and its commands, where no kind is recorded.</summary>
internal sealed class GroupKindEvidence
{
    private readonly ReplicaHostDefinition _definition;
    private readonly CommandShapes _commands = new();

    /// <summary>Reads the write-ahead log once for all groups.</summary>
    public GroupKindEvidence(ReplicaHostDefinition definition)
    {
        _definition = definition;
        try
        {
            RecordLogCheck.Run(Files, DirectoryLayout.Log, log => EncryptedRecordLog.Decrypting(Files, log, _commands));
        }
        catch (ReplicationException error) when (error is StorageCorruptedException or DataDirectoryException)
        {
            // A custom record log may have another format. Real damage is reported when the host opens the log.
        }
    }

    private IFileSystem Files => _definition.Directory.View;

    /// <summary>Gets the kinds that may have written the group's data: none if it has no data, several if the data is
    /// ambiguous or an earlier release let several kinds write to it.</summary>
    public SortedSet<GroupKind> KindsOf(GroupId group)
    {
        string directory = DirectoryLayout.StateOf(group);
        IReadOnlyList<string> names = Files.List(directory);
        SortedSet<GroupKind> kinds = [.. _commands.Of(group)];
        KeyShapes keys = new();
        using StoredTables stored = new(Files, directory);
        if (!StorageConversion.IsBuiltIn(_definition, directory))
        {
            if (!names.All(name => SnapshotFileFormat.IsSnapshot(name) || SnapshotFileFormat.IsUnfinished(name)))
            {
                ReadCustomEngine(directory, keys);
            }

            if (keys.Kinds.Count == 0 && kinds.Count > 0)
            {
                // The commands of a custom machine can look like any others.
                kinds.Add(GroupKind.StateMachine);
            }
        }
        else if (LegacyState.Find(Files, directory) is { } old)
        {
            old.Scan((_, _, key, value) => keys.Add(key, value));
        }
        else if (stored.ReadManifest() is { } manifest)
        {
            foreach (KeyValueRecord record in StoredTables.ReadRows(manifest))
            {
                keys.Add(record.Key.Span, record.Value.Span);
            }
        }
        else if (kinds.Count > 0)
        {
            // The built-in engine writes a checkpoint before its first command, so it has not run here.
            kinds = [GroupKind.StateMachine];
        }

        kinds.UnionWith(keys.Kinds);
        if (names.Any(SnapshotFileFormat.IsSnapshot))
        {
            kinds.Add(GroupKind.StateMachine);
        }

        return kinds;
    }

    // Only the engine can read its own files.
    private void ReadCustomEngine(string directory, KeyShapes keys)
    {
        using IKeyValueEngine engine = _definition.Engines.Open(
            _definition.Directory.FilesFor(isBuiltIn: false), new SegmentRecordLogFactory(), directory,
            _definition.Options.Engine);
        using IKeyValueSnapshot state = engine.CaptureSnapshot();
        foreach (KeyValueRecord record in state.Scan(default, default))
        {
            keys.Add(record.Key.Span, record.Value.Span);
        }
    }

    /// <summary>A log stores its bounds and its records, and nothing else.</summary>
    private sealed class KeyShapes
    {
        private static readonly byte RecordPrefix = LogKeys.OfRecord(1)[0];
        private bool _hasBounds;
        private bool _hasRecord;
        private bool _hasOther;

        public List<GroupKind> Kinds =>
            _hasBounds && _hasOther ? [GroupKind.KeyValueStore, GroupKind.ReplicatedLog]
            : _hasBounds ? [GroupKind.ReplicatedLog]
            : _hasRecord || _hasOther ? [GroupKind.KeyValueStore]
            : [];

        public void Add(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
        {
            bool isBounds = key.SequenceEqual(LogKeys.Bounds.Span) && value.Length == LogKeys.BoundsBytes
                && LogBounds.Read(value) is { FirstStored: >= 1 } bounds
                && bounds.FirstStored <= bounds.First && bounds.First <= bounds.Next;
            bool isRecord = key.Length == LogKeys.RecordKeyBytes && key[0] == RecordPrefix;
            _hasBounds |= isBounds;
            _hasRecord |= isRecord;
            _hasOther |= !isBounds && !isRecord;
        }
    }

    private sealed class CommandShapes : IRecordVisitor
    {
        private readonly HashSet<(GroupId, GroupKind)> _seen = [];

        public IEnumerable<GroupKind> Of(GroupId group) =>
            Enum.GetValues<GroupKind>().Where(kind => _seen.Contains((group, kind)));

        public void Visit(long address, ReadOnlySpan<byte> payload)
        {
            WalOperation operation = WalRecord.Read(payload);
            if (operation is { Kind: WalOperationKind.Entry or WalOperationKind.Copy, Entry.Kind: EntryKind.Command }
                && !operation.IsSplit
                && CommandEnvelope.TryReadKnown(
                    payload[WalRecord.EntryHeadBytes..].ToArray(), out CommandEnvelope envelope,
                    out ReadOnlyMemory<byte> command)
                && envelope.Kind is CommandKind.Command or CommandKind.SessionCommand)
            {
                _seen.Add((operation.Group, ShapeOf(command.Span)));
            }
        }

        private static GroupKind ShapeOf(ReadOnlySpan<byte> command) => command switch
        {
            [LogCommandCodec.Version, (byte)LogCommandKind.Append or (byte)LogCommandKind.Trim, _, ..] =>
                GroupKind.ReplicatedLog,

            // The operations of a store are a MessagePack array: fixarray, array 16 or array 32.
            [KeyValueFormat.Version, (>= 0x90 and <= 0x9f) or 0xdc or 0xdd, ..] => GroupKind.KeyValueStore,
            _ when LogUpkeep.TryRead(command) is not null => GroupKind.ReplicatedLog,
            _ when LogBatch.TryRead(command, out _)
                || (LogControl.IsOne(command) && LogControl.TryRead(command) is not null) => GroupKind.ReplicatedLog,
            [>= GroupFormat.Upgraded, ..] when StoreCommand.TryRead(command.ToArray(), out StoreCommand header)
                && header is { NeedsUpgrade: true, IsKnown: true } => GroupKind.KeyValueStore,
            [StoreCommand.Format, _, _, _, _, _, ..] => GroupKind.KeyValueStore,
            _ => GroupKind.StateMachine,
        };
    }
}
