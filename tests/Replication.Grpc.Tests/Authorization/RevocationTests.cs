using System.Security.Cryptography.X509Certificates;
using Grpc.Core;
using Grpc.Net.Client;
using Replication.Access;
using Replication.Etcd;
using Replication.Etcd.Protocol;
using Replication.Grpc.Tests.Etcd;

namespace Replication.Grpc.Tests.Authorization;

public sealed class RevocationTests : GuardedNodeTest
{
    [Fact]
    public async Task Revoking_a_lease_audits_the_audited_keys_that_it_deletes_on_both_ports()
    {
        Assert.True(await ReloadAsync(
            Policy + "  - {principals: [app, root], stores: [kv], prefixes: ['app/x'], allow: [write], audit: true}"));
        await using EtcdServer server = await StartEtcdAsync();
        GrpcChannel channel = RawChannel(server.Address);
        Lease.LeaseClient leases = new(channel);

        await As("app").KeyValueStore("kv").RevokeLeaseAsync(await AttachAsync("app", "app/a", "app/x1"));
        await leases.LeaseRevokeAsync(new() { ID = await AttachAsync("root", "app/x2") }, Bearer("root"));

        await AuditedAsync(entry => entry is { Operation: "RevokeLease", Target: "key 'app/x1'" });
        await AuditedAsync(entry =>
        {
            Assert.NotEqual("key 'app/a'", entry.Target);
            return entry is { Operation: "etcdserverpb.Lease/LeaseRevoke", Target: "key 'app/x2'" };
        });

        async Task<long> AttachAsync(string owner, params string[] keys)
        {
            long id = (await leases.LeaseGrantAsync(new() { TTL = 3600 }, Bearer(owner))).ID;
            KV.KVClient kv = new(channel);
            foreach (string key in keys)
            {
                await kv.PutAsync(new() { Key = EtcdCluster.Bytes(key), Lease = id }, Bearer(owner));
            }

            return id;
        }
    }

    [Fact]
    public async Task An_etcd_watch_may_resume_with_the_renewed_certificate()
    {
        await using EtcdServer server = await StartEtcdAsync();
        X509Certificate2 renewed = Authority.Issue(["urn:app"]);
        Authority.Validity = TimeSpan.FromDays(1);
        using SocketsHttpHandler http = new() { UseProxy = false };
        http.SslOptions.RemoteCertificateValidationCallback =
            (_, certificate, _, _) => certificate?.Issuer == Authority.Certificate.Subject;
        X509Certificate2 current = Authority.Issue(["urn:app"]);
        http.SslOptions.LocalCertificateSelectionCallback = (_, _, _, _, _) => current;
        using GrpcChannel channel = GrpcChannel.ForAddress(server.Address, new() { HttpClient = new(http) });
        using WatchProbe watch = new(new Watch.WatchClient(channel));
        await watch.CreateAsync("app/k");

        (current, Issuer.Shift) = (renewed, TimeSpan.FromDays(2));

        await EtcdCluster.FailsAsync(StatusCode.Unavailable, "the client certificate has expired", watch.NextAsync);
        await Wait.UntilAsync(async () => await Record.ExceptionAsync(
            async () => await new KV.KVClient(channel).PutAsync(new() { Key = EtcdCluster.Bytes("app/k") })) is null);
    }

    [Fact]
    public void A_policy_names_only_the_stores_of_its_rules() =>
        Assert.Equal(["kv"], AccessPolicy.Parse(Policy).NamedStores);

    private async Task<EtcdServer> StartEtcdAsync()
    {
        EtcdServer server = await EtcdServer.StartAsync(Cluster[1], new() { Listen = EtcdCluster.AnyPort });
        await Wait.UntilAsync(() => Local.Replica.Head is { IsEtcd: true });
        return server;
    }
}
