using Replication.Backup.Format;
using Replication.Kv.History;

namespace Replication.Backup.Pruning;

/// <summary>What a location holds under one number.</summary>
internal sealed record BackupEntry(int Number, BackupState State, Manifest? Manifest)
{
    public bool IsSuperseded { get; init; }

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

    /// <summary>Gets the history id of a store or log; 0 if it has none.</summary>
    public static long HistoryOf(GroupState state) => state.Origin?.HistoryId ?? state.HistoryId;

    public static long LineageOf(GroupState state) => HistoryIds.LineageOf(HistoryOf(state));

    public static int EpochOf(GroupState state) => HistoryIds.EpochOf(HistoryOf(state));

    /// <summary>Orders backups from the latest. One of an earlier epoch is superseded, whatever its number.</summary>
    public static IEnumerable<BackupEntry> Rank(IEnumerable<BackupEntry> entries) =>
        entries.OrderBy(entry => entry.IsSuperseded).ThenByDescending(entry => entry.Number);

    public ListedBackup ToListed() => new(Number, State, Manifest?.ToInfo())
    {
        Epoch = Groups.Select(EpochOf).DefaultIfEmpty().Max(),
        IsSuperseded = IsSuperseded,
        KeyIds = [.. Chain.Reverse().Select(link => link.Manifest?.Encryption?.KeyId).OfType<string>().Distinct()],
        Problem = Problem,
    };
}
