namespace Replication.Storage.Identity;

/// <summary>What a store or log was created to be a restored copy of.</summary>
/// <param name="Store">The name in the backup.</param>
/// <param name="Backup">The number of the backup.</param>
/// <param name="ContentId">A hash of the backup's files and of the restored point. Runs with the same id send the same
/// data, so one can continue another.</param>
internal sealed record RestoreOrigin(string Store, int Backup, long ContentId);
