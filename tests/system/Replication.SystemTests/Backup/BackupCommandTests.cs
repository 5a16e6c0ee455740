using System.Diagnostics;
using Amazon.S3;
using Amazon.S3.Model;
using Replication.Backup;
using Replication.Backup.S3;

namespace Replication.SystemTests.Backup;

public sealed class BackupCommandTests : BackupToolTest
{
    [Fact]
    public async Task A_backup_in_S3_becomes_a_cluster_of_three()
    {
        string endpoint = StartSeaweed();
        using S3BackupStorage bucket = new("s3://backups/prod/", new()
        {
            Endpoint = new(endpoint),
            Region = "us-east-1",
            AccessKeyId = "test",
            SecretAccessKey = "test-secret",
        });
        string location = $"s3://backups/prod --s3-endpoint {endpoint} --s3-region us-east-1";
        string create = $"backup create --to {location} --endpoints {Address(4)} --timeout 1min";
        await RunAsync($"init {Node(4)}");
        await RunNodeAsync(4, "--logs audit");
        using ReplicationClient source = Connect(4);
        IKeyValueStore store = source.KeyValueStore("kv");
        await source.ReplicatedLog("audit").AppendAsync("record"u8.ToArray());
        await Task.WhenAll(Enumerable.Range(0, 10).Select(i => store.PutAsync($"large{i}", new byte[500_000])));
        await WaitForBucketAsync(bucket);

        Assert.Matches("1 +kv +store +11 +1 .* full", await RunAsync($"{create} --store kv --log audit"));
        await store.PutAsync("k", "good");
        await store.PutAsync("k", "mistake");
        await RunAsync($"{create} --incremental");
        Assert.Matches("2 +kv +store +13 +1 .* incremental", await RunAsync($"backup verify {location}"));
        string restored = await RunAsync($"backup restore {location} {Node(1)} --revision 12 --epoch 5");
        Assert.Matches("kv +store +12 +5", restored);
        Assert.Matches("never overwrites", await RunAsync($"backup restore {location} {Node(4)}", 3));
        await GrowAndReadAsync();

        const string File = "backup-000001.000003.data";
        Exception exists = await Assert.ThrowsAsync<BackupException>(() => bucket.CreateAsync(File, new byte[1]));
        Assert.Matches("already exists", exists.Message);
        await bucket.DeleteAsync(File);
        Assert.Null(await bucket.ReadAsync(File));
        Assert.Matches(File, await RunAsync($"backup verify {location}", 6));
        Variables["AWS_SECRET_ACCESS_KEY"] = "mistyped";
        Assert.Matches("Cannot list 's3://backups/prod/'", await RunAsync($"backup verify {location}", 9));
    }

    [Fact]
    [Trait("Size", "Full")]
    public async Task A_locked_bucket_keeps_what_is_pruned_or_deleted_and_the_tool_says_so()
    {
        string endpoint = StartSeaweed();
        using AmazonS3Client s3 =
            new("test", "test-secret", new AmazonS3Config { ServiceURL = endpoint, ForcePathStyle = true });
        S3BackupOptions options =
            new() { Endpoint = new(endpoint), AccessKeyId = "test", SecretAccessKey = "test-secret" };
        using S3BackupStorage bucket = new("s3://locked/prod", options);
        string service = $"--s3-endpoint {endpoint}", location = $"s3://locked/prod {service}";
        await RunAsync($"init {Node(4)}");
        await RunNodeAsync(4);
        using ReplicationClient source = Connect(4);
        await source.KeyValueStore("kv").PutAsync("k", "v");
        await PassesAsync(() => s3.PutBucketAsync(
            new PutBucketRequest { BucketName = "locked", ObjectLockEnabledForBucket = true }));
        await s3.PutObjectLockConfigurationAsync(new()
        {
            BucketName = "locked",
            ObjectLockConfiguration = new()
            {
                ObjectLockEnabled = ObjectLockEnabled.Enabled,
                Rule = new() { DefaultRetention = new() { Mode = ObjectLockRetentionMode.Governance, Days = 1 } },
            },
        });
        await WaitForBucketAsync(bucket);
        Assert.Matches("Check the location", await NotesOfAsync($"backup list {location}"));
        await source.BackupAsync(bucket);
        await source.BackupAsync(bucket);
        S3ObjectVersion[] written = await VersionsAsync();

        Assert.Matches("(?s)Deleted 1 of 2.*lifecycle rule", await NotesOfAsync($"backup prune {location} --keep 1"));
        await Task.WhenAll((await bucket.ListAsync()).Select(name => bucket.DeleteAsync(name)));

        Assert.Matches("only delete markers", await NotesOfAsync($"backup list {location}"));
        Assert.Matches("only delete markers", await RunAsync($"backup restore {location} {Node(1)}", 2));
        Assert.Matches("only delete markers", await RunAsync($"backup prune {location} --keep 1", 2));
        Assert.Equal(written.Select(each => each.VersionId), (await VersionsAsync()).Select(each => each.VersionId));

        // As the manual undeletes.
        await Task.WhenAll(written.Select(each => s3.CopyObjectAsync(
            "locked", each.Key, each.VersionId, "locked", $"undeleted/{each.Key}")));
        Assert.Matches("kv +store", await RunAsync($"backup restore s3://locked/undeleted/prod {service} {Node(1)}"));

        async Task<S3ObjectVersion[]> VersionsAsync() =>
            [.. (await s3.ListVersionsAsync("locked", "prod/backup-")).Versions.Where(v => v.IsDeleteMarker != true)];
    }

    // SeaweedFS creates the bucket at an administrator's first write.
    private static Task WaitForBucketAsync(S3BackupStorage bucket) =>
        PassesAsync(() => bucket.CreateAsync($"{Guid.NewGuid()}", new byte[9999]));

    private async Task GrowAndReadAsync()
    {
        Process restored = await RunNodeAsync(1);
        foreach (int node in (int[])[2, 3])
        {
            await RunAsync($"init --join true {Node(node)},1={Address(1)}");
            await RunNodeAsync(node, "--logs audit");
        }

        await RunAsync($"members --endpoints {Address(1)} --add 2={Address(2)} --add 3={Address(3)}");
        restored.Kill();
        await restored.WaitForExitAsync();
        using ReplicationClient client = Connect(2);
        Assert.Equal("good", await client.KeyValueStore("kv").GetStringAsync("k"));
        Assert.Equal((4L << 36) + 13, (await client.KeyValueStore("kv").PutAsync("k", "next")).Revision);
        Assert.Equal("record"u8.ToArray(), (await client.ReplicatedLog("audit").ReadAsync(1).SingleAsync()).Value);
    }

    private string StartSeaweed()
    {
        Environment.SetEnvironmentVariable("AWS_EC2_METADATA_DISABLED", "true");

        // SeaweedFS makes these its administrator.
        (Variables["AWS_ACCESS_KEY_ID"], Variables["AWS_SECRET_ACCESS_KEY"]) = ("test", "test-secret");
        IReadOnlyList<int> ports = FreePorts.Take(8);
        string[] servers = ["s3", "master", "volume", "filer"];
        string arguments = "-logtostderr server -s3 -dir=. -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false "
            + "-master.peers=none -master.volumeSizeLimitMB=64 -volume.max=32 -s3.port.iceberg=0 "
            + "-s3.localSocket=s3.sock -filer.localSocket=filer.sock "
            + string.Join(' ', servers.Select((s, i) => $"-{s}.port={ports[i]} -{s}.port.grpc={ports[i + 4]}"));
        Process weed = Start(new("weed", arguments) { RedirectStandardOutput = true, RedirectStandardError = true });
        weed.BeginOutputReadLine();
        weed.BeginErrorReadLine();
        return $"http://127.0.0.1:{ports[0]}";
    }
}
