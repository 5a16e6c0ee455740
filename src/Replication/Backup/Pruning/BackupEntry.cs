using Replication.Backup.Format;
using Replication.Kv.History;

namespace Replication.Backup.Pruning;

/// <summary>What a location holds under one number.</summary>
internal sealed record BackupEntry(int Number, BackupState State, Manifest? Manifest)
{
    public bool IsSuperseded { get; init; }

    public bool IsOwner { get; init; }

    public string? Problem { get; init; }

    /// <summary>Gets the entry that it builds on, if the location has it.</summary>
    public BackupEntry? Parent { get; init; }

    public bool IsGood => State is BackupState.Complete or BackupState.Verified;

    public IEnumerable<GroupState> Groups => Manifest?.Groups.Select(copy => copy.State) ?? [];

    /// <summary>Gets this entry and those that it builds on, newest first.</summary>
    public IEnumerable<BackupEntry> Chain
    {
        get
        {
            for (BackupEntry? link = this; link is not null; link = link.Parent)
            {
                yield return link;
            }
        }
    }

    public static long LineageOf(GroupState state) => HistoryIds.LineageOf(state.History);

    public static int EpochOf(GroupState state) => HistoryIds.EpochOf(state.History);

    /// <summary>Orders backups from the latest. One of an earlier epoch is superseded, whatever its number.</summary>
    public static IEnumerable<BackupEntry> Rank(IEnumerable<BackupEntry> entries) =>
        entries.OrderBy(entry => entry.IsSuperseded).ThenByDescending(entry => entry.Number);

    public ListedBackup ToListed() => new(
        Number, State, Manifest?.ToInfo(Chain.Select(link => link.Manifest).OfType<Manifest>()))
    {
        State = IsGood && Manifest!.Missing is not null ? BackupState.Partial : State,
        IsOwner = IsOwner,
        Epoch = Groups.Select(EpochOf).DefaultIfEmpty().Max(),
        IsSuperseded = IsSuperseded,
        KeyIds = [.. Chain.Reverse().Select(link => link.Manifest?.Encryption?.KeyId).OfType<string>().Distinct()],
        Problem = Problem,
    };
}
