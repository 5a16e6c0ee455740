using Replication.Backup.Format;
using Replication.Backup.Pruning;
using Replication.Backup.Restoring;
using Replication.Hosting;
using Replication.Storage.Encrypting;

namespace Replication.Backup;

/// <summary>Lists, prunes, verifies and restores backups, without a cluster. <c>BackupAsync</c> of a host or client
/// creates them.</summary>
public static class BackupArchive
{
    /// <summary>Lists a location's backups from their manifests, without a key and without checking data.</summary>
    /// <returns>The superseded backups and then the others, each by number. Empty if there are none.</returns>
    /// <exception cref="BackupException">The storage failed, or refuses every manifest.</exception>
    public static async Task<IReadOnlyList<ListedBackup>> ListAsync(
        IBackupStorage storage, CancellationToken cancellationToken = default)
    {
        BackupInventory inventory = await BackupInventory.OpenAsync(storage, cancellationToken).ConfigureAwait(false);
        List<BackupEntry> entries = await inventory.ReadAllAsync().ConfigureAwait(false);
        return [.. BackupEntry.Rank(entries).Reverse().Select(entry => entry.ToListed())];
    }

    /// <summary>Deletes the backups that no rule keeps. The last good backup of each group is verified first and always
    /// stays, as do running and unreadable backups and the possible bases of all that stay. The rules apply to each
    /// lineage separately. Safe to interrupt.</summary>
    /// <returns>A decision for each backup, in the order of <see cref="ListAsync"/>.</returns>
    /// <exception cref="ArgumentException">There is no rule, or a negative one.</exception>
    /// <exception cref="BackupException">The location has no backup, or the storage failed.</exception>
    public static async Task<IReadOnlyList<PruneDecision>> PruneAsync(
        IBackupStorage storage, BackupRetention keep, PruneOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(keep);
        if (!keep.IsValid)
        {
            throw new ArgumentException($"{keep} needs a positive rule, and no negative one.", nameof(keep));
        }

        options ??= new();
        BackupInventory inventory = await BackupInventory.OpenAsync(storage, cancellationToken).ConfigureAwait(false);
        if (options.DropLineage is { } dropped && (dropped == inventory.Location.Owner
            || dropped == (await inventory.Location.FindDefaultAsync().ConfigureAwait(false))?.Lineage))
        {
            throw new BackupException(
                BackupError.Invalid,
                $"Lineage {dropped} owns '{storage}', or a default restore uses it, so nothing was pruned. First run "
                + "'replication backup create --take-over' for the cluster that stays.");
        }

        PrunePolicy policy = new(keep, TimeProvider.System.GetUtcNow())
        {
            MayDrop = _ => options.DropMissingGroups,
            DropLineage = options.DropLineage,
            SeparatesKeys = !options.DropOtherKeys,
            DropHistory = options.DropHistory,
        };
        if (inventory.Location.LastNumber == 0)
        {
            string problem = await BackupLocation.ExplainEmptyAsync(storage, cancellationToken).ConfigureAwait(false);
            throw new BackupException(BackupError.Invalid, problem);
        }

        return (await new BackupPruner(inventory, policy, options.DryRun).RunAsync().ConfigureAwait(false)).Describe();
    }

    /// <summary>Reads every file of a location's backups and compares it with its checksum. It needs no key.</summary>
    /// <param name="storage">The location.</param>
    /// <param name="backup">Limits the check to this backup and those that it builds on.</param>
    /// <param name="cancellationToken">Cancels the check.</param>
    /// <returns>The verified backups, oldest first.</returns>
    /// <exception cref="BackupException">There is no such backup, or a file is damaged or missing.</exception>
    public static Task<IReadOnlyList<BackupInfo>> VerifyAsync(
        IBackupStorage storage, int? backup = null, CancellationToken cancellationToken = default) =>
        VerifyWithKeysAsync(storage, null, backup, cancellationToken);

    /// <summary>Compares every file with its checksum, and also authenticates and decrypts encrypted backups.</summary>
    /// <param name="storage">The location.</param>
    /// <param name="keys">The master keys; null to check only the checksums.</param>
    /// <param name="backup">Limits the check to this backup and those that it builds on.</param>
    /// <param name="cancellationToken">Cancels the check.</param>
    /// <returns>The verified backups, oldest first. See <see cref="BackupInfo.Verification"/>.</returns>
    /// <exception cref="BackupException">There is no such backup, or a file is changed or missing. Or keys but no
    /// number were given, and a plain backup follows an encrypted one.</exception>
    /// <exception cref="EncryptionKeyException">The keys do not open one of the backups.</exception>
    public static async Task<IReadOnlyList<BackupInfo>> VerifyWithKeysAsync(
        IBackupStorage storage, IKeyWrapper? keys, int? backup = null, CancellationToken cancellationToken = default)
    {
        BackupLocation location = await BackupLocation.OpenAsync(storage, cancellationToken).ConfigureAwait(false);
        location.Keys = keys;
        return await new BackupVerifier(location, backup).RunAsync().ConfigureAwait(false);
    }

    /// <summary>Divides a restore among <see cref="RestoreOptions.Members"/>, and writes nothing. Call it once. Each
    /// member then calls <see cref="RestoreAsync"/> with the same options and the plan's id.</summary>
    /// <param name="storage">The location.</param>
    /// <param name="clusterId">The new cluster's id.</param>
    /// <param name="options">The members, and what to restore.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>The plan. Every call makes a new one.</returns>
    /// <exception cref="BackupException">A file is damaged or missing, or the options do not fit.</exception>
    /// <exception cref="EncryptionKeyException">A master key is missing or wrong.</exception>
    /// <exception cref="DataDirectoryException">The cluster id or a member is invalid.</exception>
    public static async Task<ClusterRestorePlan> PlanRestoreAsync(
        IBackupStorage storage, Guid clusterId, RestoreOptions options, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(options);
        BackupLocation location = await BackupLocation.OpenAsync(storage, cancellationToken).ConfigureAwait(false);
        location.Keys = options.KeyWrapper;
        return await RestoredCluster.PlanAsync(location, clusterId, options).ConfigureAwait(false);
    }

    /// <summary>Restores a backup as the data directory of a new one-node cluster, which other nodes then join, or
    /// restores one member's share of a plan. The directory cannot be started until the restore is complete.</summary>
    /// <param name="storage">The location.</param>
    /// <param name="directory">An empty directory.</param>
    /// <param name="clusterId">The new cluster's id. It may be the old one; old nodes are refused either way.</param>
    /// <param name="node">The node that will run from the directory.</param>
    /// <param name="options">What to restore; by default all of the newest backup.</param>
    /// <param name="cancellationToken">Cancels the restore and removes what it wrote.</param>
    /// <returns>The groups and partitions that this node restored.</returns>
    /// <exception cref="BackupException">A file is damaged or missing, or the options do not fit.</exception>
    /// <exception cref="EncryptionKeyException">A master key is missing or wrong. Nothing was written.</exception>
    /// <exception cref="DataDirectoryException">The directory is not empty, or the node is invalid.</exception>
    /// <exception cref="StorageFailedException">The directory cannot be written.</exception>
    public static async Task<IReadOnlyList<RestoredGroup>> RestoreAsync(
        IBackupStorage storage, IFileSystem directory, Guid clusterId, ClusterMember node,
        RestoreOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(directory);
        ArgumentNullException.ThrowIfNull(node);
        options ??= new();
        BackupLocation location = await BackupLocation.OpenAsync(storage, cancellationToken).ConfigureAwait(false);
        location.Keys = options.KeyWrapper;
        RestoredCluster cluster =
            await RestoredCluster.ForNodeAsync(location, clusterId, node, options).ConfigureAwait(false);
        (RestoreChoice choice, RestorePlan[] plans) = (cluster.Choice, cluster.ShareOf(node.NodeId));
        List<OtherHistory> others = await OtherHistory.FindAsync(location, choice, options).ConfigureAwait(false);
        Func<EncryptedFileSystem>? encrypt = null;
        if (options is { KeyWrapper: { } keys, PlainDirectory: false })
        {
            EncryptedDirectory.RequireBuiltIn(options.Engines, options.Records);
            encrypt = await EncryptedDirectory.PrepareAsync(directory, keys, cancellationToken).ConfigureAwait(false);
        }

        options.Warn?.Invoke(choice.Warnings);
        DirectoryRestore restore = new(location, directory, options) { Cluster = cluster, Encrypt = encrypt };
        List<RestoredGroup> restored =
            await BlockingStream.RunAsync(() => restore.Run(node.NodeId)).ConfigureAwait(false);
        string[] warnings =
        [
            .. choice.Warnings.Union(location.ReadWarning is { } unread ? [unread] : []),
            .. others.Where(other => restored.Exists(other.AppliesTo)).Select(other => other.Warning),
        ];
        restored = restored.ConvertAll(group => group with
        {
            Backup = choice.Backup.Number,
            Warnings = [.. warnings, .. group.Warnings],
        });
        return GroupLayout.Combine(plans.Select(plan => plan.Last).Zip(restored), (store, parts) => parts[0] with
        {
            Name = store,
            Position = new(0, 0, 0, new(parts.Max(part => part.Position.Timestamp.Value))),
            Partitions = parts,
        });
    }
}
