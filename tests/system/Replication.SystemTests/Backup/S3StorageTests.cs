using System.IO.Compression;
using Replication.Backup;
using Replication.Backup.S3;

namespace Replication.SystemTests.Backup;

public sealed class S3StorageTests : BackupToolTest
{
    private const string Role = "role_arn = arn:aws:iam::111122223333:role/backup\n";
    private const string Account = "sso_account_id = 111122223333\nsso_role_name = backup\n";

    [Fact]
    public async Task Lost_replies_are_survived_but_another_writers_object_is_not_taken_over()
    {
        Environment.SetEnvironmentVariable("AWS_EC2_METADATA_DISABLED", "true");
        await using MockAws aws = await MockAws.StartAsync();
        using S3BackupStorage bucket =
            new("s3://bucket", new() { Endpoint = new(aws.Url), AccessKeyId = "id", SecretAccessKey = "secret" });
        byte[] content = [1, 2, 3];
        foreach (S3Fault fault in (S3Fault[])[S3Fault.LoseReply, S3Fault.Conflict])
        {
            aws.Faults.Enqueue(fault);
            await bucket.CreateAsync($"{fault}", content);
            aws.Faults.Enqueue(S3Fault.BreakOff);
            Assert.Equal(content, await bucket.ReadAsync($"{fault}"));
            Exception error = await Assert.ThrowsAsync<BackupException>(() => bucket.CreateAsync($"{fault}", content));
            Assert.Matches("already exists", error.Message);
        }

        // An interrupted backup must learn that the file is its own, in order to remove it.
        using CancellationTokenSource stop = new();
        aws.Stored = stop.Cancel;
        aws.Faults.Enqueue(S3Fault.LoseReply);
        await bucket.CreateAsync("interrupted", content, stop.Token);
        Assert.True(stop.IsCancellationRequested);
    }

    [Fact]
    public async Task The_example_of_the_package_takes_a_backup()
    {
        Environment.SetEnvironmentVariable("AWS_EC2_METADATA_DISABLED", "true");
        await using MockAws aws = await MockAws.StartAsync();
        S3BackupOptions options = new() { Endpoint = new(aws.Url), AccessKeyId = "id", SecretAccessKey = "secret" };
        await RunAsync($"init {Node(4)}");
        await RunNodeAsync(4);
        using ReplicationClient client = Connect(4);
        await client.KeyValueStore("kv").PutStringAsync("42", "tea");

        // snippet: backup
        using S3BackupStorage storage = new("s3://bucket/orders", options);
        BackupInfo backup = await client.BackupAsync(storage);
        // end

        Assert.Equal(1, backup.Number);
        Assert.NotEmpty(await storage.ListAsync());
    }

    [Fact]
    public async Task A_single_writer_needs_no_conditional_writes_and_overwrites_nothing()
    {
        Environment.SetEnvironmentVariable("AWS_EC2_METADATA_DISABLED", "true");
        await using MockAws aws = await MockAws.StartAsync();
        aws.HasConditionalWrites = false;
        S3BackupOptions options = new() { Endpoint = new(aws.Url), AccessKeyId = "id", SecretAccessKey = "secret" };
        using S3BackupStorage usual = new("s3://bucket", options);
        options.SingleWriter = true;
        using S3BackupStorage single = new("s3://bucket", options);
        byte[] content = [1, 2, 3];

        Exception refused = await Assert.ThrowsAsync<BackupException>(() => usual.CreateAsync("file", content));
        await single.CreateAsync("file", content);
        Exception taken = await Assert.ThrowsAsync<BackupException>(() => single.CreateAsync("file", new byte[1]));

        Assert.Matches("--s3-single-writer", refused.Message);
        Assert.Matches("already exists", taken.Message);
        Assert.Equal(content, await single.ReadAsync("file"));
    }

    [Fact]
    public async Task An_archived_backup_hides_no_other()
    {
        Environment.SetEnvironmentVariable("AWS_EC2_METADATA_DISABLED", "true");
        await using MockAws aws = await MockAws.StartAsync();
        using S3BackupStorage bucket =
            new("s3://bucket", new() { Endpoint = new(aws.Url), AccessKeyId = "id", SecretAccessKey = "secret" });
        await ZipFile.ExtractToDirectoryAsync(
            Path.Combine(Tool.RepositoryRoot, "tests/Replication.Tests/Backup/10761f4c.zip"), PathOf("chain"));
        foreach (string file in Directory.GetFiles(PathOf("chain")))
        {
            await bucket.CreateAsync(Path.GetFileName(file), await File.ReadAllBytesAsync(file));
        }

        aws.Faults.Enqueue(S3Fault.Archived);
        IReadOnlyList<ListedBackup> listed = await BackupArchive.ListAsync(bucket);

        Assert.Equal(
            [BackupState.Complete, BackupState.Complete, BackupState.Unreadable], listed.Select(each => each.State));
        Assert.Matches("archive storage class", listed[^1].Problem);
    }

    [Fact]
    public async Task A_bucket_that_refuses_to_list_versions_is_reported_as_empty()
    {
        await using MockAws aws = await MockAws.StartAsync();
        (Variables["AWS_ACCESS_KEY_ID"], Variables["AWS_SECRET_ACCESS_KEY"]) = ("id", "secret");

        string notes = await NotesOfAsync($"backup list s3://bucket --s3-endpoint {aws.Url}");

        Assert.Equal("There is no backup in 's3://bucket/'. Check the location.", notes.Trim());
    }

    [Theory]
    [InlineData(Role + "source_profile = keys", "AssumeRole")]
    [InlineData(Role + "web_identity_token_file = HOME/token", "AssumeRoleWithWebIdentity")]
    [InlineData(Account + "sso_session = test", "GetRoleCredentials")]
    [InlineData(Account + "sso_session = signed-out", null)]
    [InlineData(Role + "web_identity_token_file = HOME/missing", null)]
    public async Task The_tool_uses_role_and_SSO_credentials_or_says_why_not(string profile, string? issuedBy)
    {
        await using MockAws aws = await MockAws.StartAsync();
        await ConfigureAsync(aws.Url, profile.Replace("HOME", PathOf(""), StringComparison.Ordinal));

        string error = await RunAsync("backup verify s3://bucket", issuedBy is null ? 9 : 2);

        Assert.Matches(issuedBy is null ? "Cannot list 's3://bucket/'" : "no backup in", error);
        Assert.Matches(issuedBy is null ? "^$" : $"Credential={issuedBy}/", aws.Authorization);
    }

    private async Task ConfigureAsync(string url, string profile)
    {
        // The mock is also the proxy, so a client that ignored its endpoint setting would still stay on this machine.
        string[] addresses =
        [
            "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL_SSO", "AWS_ENDPOINT_URL_SSO_OIDC",
            "AWS_EC2_METADATA_SERVICE_ENDPOINT", "http_proxy", "https_proxy", "HTTP_PROXY", "HTTPS_PROXY",
        ];
        Array.ForEach(addresses, name => Variables[name] = url);
        Variables["no_proxy"] = Variables["NO_PROXY"] = "127.0.0.1";
        (Variables["HOME"], Variables["AWS_REGION"], Variables["AWS_PROFILE"]) = (PathOf(""), "us-east-1", "backup");
        Directory.CreateDirectory(PathOf(".aws/sso/cache"));
        await File.WriteAllTextAsync(PathOf("token"), "web-identity");
        await File.WriteAllTextAsync(Variables["AWS_SHARED_CREDENTIALS_FILE"] = PathOf(".aws/credentials"), "");
        await File.WriteAllTextAsync(Variables["AWS_CONFIG_FILE"] = PathOf(".aws/config"), $"""
            [profile backup]
            {profile}
            [profile keys]
            aws_access_key_id = id
            aws_secret_access_key = secret
            [sso-session test]
            sso_start_url = {url}
            sso_region = us-east-1
            [sso-session signed-out]
            sso_start_url = {url}
            sso_region = us-east-1
            """);

        // The file's name is the SHA-1 of the session's name. The token has expired, so the SDK must refresh it.
        await File.WriteAllTextAsync(PathOf(".aws/sso/cache/a94a8fe5ccb19ba61c4c0873d391e987982fbbd3.json"), $$"""
            { "startUrl": "{{url}}", "region": "us-east-1", "accessToken": "old", "expiresAt": "2020-01-01T00:00:00Z",
              "refreshToken": "r", "clientId": "c", "clientSecret": "s",
              "registrationExpiresAt": "2099-01-01T00:00:00Z" }
            """);
    }
}
