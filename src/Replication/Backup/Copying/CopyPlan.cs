using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using Replication.Backup.Format;
using Replication.Backup.Restoring;
using Replication.Storage.Identity;

namespace Replication.Backup.Copying;

/// <summary>Chooses the backups for a restored copy of one store or log.</summary>
internal sealed class CopyPlan(BackupLocation location, RestoreOptions options)
{
    /// <summary>Gets one plan for each partition.</summary>
    public List<RestorePlan> Parts { get; } = [];

    public List<string> Warnings { get; } = [];

    public List<OtherHistory> OtherHistories { get; } = [];

    private string Store => options.Groups[0];

    public async Task<RestoreOrigin> ChooseAsync()
    {
        RestoreChoice choice;
        try
        {
            choice = await RestoreChoice.MakeAsync(location, options).ConfigureAwait(false);
            OtherHistories.AddRange(await OtherHistory.FindAsync(location, choice, options).ConfigureAwait(false));
        }
        catch (BackupException error) when (error.IsOutOfRange && options.Timestamp is not null)
        {
            // Only a copy can end a log at a time if it has no history id.
            choice = await RestoreChoice
                .MakeAsync(location, new RestoreOptions { Groups = options.Groups, Backup = options.Backup })
                .ConfigureAwait(false);
            if (choice.Plans[0].Last.Kind != GroupKind.ReplicatedLog)
            {
                throw;
            }
        }

        if (choice.Plans[0].Last.Kind == GroupKind.StateMachine)
        {
            throw new BackupException(
                BackupError.Invalid,
                $"'{Store}' is a custom state machine. Restore it into a new cluster with 'backup restore'.");
        }

        Warnings.AddRange(choice.Warnings);
        Parts.AddRange(choice.Plans);
        return new(Store, choice.Backup.Number, HashContent());
    }

    private long HashContent()
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        hash.AppendData(Encoding.UTF8.GetBytes($"{options.Timestamp?.Value} {options.Revision} "));
        foreach (DataFile file in Parts.SelectMany(part => part.Copies).SelectMany(copy => copy.Files))
        {
            hash.AppendData(Encoding.UTF8.GetBytes(file.Sha256));
        }

        return BinaryPrimitives.ReadInt64LittleEndian(hash.GetHashAndReset());
    }
}
