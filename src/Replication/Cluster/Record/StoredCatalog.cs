using Replication.Hosting;
using Replication.Raft.Primitives;
using Replication.StateMachines;
using Replication.Storage.Encrypting;
using Replication.Storage.Files;
using Replication.Storage.Identity;
using Replication.Storage.Records;
using Replication.Storage.Snapshots;
using Replication.Storage.Wal;

namespace Replication.Cluster.Record;

/// <summary>Reads the catalog of a stopped node as a quorum recovery would leave it: with every entry applied.
/// </summary>
internal static class StoredCatalog
{
    /// <param name="files">A locked data directory without damage.</param>
    public static GroupRecord[] ListPlacedGroups(IFileSystem files)
    {
        if (GroupCatalog.Read(files).FirstOrDefault(group => group.IsCatalog) is not { } catalog)
        {
            return [];
        }

        CatalogMachine machine = new();
        LogIndex applied = default;
        foreach (string path in SnapshotsOf(files, catalog.Id))
        {
            SnapshotFile.Read(files, path, (id, _, state) =>
            {
                if (id.Index >= applied)
                {
                    applied = id.Index;
                    machine.RestoreSnapshot(state);
                }
            });
        }

        GroupLog? log = null;
        RecordLogCheck.Run(files, DirectoryLayout.Log, options =>
            EncryptedRecordLog.Decrypting(files, options, log = new GroupLog(catalog.Id, new WalReplay(options))));
        foreach (byte[] payload in log?.CommandsAfter(applied) ?? [])
        {
            if (CommandEnvelope.TryRead(payload, out _, out ReadOnlyMemory<byte> command))
            {
                machine.Apply(command);
            }
        }

        return [.. machine.State.Groups.Values.Select(change => change.Group).Where(group => group.IsPlaced)];
    }

    private static IEnumerable<string> SnapshotsOf(IFileSystem files, GroupId group)
    {
        string state = DirectoryLayout.StateOf(group);
        if (files.List(state).LastOrDefault(SnapshotFileFormat.IsSnapshot) is { } newest)
        {
            yield return FilePath.Combine(state, newest);
        }

        string received = DirectoryLayout.SnapshotsOf(group);
        if (files.List(received).Contains(DirectoryLayout.ReceivedSnapshot))
        {
            yield return FilePath.Combine(received, DirectoryLayout.ReceivedSnapshot);
        }
    }

    // Replays the records of one group, and keeps their payloads.
    private sealed class GroupLog(GroupId group, WalReplay replay) : IRecordVisitor
    {
        private readonly Dictionary<long, byte[]> _records = [];

        public void Visit(long address, ReadOnlySpan<byte> payload)
        {
            if (WalRecord.Read(payload).Group == group)
            {
                replay.Visit(address, payload);
                _records[address] = payload.ToArray();
            }
        }

        public IEnumerable<byte[]> CommandsAfter(LogIndex applied) =>
            from entry in replay.Recovered.GetValueOrDefault(@group)?.Entries ?? []
            where entry.Id.Index > applied && entry.Kind == EntryKind.Command
            select _records[entry.Location.Address][WalRecord.EntryHeadBytes..];
    }
}
