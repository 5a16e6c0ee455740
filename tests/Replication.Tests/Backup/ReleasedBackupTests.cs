using System.IO.Compression;
using Replication.Backup;
using Replication.Hosting;

namespace Replication.Tests.Backup;

/// <summary>Restores the chains that write-backup-fixture made with the tool of a commit.</summary>
[Trait("Size", "Large")]
public sealed class ReleasedBackupTests : BackupTestBase
{
    private static readonly string Fixtures = Path.Combine(AppContext.BaseDirectory, "Backup");

    public static TheoryData<string> Chains =>
    [
        .. new DirectoryInfo(Fixtures).GetFiles("*.zip").Select(file => file.Name)
            .Where(name => name.Split('-')[^1] is not ("lineages.zip" or "indexes.zip")),
    ];

    [Theory]
    [MemberData(nameof(Chains))]
    public async Task Each_backup_of_a_chain_is_restored_whole(string fixture)
    {
        await ZipFile.ExtractToDirectoryAsync(Path.Combine(Fixtures, fixture), Folder);
        KeyFile? keys = Directory.GetFiles(Folder, "*.key") is [string path] ? new(path) : null;
        IReadOnlyList<BackupInfo> backups = await BackupArchive.VerifyWithKeysAsync(Location, keys);
        Assert.Equal([false, true, true], backups.Select(backup => backup.Groups.Any(group => group.IsIncremental)));
        for (int last = 1; last <= backups.Count; last++)
        {
            ReplicaHost host = await RestoreAsync(new() { Backup = last, KeyWrapper = keys });
            KeyValueStore store = host.KeyValueStore("kv");
            string[] rounds = [.. Enumerable.Range(1, last).Select(round => $"{round}")];

            Assert.Equal(rounds, await ValuesAsync(host.KeyValueStore("created"), ""));
            Assert.Equal(rounds[^1..], await ValuesAsync(store, "newest/"));
            Assert.Equal(rounds, await host.ReplicatedLog("log").ReadAsync(1)
                .Select(record => TestCluster.Text(record.Value)).ToArrayAsync());
            foreach (string prefix in (string[])["leased/", "ttl/"])
            {
                Assert.Equal(rounds, await ValuesAsync(store, prefix));
                await foreach (KeyValueItem item in store.EnumerateAsync(prefix))
                {
                    Assert.Equal(TimeSpan.FromDays(365), (await store.GetLeaseAsync(item.LeaseId))?.Ttl);
                }
            }
        }
    }

    private static ValueTask<string[]> ValuesAsync(KeyValueStore store, string prefix) =>
        store.EnumerateAsync(prefix).Select(item => TestCluster.Text(item.Value)).ToArrayAsync();
}
