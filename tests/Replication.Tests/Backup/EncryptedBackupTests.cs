using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using Replication.Backup;
using Replication.Backup.Format;
using Replication.Hosting;
using Replication.Tests.Geo;
using Replication.Tests.Log;
using Replication.Tests.StateMachines;

namespace Replication.Tests.Backup;

[Trait("Size", "Large")]
public sealed class EncryptedBackupTests : BackupTestBase
{
    private const string Marker = "top-secret-marker/";

    private KeyFile Keys => field ??= KeyFile.Create(Path.Combine(Folder, "master.key"));

    [Theory]
    [InlineData(false, false)]
    [InlineData(false, true)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task A_chain_restores_exactly_in_every_encoding(bool compress, bool encrypt)
    {
        KeyFile? keys = encrypt ? Keys : null;
        await WriteChainAsync(keys, compress);

        IReadOnlyList<BackupInfo> backups = await BackupArchive.VerifyAsync(Location);
        Assert.Equal([null, 1], backups.Select(backup => backup.Parent));
        Assert.All(backups, backup => Assert.Equal(
            (keys?.CurrentKeyId, compress, compress, BackupVerification.Checksums),
            (backup.KeyId, backup.IsCompressed, backup.Groups[0].Bytes < 5000, backup.Verification)));
        Assert.All(await BackupArchive.VerifyWithKeysAsync(Location, Keys), backup =>
            Assert.Equal(encrypt, backup.Verification == BackupVerification.Authenticated));
        Assert.True(compress || FilesWith(Marker, Folder) == (encrypt ? 0 : 6));

        ReplicaHost host = await RestoreAsync(new() { KeyWrapper = keys });
        Assert.Equal(await DumpAsync(Store), await DumpAsync(host.KeyValueStore("kv")));
        Assert.Equal(await Source.ReplicatedLog("log").RecordsAsync(), await host.ReplicatedLog("log").RecordsAsync());
        Assert.Equal(Marker + Marker, await host.StateMachine<CountingMachine>("machine")
            .QueryAsync(machine => string.Concat(machine.Commands.Select(command => TestCluster.Text(command)))));
    }

    [Fact]
    public async Task A_restore_with_a_key_writes_no_plain_text_and_the_node_guards_its_backups()
    {
        await WriteChainAsync(null);
        (string plain, string encrypted) = (Path.Combine(Folder, "plain"), Path.Combine(Folder, "encrypted"));
        await RestoreToAsync(new PhysicalFileSystem(plain));
        RestoredGroup group = (await RestoreToAsync(new PhysicalFileSystem(encrypted), new() { KeyWrapper = Keys }))[0];
        Assert.Matches("Backup 2 is not encrypted", Assert.Single(group.Warnings));
        Assert.Equal((true, 0), (FilesWith(Marker, plain) >= 3, FilesWith(Marker, encrypted)));

        Source = await RestoreAsync(new() { KeyWrapper = Keys });
        await FailsAsync(BackupError.EncryptionRequired, "--allow-plain-text", BackUpAsync());
        Assert.Equal(3, (await Source.BackupAsync(Location, new() { KeyWrapper = Keys })).Number);
        InMemoryFileSystem disk = new();
        await RestoreToAsync(disk, new() { KeyWrapper = Keys, PlainDirectory = true });
        Assert.Equal(await DumpAsync(Store), await DumpAsync((await StartAsync(disk)).KeyValueStore("kv")));
        Assert.Null((await Source.BackupAsync(Location, new() { AllowPlainText = true })).KeyId);
    }

    [Fact]
    public async Task A_chain_crosses_a_rotation_and_a_missing_or_wrong_key_changes_nothing()
    {
        await WriteChainAsync(Keys);
        (string old, string current) = (Keys.CurrentKeyId, Keys.AddKey());
        await Store.PutAsync("k", "rotated");
        Assert.Equal(current, (await IncrementAsync(Keys)).KeyId);
        (IKeyWrapper? Keys, string Needed)[] cases =
        [
            (KeyFile.Create(Path.Combine(Folder, "other.key")), current), (new WrongKey(Keys, old), old),
            (null, current),
        ];
        string[] files = [.. Directory.GetFiles(Folder).Order()];

        foreach ((IKeyWrapper? keys, string needed) in cases)
        {
            InMemoryFileSystem disk = new();
            Exception error = await Assert.ThrowsAsync<EncryptionKeyException>(
                () => RestoreToAsync(disk, new() { KeyWrapper = keys }));
            Assert.Contains(needed, error.Message, StringComparison.Ordinal);
            Assert.Empty(disk.List(""));
            Assert.Equal(keys is not null, await Record.ExceptionAsync(
                () => BackupArchive.VerifyWithKeysAsync(Location, keys)) is EncryptionKeyException);
            await FailsAsync(BackupError.FullBackupRequired, "take a full backup", IncrementAsync(keys));
        }

        Assert.Equal(files, Directory.GetFiles(Folder).Order());
        ReplicaHost host = await RestoreAsync(new() { KeyWrapper = Keys });
        Assert.Equal(await DumpAsync(Store), await DumpAsync(host.KeyValueStore("kv")));

        // A full backup ends the need for the old key.
        await Source.BackupAsync(Location, new() { KeyWrapper = cases[1].Keys });
        await RestoreToAsync(new InMemoryFileSystem(), new() { KeyWrapper = cases[1].Keys });
        Assert.Matches("although backup 4 is", Assert.Single((await BackUpAsync()).Warnings));
        await FailsAsync(BackupError.FullBackupRequired, "5 is not encrypted", IncrementAsync(Keys));
    }

    [Fact]
    public async Task With_a_key_a_plain_backup_after_an_encrypted_one_must_be_selected()
    {
        const string Refusal = "is not encrypted, although backup 2 is";
        await BackUpAsync();
        await Source.BackupAsync(Location, new() { KeyWrapper = Keys });
        Assert.Equal(2, (await BackupArchive.VerifyWithKeysAsync(Location, Keys)).Count);
        await BackUpAsync();
        await BackUpAsync();
        InMemoryFileSystem disk = new();

        await FailsAsync(BackupError.EncryptionRequired, Refusal, BackupArchive.VerifyWithKeysAsync(Location, Keys));
        await FailsAsync(BackupError.EncryptionRequired, Refusal, RestoreToAsync(disk, new() { KeyWrapper = Keys }));

        Assert.Empty(disk.List(""));
        Assert.Single(await BackupArchive.VerifyWithKeysAsync(Location, Keys, 4));
        Assert.Equal(4, (await RestoreToAsync(disk, new() { KeyWrapper = Keys, Backup = 4 }))[0].Backup);
        Assert.Equal(4, (await BackupArchive.VerifyAsync(Location)).Count);
        Assert.Equal(4, (await RestoreToAsync(new InMemoryFileSystem()))[0].Backup);
    }

    [Fact]
    public async Task Damage_to_any_file_is_found_without_the_key()
    {
        await WriteChainAsync(Keys, compress: true);
        Random random = new(69);
        foreach (string path in Directory.GetFiles(Folder, "backup-*").Order())
        {
            byte[] intact = await File.ReadAllBytesAsync(path);
            for (int i = 0; i < 20; i++)
            {
                // Byte 100 of a manifest is in its HMAC.
                byte[] damaged = [.. intact];
                damaged[i == 1 ? 100 % damaged.Length : random.Next(damaged.Length)] ^= (byte)(1 << random.Next(8));
                await File.WriteAllBytesAsync(path, i % 3 == 0 ? intact[..random.Next(intact.Length)] : damaged);
                Exception error = await Assert.ThrowsAsync<BackupException>(() => BackupArchive.VerifyAsync(Location));
                Assert.Contains(Path.GetFileName(path), error.Message, StringComparison.Ordinal);
            }

            await File.WriteAllBytesAsync(path, intact);
        }
    }

    [Fact]
    public async Task Changes_with_matching_checksums_are_found_with_the_key()
    {
        // Random values do not compress, and fill several files.
        await Task.WhenAll(Enumerable.Range(0, 6).Select(
            i => Store.PutAsync($"large{i}", RandomNumberGenerator.GetBytes(800_000))));
        await WriteChainAsync(Keys, compress: true);
        ReplicaHost host = await RestoreAsync(new() { KeyWrapper = Keys });
        Assert.Equal(await DumpAsync(Store), await DumpAsync(host.KeyValueStore("kv")));
        string path = Path.Combine(Folder, "backup-000001.manifest.json");
        string intact = await File.ReadAllTextAsync(path);
        Action<JsonNode>[] changes =
        [
            backup => FilesOf(backup, 0).RemoveAt(1),
            backup => (FilesOf(backup, 0)[0], FilesOf(backup, 0)[1]) = (CopyOf(backup, 0, 1), CopyOf(backup, 0, 0)),
            backup => FilesOf(backup, 1)[0] = CopyOf(backup, 2, 0),
            backup => backup["groups"]![0]!["state"]!["timestamp"] = 1,
        ];
        foreach (Action<JsonNode> change in changes)
        {
            await RewriteAsync(change);
            await BackupArchive.VerifyAsync(Location);
            await AssertRefusedAsync("fails authentication");
        }

        await RewriteAsync(backup => backup.AsObject().Remove("encryption"));
        await AssertRefusedAsync("is not the one that backup 2 builds on");

        static JsonArray FilesOf(JsonNode backup, int group) => backup["groups"]![group]!["files"]!.AsArray();

        static JsonNode CopyOf(JsonNode backup, int group, int file) => FilesOf(backup, group)[file]!.DeepClone();

        Task RewriteAsync(Action<JsonNode> change)
        {
            JsonNode root = JsonNode.Parse(intact)!;
            change(root["backup"]!);
            byte[] body = Encoding.UTF8.GetBytes(root["backup"]!.ToJsonString());
            byte[] covered = [.. body, .. Convert.FromBase64String((string)root["hmac"]!)];
            root["sha256"] = Convert.ToHexStringLower(SHA256.HashData(covered));
            return File.WriteAllTextAsync(path, root.ToJsonString());
        }

        async Task AssertRefusedAsync(string text)
        {
            InMemoryFileSystem disk = new();
            await FailsAsync(BackupError.Damaged, text, BackupArchive.VerifyWithKeysAsync(Location, Keys));
            await FailsAsync(BackupError.Damaged, text, RestoreToAsync(disk, new() { KeyWrapper = Keys }));
            Assert.Empty(disk.List(""));
        }
    }

    [Fact]
    public async Task A_file_opens_only_whole_under_its_own_name_in_its_own_backup()
    {
        Random random = new(69);
        BackupCipher cipher = await BackupCipher.CreateAsync(Keys, default);
        BackupCipher other = await BackupCipher.CreateAsync(Keys, default);
        DataFileCodec codec = new(compresses: true, cipher);
        for (int size = 0; size < 300; size++)
        {
            byte[] content = new byte[size];
            random.NextBytes(content.AsSpan(random.Next(size)));
            (ReadOnlyMemory<byte> encoded, bool isCompressed) = codec.Encode($"{size}", content);
            byte[] stored = encoded.ToArray();
            byte[] opened = cipher.Decrypt($"{size}", stored)!;
            Assert.Equal(content, isCompressed ? DataFileCodec.Decompress(opened, size) : opened);
            Assert.All([-1, size - 1, size + 1, int.MaxValue], wrong =>
                Assert.False(isCompressed && DataFileCodec.Decompress(opened, wrong) is not null));
            Assert.Null(cipher.Decrypt($"{size + 1}", stored));
            Assert.Null(other.Decrypt($"{size}", stored));
            Assert.Null(cipher.Decrypt($"{size}", stored.AsSpan(0, random.Next(stored.Length))));
            stored[random.Next(stored.Length)] ^= 1;
            Assert.Null(cipher.Decrypt($"{size}", stored));
        }
    }

    [Fact]
    public async Task An_edges_prefix_is_hidden_but_still_guards_its_chain()
    {
        await using Sites sites = new();
        Site primary = await sites.AddAsync("east");
        (Site edge, Site other) = (await sites.AddAsync("shop"), await sites.AddAsync("mall"));
        byte[] prefix = Encoding.UTF8.GetBytes(Marker);
        await edge.FollowAsync(primary, edge.From(primary) with { Prefix = prefix });
        await other.FollowAsync(primary, other.From(primary, "second") with { Prefix = new byte[prefix.Length] });
        Source = edge.Host;
        await IncrementAsync(Keys);
        Assert.Equal(1, (await IncrementAsync(Keys)).Parent);
        Source = other.Host;

        await FailsAsync(BackupError.FullBackupRequired, $"only the prefix '{Marker}'", IncrementAsync(Keys));

        Assert.Equal(0, FilesWith(Marker, Folder) + FilesWith(Convert.ToBase64String(prefix), Folder));
        Assert.Matches("only one prefix", string.Concat((await BackupArchive.VerifyAsync(Location))[1].Warnings));
    }

    private static int FilesWith(string text, string folder) =>
        Directory.GetFiles(folder, "*", SearchOption.AllDirectories)
            .Count(path => File.ReadAllBytes(path).AsSpan().IndexOf(Encoding.UTF8.GetBytes(text)) >= 0);

    private Task<BackupInfo> IncrementAsync(IKeyWrapper? keys, bool compress = false) =>
        Source.BackupAsync(Location, new() { Incremental = true, KeyWrapper = keys, Compress = compress });

    private async Task WriteChainAsync(IKeyWrapper? keys, bool compress = false)
    {
        for (int round = 0; round < 2; round++)
        {
            await Store.PutAsync($"{Marker}{round}", Marker.PadRight(20_000), TimeSpan.FromHours(1));
            await Source.ReplicatedLog("log").AppendBatchAsync(LogStreams.Batch(1, header: Marker));
            await Source.StateMachine<CountingMachine>("machine").ProposeAsync(TestCluster.Bytes(Marker));
            await IncrementAsync(keys, compress);
        }
    }

    /// <summary>A key service that has another key under one id, and does not notice.</summary>
    private sealed class WrongKey(KeyFile inner, string id) : IKeyWrapper
    {
        public string CurrentKeyId => inner.CurrentKeyId;

        public ValueTask<WrappedKey> WrapAsync(ReadOnlyMemory<byte> dataKey, CancellationToken token) =>
            inner.WrapAsync(dataKey, token);

        public ValueTask<byte[]> UnwrapAsync(WrappedKey key, CancellationToken token) =>
            key.KeyId == id ? new(new byte[32]) : inner.UnwrapAsync(key, token);
    }
}
