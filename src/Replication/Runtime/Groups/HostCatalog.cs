using System.Collections.Concurrent;
using Replication.Cluster.Record;
using Replication.Hosting;
using Replication.Raft;
using Replication.Storage.Identity;

namespace Replication.Runtime;

/// <summary>What this node knows of groups that were created or removed while it ran. Callable from any thread; one
/// change of a group at a time.</summary>
internal sealed class HostCatalog
{
    private readonly IFileSystem _files;
    private readonly ConcurrentDictionary<string, GroupRecord> _records = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<GroupId, GroupRecord> _removed = [];
    private readonly ConcurrentDictionary<GroupId, GroupRecord> _placed = [];
    private readonly ConcurrentDictionary<GroupId, string> _names = [];

    /// <summary>Reads what is noted, and finishes what a crash interrupted.</summary>
    /// <param name="directory">The data directory.</param>
    /// <param name="isReadOnly">Whether to leave interrupted work unfinished.</param>
    /// <exception cref="StorageCorruptedException">A file is damaged.</exception>
    public HostCatalog(DataDirectory directory, bool isReadOnly = false)
    {
        _files = directory.View;
        foreach (GroupRecord found in GroupCatalog.Read(_files))
        {
            GroupRecord record = found;
            if (!isReadOnly && directory.IsRecoveryDue && found is { Founders: not null, IsPlaced: false })
            {
                // This node goes on alone, also in a group that nothing was written to yet.
                record = found with { Founders = new Membership(directory.Founders.Select(self => self.InGroup())) };
                GroupCatalog.Write(_files, record);
            }

            if (!isReadOnly && directory.IsRecoveryDue && found is { IsSeeded: true, IsPlaced: false })
            {
                record = record with { IsSeeded = false };
                GroupCatalog.Write(_files, record);
            }

            Note(record);
        }

        if (!isReadOnly)
        {
            GroupCatalog.DeleteStates(_files, _removed.Values);
        }

        Vote = CatalogVote.Read(_files, directory.Incarnation);
        Saved = SavedRecord.Read(_files, directory.Incarnation);
    }

    /// <summary>Gets the group of the replicated catalog; null if this node has none.</summary>
    public GroupRecord? Replicated { get; private set; }

    /// <summary>Gets this node's vote on founding the replicated catalog, as of the start.</summary>
    public CatalogVote Vote { get; }

    /// <summary>Gets the state of the replicated catalog that this node had saved before its start.</summary>
    public SavedRecord Saved { get; }

    /// <summary>Gets the groups that are there.</summary>
    public IEnumerable<GroupRecord> Groups => _records.Values.Where(record => !record.IsRemoved);

    /// <summary>Gets the groups that were removed.</summary>
    public IReadOnlySet<GroupId> Removed => _removed.Keys.ToHashSet();

    /// <summary>Gets the placed groups that have moved away. They do not hold their names.</summary>
    public IEnumerable<GroupRecord> Freed => _placed.Values.Where(record => record.IsFreed);

    /// <summary>Gets the groups that were removed or have moved away.</summary>
    public IEnumerable<GroupRecord> Gone =>
        _removed.Concat(_placed).Select(each => each.Value).Where(record => !record.HasReplica);

    /// <summary>Gets how many placed groups this node has a replica of.</summary>
    public int PlacedCount => _placed.Count(each => !each.Value.IsFreed);

    /// <summary>Finds a placed group that is here or was freed; null for any other.</summary>
    public GroupRecord? Find(GroupId group) => _placed.GetValueOrDefault(group);

    public bool IsFreed(GroupId group) => Find(group) is { IsFreed: true };

    /// <summary>Gets what is noted of a name; null if nothing is.</summary>
    public GroupRecord? Find(string name) => _records.GetValueOrDefault(name);

    /// <summary>Gets whether a group was removed.</summary>
    public bool IsRemoved(GroupId group) => _removed.ContainsKey(group);

    /// <summary>Gets the name that has an identity; null if none has.</summary>
    public string? NameOf(GroupId group) => _names.GetValueOrDefault(group);

    /// <summary>Takes an identity for a name; that of a removed group stays taken.</summary>
    /// <param name="group">The identity.</param>
    /// <param name="name">The name.</param>
    /// <returns>Whose it is: another name if that came first.</returns>
    public string Claim(GroupId group, string name) => _names.GetOrAdd(group, name);

    /// <summary>Notes a group, durably.</summary>
    /// <param name="record">What it is from now on.</param>
    public void Write(GroupRecord record)
    {
        GroupCatalog.Write(_files, record);
        Note(record);
    }

    private void Note(GroupRecord record)
    {
        if (NameOf(record.Id) is { } former && former != record.Name && Find(former)?.Id == record.Id)
        {
            _records.TryRemove(former, out _);
        }

        if (record.IsCatalog)
        {
            Replicated = record;
        }
        else if (record.IsFreed)
        {
            if (Find(record.Name)?.Id == record.Id)
            {
                _records.TryRemove(record.Name, out _);
            }
        }
        else if (!record.IsRemoved || Find(record.Name) is not { IsRemoved: false } live || live.Id == record.Id)
        {
            // The replicated catalog reuses names, so a removed group may have a successor.
            _records[record.Name] = record;
        }

        _names[record.Id] = record.Name;
        if (record.IsRemoved)
        {
            _removed[record.Id] = record;
            _placed.TryRemove(record.Id, out _);
        }
        else if (record.IsPlaced)
        {
            _placed[record.Id] = record;
        }
    }
}
