using System.Text.Json.Serialization;
using Replication.Primitives;

namespace Replication.Backup.Format;

/// <summary>Describes one backup. The property names in this file are part of the format.</summary>
/// <param name="Number">Its number in its location.</param>
/// <param name="Id">A random number, which is also the id of its history holds.</param>
/// <param name="CreatedAt">When it was finished.</param>
/// <param name="Parent">The backup that its changes follow; null if it is a full backup.</param>
/// <param name="Groups">The groups, ordered by name.</param>
internal sealed record Manifest(int Number, long Id, DateTimeOffset CreatedAt, ParentBackup? Parent, GroupCopy[] Groups)
{
    /// <summary>The format that is written. Lower ones have the same layout, without some properties.</summary>
    public const int Format = 4;

    private static readonly TimeSpan MaxSkew = TimeSpan.FromHours(1);

    /// <summary>Gets its lineage; see <see cref="BackupLineages"/>. Earlier releases record none, and their backups
    /// are read as those of the location's owner at the time.</summary>
    public int? Lineage { get; init; }

    /// <summary>Gets whether another lineage owned the location when it was taken.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsSeparate { get; init; }

    /// <summary>Gets the groups that could not be copied, by the names that users select; null if it is whole.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string[]? Missing { get; init; }

    /// <summary>Gets whether no older backup superseded this one when it was taken; false if unknown.</summary>
    public bool IsPreferred { get; init; }

    /// <summary>Gets the warnings about groups that it lacks.</summary>
    public string[]? Omissions { get; init; }

    /// <summary>Gets the cluster whose schedule took it; null if it was taken on request.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public Guid? ScheduledBy { get; init; }

    /// <summary>Gets its wrapped data key; null if it is not encrypted.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public BackupEncryption? Encryption { get; init; }

    /// <summary>Gets the master keys of earlier backups in its lineage that a later writer lacked. Either side may be
    /// a stray key, so pruning does not let one displace the other.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string[]? OtherKeys { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsCompressed { get; init; }

    /// <summary>Gets whether it, or a backup that it builds on, left out the history of a store.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool OmitsHistory { get; init; }

    /// <summary>Gets, for people who read a manifest that omits history, the earliest time to which all its stores can
    /// be restored. A restore checks the origin of each full copy.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? EarliestTime { get; init; }

    /// <summary>Gets its time for retention: the cluster's, if the clock of the tool's machine was far from that.
    /// </summary>
    internal DateTimeOffset TakenAt =>
        ScheduledBy is null && ClusterTime is { } time && (CreatedAt - time).Duration() > MaxSkew ? time : CreatedAt;

    // A hold is a log entry, so even an idle store that granted one has the current time.
    private DateTimeOffset? ClusterTime =>
        Array.FindLast(Groups, copy => copy.State is { IsHeld: true, Origin.IsCurrent: true }) is { } held
            ? DateTimeOffset.FromUnixTimeMilliseconds(new HybridTimestamp(held.State.Timestamp).UnixMilliseconds)
            : null;

    /// <summary>Gets the data directories of its cluster; empty if the release did not record them.</summary>
    internal IEnumerable<Guid> Directories => Groups.SelectMany(copy => copy.State.Directories ?? []);

    public bool Lacks(string store) => Missing is not null && Missing.Contains(store);

    public GroupCopy? Find(string name) => Array.Find(Groups, group => group.State.Name == name);

    /// <param name="chain">The backups that it builds on, as far as they are known.</param>
    public BackupInfo ToInfo(IEnumerable<Manifest> chain)
    {
        Dictionary<string, GroupState> full = chain.Append(this).OrderByDescending(link => link.Number)
            .SelectMany(link => link.Groups).Where(copy => !copy.IsIncremental).Select(copy => copy.State)
            .DistinctBy(state => state.Name).ToDictionary(state => state.Name);
        var groups = Groups.Select(group => (group.State, InfoOf(group, full.GetValueOrDefault(group.State.Name))));
        return new(Number, CreatedAt, GroupLayout.Combine(groups, Combine))
        {
            Parent = Parent?.Number,
            KeyId = Encryption?.KeyId,
            IsCompressed = IsCompressed,
            OmitsHistory = OmitsHistory,
            Lineage = Lineage ?? 0,
            MissingGroups = Missing ?? [],
        };
    }

    private static GroupBackupInfo InfoOf(GroupCopy group, GroupState? full) => new(
        group.State.Name, group.State.Kind, group.State.Position, group.IsIncremental, group.State.IsHeld,
        group.Files.Sum(file => (long)file.Bytes))
    {
        Replicas = group.State.Layout?.Replicas,
        OmitsHistory = group.State.Origin?.Omitted is not null,
        EarliestTimestamp = full is { HistoryId: not 0, Origin: { } origin } ? new(origin.OldestTimestamp) : null,
    };

    private static GroupBackupInfo Combine(string store, GroupBackupInfo[] partitions) => partitions[0] with
    {
        Name = store,
        Position = new(0, 0, 0, new(partitions.Min(partition => partition.Position.Timestamp.Value))),
        IsIncremental = Array.Exists(partitions, partition => partition.IsIncremental),
        IsHistoryHeld = Array.TrueForAll(partitions, partition => partition.IsHistoryHeld),
        EarliestTimestamp = partitions.Max(partition => partition.EarliestTimestamp),
        OmitsHistory = Array.Exists(partitions, partition => partition.OmitsHistory),
        Bytes = partitions.Sum(partition => partition.Bytes),
        Partitions = partitions,
    };
}

/// <summary>A backup's data key. None of this is secret.</summary>
/// <param name="KeyId">The master key.</param>
/// <param name="WrappedKey">The data key, encrypted with the master key.</param>
/// <param name="KeyCheck">A value derived from the data key, which tells a wrong key from damage.</param>
internal sealed record BackupEncryption(string KeyId, byte[] WrappedKey, byte[] KeyCheck);

internal sealed record ParentBackup(int Number, long Id);

/// <summary>A group's data. Joined, the files are a snapshot's state, or <c>ChangeFrames</c>.</summary>
internal sealed record GroupCopy(GroupState State, bool IsIncremental, DataFile[] Files);

/// <summary>A data file, with the size and the checksum of its stored bytes.</summary>
internal sealed record DataFile(string Name, int Bytes, string Sha256)
{
    /// <summary>Gets the size of its content; 0 if it is not compressed.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public int UncompressedBytes { get; init; }
}

/// <summary>Which state a node exported. The history id and the revision are 0 without revisions.</summary>
internal sealed record GroupState(
    string Name, GroupKind Kind, string MachineType, int Incarnation, long Term, long Index, long Timestamp,
    long HistoryId = 0, long Revision = 0, bool IsHeld = false)
{
    private static readonly DateTimeOffset IncarnationBase = new(2025, 1, 1, 0, 0, 0, TimeSpan.Zero);

    /// <summary>Gets whether the group had format 4 or later. Only release 0.5 reads it.</summary>
    public bool IsUpgraded { get; init; }

    public bool IsInCatalog { get; init; }

    /// <summary>Gets whether its cluster allowed partial backups. Only release 0.5 reads it.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsRecorded { get; init; }

    /// <summary>Gets the source of a group that has a history; null otherwise, and from release 0.2.</summary>
    public CopyOrigin? Origin { get; init; }

    /// <summary>Gets the records of a log with a history; null for other groups.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public LogExtent? Log { get; init; }

    /// <summary>Gets the lowest epochs of stores by name, after the cluster's deletions, restores and recoveries. Only
    /// the first group of a backup has them.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public Dictionary<string, int>? Floors { get; init; }

    /// <summary>Gets the ids of the data directories of the node and its peers. Unlike the cluster id, no other cluster
    /// has them. Only the first group of a backup has them.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public Guid[]? Directories { get; init; }

    /// <summary>Gets the layout of a placed group; null for others.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public GroupLayout? Layout { get; init; }

    /// <summary>Gets whether the group has a link. Only a state without data tells.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsLinked { get; init; }

    /// <summary>Gets whether it is a restored copy that does not serve yet. Only a state without data tells.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsRestoring { get; init; }

    /// <summary>Gets which partition this is; null if it is none, whatever its name.</summary>
    internal PartitionName? Partition =>
        Layout is not null && PartitionName.TryParse(Name, out PartitionName name) ? name : null;

    /// <summary>Gets the history id of a store or log; 0 if it has none.</summary>
    internal long History => Origin?.HistoryId ?? HistoryId;

    /// <summary>Gets the name that users select it by, which all partitions share.</summary>
    internal string Store => Partition?.Store ?? Name;

    [JsonIgnore]
    public StorePosition Position =>
        new(HistoryId == 0 ? 0 : GroupId.FromName(Name).Value, HistoryId, Revision, new(Timestamp));

    /// <summary>Gets the lowest incarnation of a cluster that is restored at a time.</summary>
    public static int IncarnationAt(DateTimeOffset time) => (int)(time - IncarnationBase).TotalSeconds;
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, UseStringEnumConverter = true, WriteIndented = true,
    NewLine = "\n", RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(Manifest))]
internal sealed partial class ManifestJson : JsonSerializerContext;
