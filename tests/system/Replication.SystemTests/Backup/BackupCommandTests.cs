using System.Diagnostics;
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
