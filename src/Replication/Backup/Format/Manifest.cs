using System.Text.Json.Serialization;
using Replication.Kv;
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
    public const int Format = 1;

    public GroupCopy? Find(string name) => Array.Find(Groups, group => group.State.Name == name);

    public BackupInfo ToInfo() => new(Number, CreatedAt, Array.ConvertAll(Groups, group => new GroupBackupInfo(
        group.State.Name, group.State.Kind, group.State.Position, group.IsIncremental, group.State.IsHeld,
        group.Files.Sum(file => (long)file.Bytes))));
}

internal sealed record ParentBackup(int Number, long Id);

/// <summary>A group's data. Joined, the files are a snapshot's state, or <see cref="ChangeFrames"/>.</summary>
internal sealed record GroupCopy(GroupState State, bool IsIncremental, DataFile[] Files);

internal sealed record DataFile(string Name, int Bytes, string Sha256);

/// <summary>Which state a node exported. The history id and the revision are 0 without revisions.</summary>
internal sealed record GroupState(
    string Name, GroupKind Kind, string MachineType, int Incarnation, long Term, long Index, long Timestamp,
    long HistoryId = 0, long Revision = 0, bool IsHeld = false)
{
    [JsonIgnore]
    public StorePosition Position =>
        new(HistoryId == 0 ? 0 : GroupId.FromName(Name).Value, HistoryId, Revision, new(Timestamp));
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, UseStringEnumConverter = true, WriteIndented = true,
    NewLine = "\n", RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(Manifest))]
internal sealed partial class ManifestJson : JsonSerializerContext;
