using System.Text;
using Grpc.Core;
using Grpc.Net.Client;
using Replication.Access;
using Replication.Grpc.Tests.Peers;
using Replication.Grpc.Tests.Security;
using Replication.Grpc.Tests.Stores;
using Replication.Hosting;

namespace Replication.Grpc.Tests.Authorization;

/// <summary>Gives each test a cluster in the region "eu" with TLS, a policy file, tokens and an audit log.</summary>
public abstract class GuardedNodeTest : IAsyncLifetime
{
    protected const string Card = """{"name":"Ann","card":"4111"}""";
    protected const string Masked = """{"name":"Ann"}""";

    protected const string Policy = """
        version: 1
        principals:
          root: [{subject: root}, {certificate: "urn:root"}]
          app: [{subject: app}, {certificate: "urn:app"}, {claims: {scope: orders}}]
          support: [{subject: support}, {claims: {groups: support}}]
        gateways: ["urn:gateway"]
        rules:
          - {principals: [root], stores: ["*"], allow: [read, write, admin]}
          - {principals: [app], stores: [kv], prefixes: [app/], allow: [read, write]}
          - {principals: [support], stores: [kv], prefixes: [app/], allow: [read], mask: [card]}

        """;

    private readonly List<IDisposable> _owned = [];
    private readonly ClusterMember[] _members;

    protected GuardedNodeTest(params string[] otherRegions)
    {
        string[] regions = ["eu", .. otherRegions];
        _members = TestCluster.OnLoopback(regions.Length, "https");
        File.WriteAllText(PathOf("policy.yaml"), Policy);
        File.WriteAllText(PathOf("keys"), Issuer.Pem);
        Cluster = new(_members)
        {
            TransportTime = Issuer,
            Define = Define,
            ConfigureTransport = (node, options) => Secure(options, node, regions[node - 1]).Access.AuditLog = "audit",
        };
    }

    protected KeyValueStore Local => Cluster[1].KeyValueStore("kv");

    protected GrpcTransport Transport => Cluster.Transports[1];

    private protected TestIssuer Issuer { get; } = new();

    private protected TestAuthority Authority { get; } = new();

    private protected TestCluster Cluster { get; }

    private string Folder { get; } = Directory.CreateTempSubdirectory("replication-access-").FullName;

    public async ValueTask InitializeAsync()
    {
        await Cluster.StartNodesAsync([.. _members.Select(member => member.NodeId.Value)]);
        await Local.FillAsync("secret");
    }

    public async ValueTask DisposeAsync()
    {
        _owned.ForEach(client => client.Dispose());
        await Cluster.DisposeAsync();
        Authority.Dispose();
        Issuer.Dispose();
        Directory.Delete(Folder, recursive: true);
    }

    protected static string Text(ReadOnlyMemory<byte> bytes) => Encoding.UTF8.GetString(bytes.Span);

    protected static async Task<AccessDeniedException> DeniedAsync(Func<Task> call, string words = "")
    {
        AccessDeniedException denial = await Assert.ThrowsAsync<AccessDeniedException>(call);
        Assert.Contains(words, denial.Message, StringComparison.Ordinal);
        return denial;
    }

    protected virtual void Define(Hosting.ReplicaHostDefinition node) =>
        Array.ForEach(["log", "audit"], node.ReplicatedLogs.Add);

    protected string PathOf(string name) => Path.Combine(Folder, name);

    protected Metadata Bearer(string subject) => new() { { "authorization", $"Bearer {Issuer.Issue(subject)}" } };

    protected GrpcTransportOptions Secure(GrpcTransportOptions options, int node = 1, string region = "eu")
    {
        options.Certificate =
            Authority.Issue([TestAuthority.NodeUri(MemoryJudge.Cluster, node)], Principal.RegionName(region));
        options.Authorities.Add(Authority.Certificate);
        (options.Access.PolicyFile, options.Access.TokenKeysFile) = (PathOf("policy.yaml"), PathOf("keys"));
        (options.Access.TokenIssuer, options.Access.TokenAudience, options.StopGrace) = ("idp", "store", default);
        return options;
    }

    protected Task<bool> ReloadAsync(string text, string file = "policy.yaml")
    {
        File.WriteAllText(PathOf("next"), text);
        File.Move(PathOf("next"), PathOf(file), overwrite: true);
        return Transport.ReloadAsync();
    }

    protected ReplicationClient As(string subject, Uri? server = null) =>
        Connect(options => options.Token = Issuer.Issue(subject), server);

    protected ReplicationClient Holding(string name, string region = "eu") =>
        Connect(options => options.Certificate = Authority.Issue([name], Principal.RegionName(region)));

    protected ReplicationClient Connect(Action<ReplicationClientOptions> configure, Uri? server = null)
    {
        ReplicationClientOptions options = new()
        {
            Endpoints = { server ?? _members[0].Address },
            DiscoverMembers = false,
            ClusterId = MemoryJudge.Cluster,
            Authorities = { Authority.Certificate },
            CallTimeout = Wait.Patience,
            AttemptTimeout = Wait.Patience,
            ConnectTimeout = Wait.Patience,
        };
        configure(options);
        _owned.Add(new ReplicationClient(options));
        return (ReplicationClient)_owned[^1];
    }

    protected GrpcChannel RawChannel(Uri? server = null)
    {
        SocketsHttpHandler http = new() { UseProxy = false };
        http.SslOptions.RemoteCertificateValidationCallback =
            (_, certificate, _, _) => certificate?.Issuer == Authority.Certificate.Subject;
        _owned.Add(GrpcChannel.ForAddress(server ?? Transport.Address!, new() { HttpClient = new(http) }));
        _owned.Insert(0, http);
        return (GrpcChannel)_owned[^1];
    }

    protected Task AuditedAsync(Func<AuditEvent, bool> matches) => Wait.UntilAsync(
        () => Cluster[1].ReplicatedLog("audit").ReadAsync(1, ReadConsistency.ConsistentPrefix)
            .AnyAsync(record => matches(AuditEvent.FromJson(record.Value.Span)!)).AsTask());
}
