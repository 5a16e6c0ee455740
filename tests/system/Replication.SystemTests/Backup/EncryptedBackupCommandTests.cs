using Replication.Backup;
using Replication.Hosting;

namespace Replication.SystemTests.Backup;

public sealed class EncryptedBackupCommandTests : BackupToolTest
{
    [Fact]
    public async Task A_plain_backup_of_a_partly_encrypted_cluster_needs_the_flag()
    {
        KeyFile.Create(PathOf("master.key"));
        (string first, string second) = ($"--member 1={Address(1)}", $"--member 2={Address(2)}");
        string create = $"backup create --to backups --endpoints {Address(1)} --timeout 1min";
        await Task.WhenAll(RunAsync($"init {Node(1)} {second}"), RunAsync($"init {Node(2)} {first}"));
        await Task.WhenAll(RunNodeAsync(1, second), RunNodeAsync(2, $"{first} --encryption-key master.key"));
        using ReplicationClient source = Connect(1);
        await source.KeyValueStore("kv").PutAsync("k", "v");

        Assert.Matches(@"has an encrypted node \(2\)", await RunAsync(create, 2));

        Assert.False(Directory.Exists(PathOf("backups")));
        await RunAsync($"{create} --allow-plain-text");
    }

    [Fact]
    [Trait("Size", "Full")]
    public async Task An_encrypted_node_is_backed_up_verified_and_restored()
    {
        const string Key = "--encryption-key master.key";
        string id = KeyFile.Create(PathOf("master.key")).CurrentKeyId;
        string create = $"backup create --to backups --endpoints {Address(2)} --timeout 1min --incremental";
        await RunAsync($"init {Node(2)}");
        await RunNodeAsync(2, $"--logs audit {Key}");
        using ReplicationClient source = Connect(2);
        await source.KeyValueStore("kv").PutAsync("k", "v");
        await source.ReplicatedLog("audit").AppendAsync("a"u8.ToArray());

        BackupException refusal = await Assert.ThrowsAsync<BackupException>(
            () => source.BackupAsync(new DirectoryBackupStorage(PathOf("backups")), new()));
        Assert.Equal(BackupError.EncryptionRequired, refusal.Error);
        await RunAsync($"{create} {Key} --compress");
        await source.ReplicatedLog("audit").AppendAsync("b"u8.ToArray());
        Assert.Matches("2 +audit +log .* incremental", await RunAsync($"{create} {Key}"));
        Assert.Matches($"true +{id} +authenticated", await RunAsync($"backup verify backups {Key}"));
        Assert.Matches(id, await RunAsync($"backup restore backups {Node(1)}", 2));
        await RunAsync($"backup restore backups {Node(1)} {Key}");

        await RunNodeAsync(1, Key);
        using ReplicationClient restored = Connect(1);
        Assert.Equal(2, await restored.ReplicatedLog("audit").ReadAsync(1).CountAsync());
    }
}
