using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using Replication.Backup.Format;
using Replication.Backup.Restoring;
using Replication.Kv.Shell;
using Replication.Primitives;
using Replication.Storage.Identity;

namespace Replication.Backup.Copying;

/// <summary>What one group of a restored copy is read from.</summary>
/// <param name="Base">The group's backup.</param>
/// <param name="Tail">A later backup of a log, with the records between the base and the wanted time.</param>
internal sealed record CopyPart(RestorePlan Base, RestorePlan? Tail = null);

/// <summary>Chooses the backups for a restored copy of one store or log.</summary>
internal sealed class CopyPlan(BackupLocation location, RestoreOptions options)
{
    private readonly Dictionary<int, RestoreChoice> _choices = [];
    private int _lastBackup;

    /// <summary>Gets one part for each partition.</summary>
    public List<CopyPart> Parts { get; } = [];

    public List<string> Warnings { get; } = [];

    public List<OtherHistory> OtherHistories { get; } = [];

    private string Store => options.Groups[0];

    public async Task<RestoreOrigin> ChooseAsync()
    {
        RestoreChoice? choice = null;
        try
        {
            choice = await RestoreChoice.MakeAsync(location, options).ConfigureAwait(false);
        }
        catch (BackupException error) when (error.IsOutOfRange && options.Timestamp is not null)
        {
            // A log's records have their times, so a later copy will do.
            RestoreChoice newest = await ReadAsync(options.Backup).ConfigureAwait(false);
            if (newest.Plans[0].Last.Kind != GroupKind.ReplicatedLog)
            {
                throw;
            }

            await AddPartsAsync(newest).ConfigureAwait(false);
        }

        if (choice is not null)
        {
            OtherHistories.AddRange(await OtherHistory.FindAsync(location, choice, options).ConfigureAwait(false));
            await AddPartsAsync(choice).ConfigureAwait(false);
        }

        return new(Store, _lastBackup, HashContent());
    }

    private async Task AddPartsAsync(RestoreChoice choice)
    {
        Warnings.AddRange(choice.Warnings);
        _lastBackup = choice.Backup.Number;
        foreach (RestorePlan plan in choice.Plans)
        {
            if (plan.Last.Kind == GroupKind.StateMachine)
            {
                throw new BackupException(
                    BackupError.Invalid,
                    $"'{Store}' is a custom state machine. Restore it into a new cluster with 'backup restore'.");
            }

            Parts.Add(plan.Last.Kind == GroupKind.ReplicatedLog && options.Timestamp is { } time
                ? await PlanLogAsync(plan, choice.Backup, time).ConfigureAwait(false)
                : new(plan));
        }
    }

    private async Task<CopyPart> PlanLogAsync(RestorePlan plan, Manifest chosen, HybridTimestamp time)
    {
        RestorePlan? later = await FindFirstAfterAsync(plan.Last, time).ConfigureAwait(false);
        if (plan.Last.Timestamp > time.Value)
        {
            later ??= plan;
            if (later.Last.Log?.First > 1)
            {
                Warnings.Add($"'{plan.Last.Name}' has no backup from before that time. The records before position "
                    + $"{later.Last.Log.First} were trimmed before its first one.");
            }

            return new(later);
        }

        if (later?.Last.Log?.First <= plan.Last.Log?.Last + 1)
        {
            return new(plan, later);
        }

        if (later is not null || chosen.CreatedAt.ToUnixTimeMilliseconds() < time.UnixMilliseconds
            || chosen.Find(plan.Last.Name)?.State.Timestamp > time.Value)
        {
            Warnings.Add($"'{plan.Last.Name}' ends at {plan.Last.Position.Timestamp.ToUtcText()}, because no backup "
                + $"has the records that follow up to {time.ToUtcText()}.");
        }

        return new(plan);
    }

    private async Task<RestorePlan?> FindFirstAfterAsync(GroupState log, HybridTimestamp time)
    {
        Manifest? first = await location.ReadBeforeAsync(options.Backup + 1 ?? int.MaxValue)
            .LastOrDefaultAsync(backup => backup.Find(log.Name)?.State is { Log: { } extent } state
                && extent.HistoryId == log.Log?.HistoryId && state.Timestamp > time.Value)
            .ConfigureAwait(false);
        if (first is null)
        {
            return null;
        }

        if (!_choices.TryGetValue(first.Number, out RestoreChoice? choice))
        {
            if (options.Backup is null)
            {
                await DowngradeCheck.RunAsync(location, first.Number).ConfigureAwait(false);
            }

            _choices[first.Number] = choice = await ReadAsync(first.Number).ConfigureAwait(false);
            _lastBackup = Math.Max(_lastBackup, first.Number);
        }

        return Array.Find(choice.Plans, plan => plan.Last.Name == log.Name);
    }

    private Task<RestoreChoice> ReadAsync(int? backup) =>
        RestoreChoice.MakeAsync(location, new RestoreOptions { Groups = options.Groups, Backup = backup });

    private long HashContent()
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        hash.AppendData(Encoding.UTF8.GetBytes($"{options.Timestamp?.Value} {options.Revision} "));
        foreach (DataFile file in Parts.SelectMany(part => part.Base.Copies.Concat(part.Tail?.Copies ?? []))
            .SelectMany(copy => copy.Files))
        {
            hash.AppendData(Encoding.UTF8.GetBytes(file.Sha256));
        }

        return BinaryPrimitives.ReadInt64LittleEndian(hash.GetHashAndReset());
    }
}
