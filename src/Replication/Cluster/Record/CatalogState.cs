using System.Collections.Immutable;
using Replication.Cluster.Levels;
using Replication.Geo.State;
using Replication.Primitives;
using Replication.Storage.Identity;

namespace Replication.Cluster.Record;

/// <summary>A prefix of the catalog's committed changes. Of two states, the longer is the newer. Immutable.</summary>
internal sealed record CatalogState
{
    /// <summary>The most groups at one time. Each partition counts.</summary>
    public const int MaxGroups = 4096;

    /// <summary>The most creations in the life of a cluster. Removal records are kept forever.</summary>
    public const int MaxCreations = 65_536;

    public static CatalogState Empty { get; } = new();

    public ImmutableList<CatalogChange> Changes { get; private init; } = [];

    /// <summary>Gets the creations that no removal has followed, by group name.</summary>
    public ImmutableSortedDictionary<string, CatalogChange> Groups { get; private init; } =
        ImmutableSortedDictionary.Create<string, CatalogChange>(StringComparer.Ordinal);

    /// <summary>Gets the state machines and per-node groups, which no node creates unasked.</summary>
    public ImmutableDictionary<string, CatalogChange> Local { get; private init; } =
        ImmutableDictionary.Create<string, CatalogChange>(StringComparer.Ordinal);

    public ClusterLevel Level { get; private init; }

    public bool HasRecord => Level != ClusterLevel.None;

    /// <summary>Gets the groups that have a removal record.</summary>
    public ImmutableHashSet<GroupId> Removed { get; private init; } = [];

    /// <summary>Gets whether a placed group was ever created.</summary>
    public bool HasPlaced { get; private init; }

    private ImmutableDictionary<string, int> PartitionCounts { get; init; } =
        ImmutableDictionary.Create<string, int>(StringComparer.Ordinal);

    private ImmutableHashSet<string> DeletedNames { get; init; } = [];

    private ImmutableHashSet<GroupId> Created { get; init; } = [];

    private ImmutableDictionary<string, (int Epoch, bool IsRecorded)> Epochs { get; init; } =
        ImmutableDictionary.Create<string, (int, bool)>(StringComparer.Ordinal);

    private ImmutableDictionary<string, int> Floors { get; init; } =
        ImmutableDictionary.Create<string, int>(StringComparer.Ordinal);

    private ImmutableDictionary<GroupId, string> NewNames { get; init; } = [];

    private ImmutableDictionary<long, ImmutableList<CatalogChange>> Deletions { get; init; } = [];

    /// <summary>Gets the name that a node's group should have.</summary>
    public string NameOf(GroupRecord group) => NewNames.GetValueOrDefault(group.Id, group.Name);

    public bool WasRenamed(GroupId group) => NewNames.ContainsKey(group);

    /// <summary>Gets the name that a kept store had. Any other name is returned unchanged.</summary>
    public string OriginalOf(string name) => !KeptName.IsKept(name) ? name
        : Groups.GetValueOrDefault(FirstGroupOf(PartitionName.StoreOf(name)))?.Kept?.Store ?? KeptName.Trim(name);

    /// <summary>Finds the removals whose history has a <see cref="DeletedHistory.KeyOf"/>.</summary>
    public IEnumerable<CatalogChange> DeletionsOf(long key) => Deletions.GetValueOrDefault(key) ?? [];

    /// <summary>Finds the group of any kind that has a name, or the first partition.</summary>
    public CatalogChange? Find(string name) =>
        Groups.GetValueOrDefault(name) ?? GroupsOf(name).FirstOrDefault() ?? Local.GetValueOrDefault(name);

    /// <summary>Tells whether a store or log of a name was ever deleted.</summary>
    public bool WasDeleted(string name) => DeletedNames.Contains(name);

    /// <summary>Gets the lowest epoch that a restore or recovery allows a store; 0 for any.</summary>
    public int FloorOf(string name) => Floors.IsEmpty ? 0 : Math.Max(
        Floors.GetValueOrDefault(EpochFloors.AnyStore),
        Math.Max(Floors.GetValueOrDefault(name), Floors.GetValueOrDefault(PartitionName.StoreOf(name))));

    /// <summary>Gets the group of a store or log, or its partitions in order; nothing for any other name.</summary>
    public CatalogChange[] GroupsOf(string store) => PartitionCounts.TryGetValue(store, out int count)
        ? [.. PartitionName.GroupsOf(store, count).Select(Groups.GetValueOrDefault).OfType<CatalogChange>()]
        : Groups.TryGetValue(store, out CatalogChange? only) && !PartitionName.TryParse(store, out _) ? [only] : [];

    /// <summary>Gets about <paramref name="size"/> changes. The partitions of a store stay together, so that the
    /// receiver never knows half a store.</summary>
    public IReadOnlyList<CatalogChange> PageAt(int start, int size)
    {
        int end = Math.Min(start + size, Changes.Count);
        while (end < Changes.Count && PartitionName.TryParse(Changes[end].Group.Name, out var next) && next.Index > 0)
        {
            end++;
        }

        return Changes.GetRange(start, end - start);
    }

    /// <summary>Lists the floors, and those that follow from deleted stores. A name may appear twice.</summary>
    public IEnumerable<(string Store, int Floor)> ListFloors() =>
        Floors.Select(each => (each.Key, each.Value)).Concat(Epochs.Select(each => (each.Key, each.Value.Epoch + 1)));

    /// <summary>Gets the highest epoch of the stores that had a name, and whether the last removal recorded it.
    /// Otherwise it is a lower bound.</summary>
    public (int Epoch, bool IsRecorded) LastEpochOf(string name) =>
        Epochs.GetValueOrDefault(PartitionName.StoreOf(name));

    /// <summary>Decides whether a change may follow this state.</summary>
    public CatalogVerdict Judge(CatalogChange change)
    {
        if (change.Level != ClusterLevel.None)
        {
            return change.Level > Level ? CatalogVerdict.Accepted : CatalogVerdict.Obsolete;
        }

        if (change.Source == GroupSource.Rename)
        {
            return GroupRename.IsPossible(this, change) && !HasOtherLayout(change.Group.Name)
                ? CatalogVerdict.Accepted
                : CatalogVerdict.Obsolete;
        }

        if (change.Source != GroupSource.Created)
        {
            // The limits do not apply, because a node has the group already.
            bool isSame = Local.GetValueOrDefault(change.Group.Name) is not { } local || local.Group == change.Group;
            return isSame && Declarations.IsOpen(this, change.Group.Name, change.Source)
                ? CatalogVerdict.Accepted
                : CatalogVerdict.Obsolete;
        }

        if (change.Group.IsFloor)
        {
            return change.Group.Epoch > FloorOf(change.Group.Name) ? CatalogVerdict.Accepted : CatalogVerdict.Obsolete;
        }

        CatalogChange? present = Groups.GetValueOrDefault(change.Group.Name);
        if (change.Group.IsRemoved)
        {
            // By id, so that a repeated or delayed removal spares a newer group of the same name.
            return present?.Group.Id == change.Group.Id ? CatalogVerdict.Accepted : CatalogVerdict.Obsolete;
        }

        return present is not null || Created.Contains(change.Group.Id) ? CatalogVerdict.Obsolete
            : HasOtherLayout(change.Group.Name) ? CatalogVerdict.Obsolete
            : Groups.Count >= MaxGroups ? CatalogVerdict.TooManyGroups
            : Created.Count >= MaxCreations ? CatalogVerdict.TooManyCreations
            : ReusesEpoch(change.Group) ? CatalogVerdict.Obsolete
            : CatalogVerdict.Accepted;
    }

    /// <summary>Appends an accepted change.</summary>
    public CatalogState With(CatalogChange change)
    {
        (string name, GroupId id) = (change.Group.Name, change.Group.Id);
        if (change.Level != ClusterLevel.None)
        {
            return this with { Changes = Changes.Add(change), Level = change.Level };
        }

        if (change.Source == GroupSource.Update)
        {
            IEnumerable<KeyValuePair<string, CatalogChange>> entries =
                ReplicaUpdate.EntriesAfter(this, change).Select(entry => KeyValuePair.Create(entry.Group.Name, entry));
            return this with { Changes = Changes.Add(change), Groups = Groups.SetItems(entries), HasPlaced = true };
        }

        if (change.Source == GroupSource.Rename)
        {
            return Renamed(change) with { Changes = Changes.Add(change) };
        }

        if (change.IsLocal)
        {
            return this with { Changes = Changes.Add(change), Local = Local.SetItem(name, change) };
        }

        if (change.Group.IsFloor)
        {
            return this with { Changes = Changes.Add(change), Floors = Floors.SetItem(name, change.Group.Epoch) };
        }

        bool isPartition =
            PartitionName.TryParse(name, out PartitionName partition) && change.Source == GroupSource.Created;
        return change.Group.IsRemoved
            ? this with
            {
                Changes = Changes.Add(change),
                Groups = Groups.Remove(name),
                Removed = Removed.Add(id),
                DeletedNames = DeletedNames.Add(PartitionName.StoreOf(name)),
                PartitionCounts = isPartition ? PartitionCounts.Remove(partition.Store) : PartitionCounts,
                Epochs = EpochsAfter(change.Group),
                Deletions = DeletionsAfter(change),
            }
            : this with
            {
                Changes = Changes.Add(change),
                Groups = Groups.SetItem(name, change),
                Local = Local.Remove(name),
                Created = Created.Add(id),
                HasPlaced = HasPlaced || change.Replicas > 0,
                PartitionCounts =
                    isPartition ? PartitionCounts.SetItem(partition.Store, partition.Count) : PartitionCounts,
            };
    }

    /// <summary>Appends the changes of a page that are new. A page that would leave a gap changes nothing.</summary>
    /// <param name="from">The number of changes before the page.</param>
    /// <param name="page">Committed changes from another node.</param>
    public CatalogState WithPage(int from, IEnumerable<CatalogChange> page) => from > Changes.Count
        ? this
        : page.Skip(Changes.Count - from).Aggregate(this, (state, change) => state.With(change));

    private string FirstGroupOf(string store) =>
        PartitionCounts.TryGetValue(store, out int count) ? $"{new PartitionName(store, 0, count)}" : store;

    private CatalogState Renamed(CatalogChange rename)
    {
        (string former, GroupRecord group) = (rename.RenamedFrom!, rename.Group);
        if (Groups.GetValueOrDefault(former) is not { } entry)
        {
            return this;
        }

        CatalogState next = this with
        {
            Groups = Groups.Remove(former).SetItem(group.Name, entry with
            {
                Group = entry.Group with { Name = group.Name },
                Source = GroupSource.Created,
                RenamedFrom = former,
                FirstName = entry.FirstName ?? former,
                Kept = rename.Kept,
            }),
            NewNames = NewNames.SetItem(group.Id, group.Name),
            PartitionCounts = PartitionName.TryParse(group.Name, out PartitionName name)
                ? PartitionCounts.Remove(PartitionName.StoreOf(former)).SetItem(name.Store, name.Count)
                : PartitionCounts,
        };
        return rename.Kept is not { } kept ? next : next with
        {
            DeletedNames = DeletedNames.Add(kept.Store),
            Epochs = EpochsAfter(new(group.Id, former, Kind: null) { Epoch = kept.HighestEpoch }),
        };
    }

    private ImmutableDictionary<long, ImmutableList<CatalogChange>> DeletionsAfter(CatalogChange removal) =>
        (removal.History?.Ids ?? []).Select(id => DeletedHistory.KeyOf(removal.Group.Name, id)).Aggregate(
            Deletions, (all, key) => all.SetItem(key, (all.GetValueOrDefault(key) ?? []).Add(removal)));

    private bool HasOtherLayout(string group) => PartitionName.TryParse(group, out PartitionName name)
        ? Groups.ContainsKey(name.Store) || PartitionCounts.GetValueOrDefault(name.Store, name.Count) != name.Count
        : PartitionCounts.ContainsKey(group);

    // Another store of the name was created and deleted after the proposer chose the epoch.
    private bool ReusesEpoch(GroupRecord group) => group is { IsFromCatalog: true, Kind: GroupKind.KeyValueStore }
        && LastEpochOf(group.Name) is (int last, true) && group.Epoch <= last;

    private ImmutableDictionary<string, (int, bool)> EpochsAfter(GroupRecord removal)
    {
        if (Groups.GetValueOrDefault(removal.Name)?.Group is not { Kind: GroupKind.KeyValueStore } store)
        {
            return Epochs;
        }

        int highest = Math.Max(Math.Max(store.Epoch, removal.Epoch), Math.Max(1, LastEpochOf(store.Name).Epoch));
        return Epochs.SetItem(PartitionName.StoreOf(store.Name), (highest, removal.Epoch > 0));
    }
}

/// <summary>The result of a catalog command. The numbers are sent between nodes.</summary>
internal enum CatalogVerdict : byte
{
    Accepted = 1,

    /// <summary>The name, id or epoch is taken, a chosen node is draining, or the group to remove is gone.</summary>
    Obsolete = 2,

    TooManyGroups = 3,

    TooManyCreations = 4,
}
