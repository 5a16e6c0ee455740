using System.IO.Hashing;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Replication.Etcd.Importing;
using Replication.Kv.Importing;
using Replication.ProcessTests.Support;

namespace Replication.ProcessTests.Commands;

public sealed class EtcdImportTests : ToolTestBase
{
    private readonly string _served = $"127.0.0.1:{FreePorts.Take(1).Single()}";

    [Fact]
    public Task A_cluster_is_copied_once_its_writers_have_stopped() => WithEtcdAsync([], async (etcd, store) =>
    {
        (long held, long unused) = (await etcd.GrantAsync(3600), await etcd.GrantAsync(9_000_000_000));
        await Task.WhenAll(Enumerable.Range(0, 150).Select(i => etcd.PutAsync($"/registry/{i % 100}", held * (i % 2))));
        await etcd.PutAsync("\0", bytes: 0);
        await etcd.PutAsync("\u00ff\u00ff", bytes: 1_500_000);
        await etcd.PutAsync("gone", held);
        Func<Task>[] writes =
        [
            () => etcd.PutAsync("compact_rev_key"),
            async () => await etcd.Kv.DeleteRangeAsync(new() { Key = ByteString.CopyFromUtf8("gone") }),
        ];
        foreach (Func<Task> write in writes)
        {
            var error = await Assert.ThrowsAsync<ReplicationException>(() => ImportAsync(etcd, store, write));
            Assert.Contains("still being written", error.Message, StringComparison.Ordinal);
            Assert.Equal(0, await store.CountAsync());
        }

        using EtcdSource copy = new(new($"http://{_served}"), Wait.Patience);
        var refusal = await Assert.ThrowsAsync<ReplicationException>(() => copy.CountAsync(0, default));
        Assert.Contains("import from etcd has not finished", refusal.Message, StringComparison.Ordinal);

        await FailAsync(9, "--shorten-leases", "import", "--from-etcd", etcd.Address);
        JsonNode result = await JsonAsync("import", "--from-etcd", etcd.Address, "--shorten-leases");

        Assert.Equal((103, 2), ((int)result["keys"]!, (int)result["leases"]!));
        await AssertEqualAsync(etcd, store);
        Assert.Equal(103, await copy.CountAsync(0, default));
        Assert.Equal(TimeSpan.FromHours(1), (await store.GetLeaseAsync(held))?.Ttl);
        Assert.Equal(TimeSpan.FromDays(365), (await store.GetLeaseAsync(unused))?.Ttl);
        await etcd.Leases.LeaseRevokeAsync(new() { ID = held });
        Assert.True((await ImportAsync(etcd, store, writes[0])).WasImported);
        await etcd.PutAsync("late");
        await FailAsync(9, "'late' changed in etcd", "import", "--from-etcd", etcd.Address);

        await SucceedAsync("delete", "--all", "--in-steps");
        await FailAsync(9, "still holds no keys, but 2 leases", "import", "--from-etcd", etcd.Address);
        foreach (string line in Lines(await SucceedAsync("lease", "list")))
        {
            await SucceedAsync("lease", "revoke", line.Split('\t')[0]);
        }

        await ImportAsync(etcd, store, () => Task.CompletedTask);
        await AssertEqualAsync(etcd, store);
    });

    [Fact]
    public async Task A_policy_that_would_lock_the_operator_out_is_refused()
    {
        await File.WriteAllTextAsync(PathOf("policy.yaml"), "version: 1");
        await File.WriteAllTextAsync(PathOf("users"), "");
        string[] dev = ["dev", "--etcd", _served, "--policy", PathOf("policy.yaml")];

        await Task.WhenAll(
            FailAsync(2, "--etcd-passwords", dev),
            FailAsync(2, "Add --token-keys", [.. dev, "--etcd-passwords", PathOf("users")]));
    }

    [Fact]
    [Trait("Size", "Full")]
    public Task Large_values_an_ended_lease_and_a_compaction_are_handled() => WithEtcdAsync([], async (etcd, store) =>
    {
        await FailAsync(9, "has no keys", "import", "--from-etcd", etcd.Address);
        long lease = await etcd.GrantAsync(3600);
        for (int i = 0; i < 46; i++)
        {
            await etcd.PutAsync($"k{i:D2}", i % 10 == 0 ? lease : 0, bytes: i < 16 ? 1 : 1_400_000);
        }

        var error = await Assert.ThrowsAsync<ReplicationException>(() => ImportAsync(etcd, store, async () =>
        {
            await etcd.PutAsync("k01");
            await etcd.Kv.CompactAsync(new() { Revision = 48 });
        }));
        Assert.Contains("compacted", error.Message, StringComparison.Ordinal);
        await SucceedAsync("import", "--abandon");
        Assert.Equal(46, (int)(await JsonAsync("import", "--from-etcd", etcd.Address, "--dry-run"))["keys"]!);

        EtcdImportResult result =
            await ImportAsync(etcd, store, async () => await etcd.Leases.LeaseRevokeAsync(new() { ID = lease }));

        Assert.Equal((41, 5, 0), (result.Keys, result.ExpiredKeys, result.Leases));
        await AssertEqualAsync(etcd, store);
    });

    [Fact]
    [Trait("Size", "Full")]
    public Task A_source_may_need_certificates_and_a_password()
    {
        (string own, string other, string password) = (SelfSigned("own"), SelfSigned("other"), PathOf("password"));
        File.WriteAllText(password, "\uFEFFsé cret\r\n");
        string[] tls = ["--cert-file", own, "--key-file", own + ".key", "--client-cert-auth", "--trusted-ca-file", own];
        return WithEtcdAsync(tls, async (etcd, store) =>
        {
            await etcd.PutAsync("k", await etcd.GrantAsync(3600));
            await etcd.ControlAsync("user", "add", "root:sé cret");
            await etcd.ControlAsync("auth", "enable");
            string[] identity = ["--etcd-certificate", own, "--etcd-certificate-key", own + ".key"];
            string[] import = ["import", "--from-etcd", etcd.TlsAddress, .. identity];
            string[] trusted = [.. import, "--etcd-authority", own];

            await FailAsync(9, "certificate is invalid", [.. import, "--etcd-authority", other]);
            await FailAsync(9, "may read all keys", trusted);
            await FailAsync(9, "invalid user ID", [.. trusted, "--etcd-user=nobody", "--etcd-password-file", password]);
            await FailAsync(4, "--etcd-authority", [.. import, "--etcd-authority", password]);
            await FailAsync(2, "--key-prefix cannot be combined", [.. trusted, "--key-prefix=x"]);
            await FailAsync(2, "one member", "import", "--from-etcd", $"{etcd.Address},{etcd.Address}");
            await FailAsync(2, "Give a FILE", "import");
            await SucceedAsync([.. trusted, "--etcd-user=root", "--etcd-password-file", password]);

            Assert.Equal(1, await store.CountAsync());
        });
    }

    // Runs an action between the copy and most of its verification.
    private static async Task<EtcdImportResult> ImportAsync(RealEtcd etcd, RemoteKeyValueStore store, Func<Task> action)
    {
        using EtcdSource source = new(new(etcd.Address), Wait.Patience);
        Lazy<Task> once = new(action);
        return await new EtcdImport(source, async (request, token) =>
        {
            await (request.Step == ImportStep.Verify ? once.Value : Task.CompletedTask);
            return await store.Import.RunAsync(request, token);
        })
        { ShortensLeases = true }.RunAsync(default);
    }

    private static async Task AssertEqualAsync(RealEtcd etcd, RemoteKeyValueStore store) => Assert.Equal(
        (await etcd.ReadAllAsync()).Kvs.Select(key => (
            key.Key.ToBase64(), XxHash3.HashToUInt64(key.Value.Span), key.CreateRevision, key.ModRevision, key.Version,
            key.Lease)),
        await store.EnumerateAsync("").Select(key => (
            Convert.ToBase64String(key.Key.Span), XxHash3.HashToUInt64(key.Value.Span), key.CreateRevision,
            key.ModRevision, key.ChangeCount, key.LeaseId)).ToListAsync());

    private async Task WithEtcdAsync(string[] options, Func<RealEtcd, RemoteKeyValueStore, Task> test)
    {
        using RealEtcd etcd = new(options);
        await WithDevAsync(["--nodes=1", "--etcd", _served], async () =>
        {
            await etcd.WaitAsync();
            Connection = [.. Connection, "--timeout=50s"];
            using ReplicationClient client =
                new(new() { Endpoints = { new($"http://{Connection[1]}") }, CallTimeout = Wait.Patience });
            await test(etcd, client.KeyValueStore("kv"));
        });
    }

    private string SelfSigned(string name)
    {
        using ECDsa key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        CertificateRequest request = new($"CN={name}", key, HashAlgorithmName.SHA256);
        SubjectAlternativeNameBuilder names = new();
        names.AddIpAddress(IPAddress.Loopback);
        request.CertificateExtensions.Add(names.Build());
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(true, false, 0, true));
        using X509Certificate2 certificate =
            request.CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddDays(1));
        File.WriteAllText(PathOf(name), certificate.ExportCertificatePem());
        File.WriteAllText(PathOf(name + ".key"), key.ExportPkcs8PrivateKeyPem());
        return PathOf(name);
    }
}
