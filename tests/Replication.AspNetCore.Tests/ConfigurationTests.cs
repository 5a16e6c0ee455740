using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace Replication.AspNetCore.Tests;

public sealed class ConfigurationTests : Applications
{
    private const string Named = "ClusterName=shop NodeId=1 ";
    private const string Valid = Named + "Members:1=localhost:7001 ";

    [Theory]
    [InlineData("", "only in the Development environment, and this is 'Production'")]
    [InlineData("NodeId=1", "ClusterName is missing")]
    [InlineData("ClusterName=shop", "NodeId is missing")]
    [InlineData(Named, "Members has no entry for this node")]
    [InlineData(Valid + "NodeId=one", "'one' at 'Replication:NodeId'")]
    [InlineData(Valid + "Bootstrap=true", "'Replication:Bootstrap' is unknown")]
    [InlineData(Valid + "Host:WriteTimout=1", "WriteTimout")]
    [InlineData(Valid + "Host:Engine:Typo=1", "Typo")]
    [InlineData(Valid + "Host:WriteTimeout=soon", "Replication:Host:WriteTimeout")]
    [InlineData(Valid + "Host:HeartbeatInterval=00:00:00", "HeartbeatInterval")]
    [InlineData(Valid + "Host:NodeId=2", "instead of Host:")]
    [InlineData(Valid + "Transport:Listen=7001", "Replication:Transport:Listen")]
    [InlineData(Valid + "Members:2=localhost", "is not HOST:PORT")]
    [InlineData(Valid + "Members:0=localhost:7002", "a node id of at least 1")]
    [InlineData(Valid + "Members:2=localhost:7001", "repeats an id or an address")]
    [InlineData(Valid + "Members:2:Adress=localhost:7002", "'Replication:Members:2:Adress' is unknown")]
    [InlineData(Valid + "Members:2=node2.invalid:7001", "Transport:AllowPlaintextBeyondLoopback")]
    [InlineData(Valid + "Host:StoreDefaults:DefaultConsistency=strong", "'strong' is not a consistency level")]
    [InlineData(Valid + "Host:StoreOverrides:orders:MaxLeses=1", "MaxLeses")]
    [InlineData(Valid + "Host:StoreOverrides:orders:MaxLeases=many", "StoreOverrides:orders:MaxLeases")]
    public void An_error_names_its_cause(string settings, string message) =>
        Assert.Contains(message, Assert.Throws<InvalidOperationException>(() => Read(settings)).Message);

    [Theory]
    [InlineData(Valid, "127.0.0.1:7001")]
    [InlineData(Valid + "ENDPOINTS=localhost:9", "127.0.0.1:7001")]
    [InlineData(Named + "Members=2=localhost:1,1=[::1]:80", "[::1]:80")]
    [InlineData(Named + "Members:0=1=http://127.0.0.2:7002", "127.0.0.2:7002")]
    [InlineData(Valid + "Transport:Listen=127.0.0.3:9", "127.0.0.3:9")]
    [InlineData(Valid + "Transport:Listen:Address=127.0.0.3", "127.0.0.3:7001")]
    [InlineData(Named + "Members:1=127.0.0.2:7001 Transport:CertificateFiles:CertificatePath=a", "127.0.0.2:7001")]
    public void A_node_listens_on_its_member_address_by_default(string settings, string listen) =>
        Assert.Equal(listen, Read(settings).Transport.Listen.ToString());

    [Fact]
    public async Task Store_settings_come_from_defaults_overrides_and_code()
    {
        IHost app = Build(
            "Host:StoreDefaults:DefaultConsistency=prefix Host:StoreOverrides:b:DefaultConsistency=eventual",
            (services, section) => services.AddReplicationNode(section)
                .AddKeyValueStore("a").AddKeyValueStore("b").AddKeyValueStore("c", store => store.MaxLeases = 0),
            "Development");
        await app.StartAsync();

        Assert.Equal(ReadLevel.ConsistentPrefix, (await Keyed("a").GetAsync("k")).Level);
        Assert.Equal(ReadLevel.Eventual, (await Keyed("b").GetAsync("k")).Level);
        Assert.Equal(ReadLevel.ConsistentPrefix, (await Keyed("c").GetAsync("k")).Level);
        await Keyed("a").PutAsync("k", "v", Patience);
        var error = await Assert.ThrowsAsync<KeyValueStoreException>(() => Keyed("c").PutAsync("k", "v", Patience));
        Assert.Equal(StoreError.TooManyLeases, error.Error);

        IKeyValueStore Keyed(string name) => app.Services.GetRequiredKeyedService<IKeyValueStore>(name);
    }

    [Fact]
    public void The_id_of_a_cluster_name_never_changes() =>
        Assert.Equal(new Guid("8d9001d3-2c6a-703d-9592-1a77115050f3"), Read(Valid).Host.ClusterId);

    [Fact]
    public void A_mistyped_member_list_is_read_whole_or_explained()
    {
        const string Members = "1=localhost:7001,2=http://[::1]:7002", Noise = "=,:/[]0-x@";
        Random random = new(1);
        for (int i = 0; i < 100; i++)
        {
            string text = Members.Insert(random.Next(Members.Length), $"{Noise[random.Next(Noise.Length)]}");
            try
            {
                Assert.Equal(2, Read($"{Named} Members={text}").Members.Count);
            }
            catch (InvalidOperationException e)
            {
                Assert.Contains("Member", e.Message);
            }
        }
    }

    [Theory]
    [InlineData("", "Endpoints is empty")]
    [InlineData("Endpoints:0=localhost", "Replication:Endpoints:0")]
    [InlineData("Endpoints=localhost:7001 CallTimout=1", "CallTimout")]
    [InlineData("Endpoints=localhost:7001 LinkedCluster:Endpoint=localhost:7002", "LinkedCluster:Endpoint' is unknown")]
    [InlineData("Endpoints=localhost:7001 LinkedCluster:ClusterId=west", "a UUID other than zero is expected")]
    public async Task A_client_is_validated_at_start(string settings, string message)
    {
        Exception error = await Assert.ThrowsAnyAsync<Exception>(
            () => Build(settings, (services, section) => services.AddReplicationClient(section)).StartAsync());
        Assert.Contains(message, error.Message);
    }

    [Theory]
    [InlineData("Host:WriteTimeout=00:00:05", false)]
    [InlineData("Host:LogBytesMax=8589934592", true)]
    public void The_log_limit_counts_as_set_only_if_the_configuration_names_it(string setting, bool isSet) =>
        Assert.Equal(isSet, Read(Valid + setting).Host.HasLogLimit);

    [Fact]
    public void Session_options_come_from_their_section()
    {
        IConfiguration section = new ConfigurationBuilder().AddInMemoryCollection(
        [
            new("HeaderName", null), new("UseCookie", "no"), new("SigningKeys:0", "a"), new("SigningKeys:1", "b"),
            new("Cookie:Name", "shop"), new("Cookie:SameSite", "strict"), new("Cookie:MaxAge", "1.00:00:00"),
        ]).Build();
        using ServiceProvider provider = new ServiceCollection().AddReplicationSessions(section).BuildServiceProvider();

        ReplicationSessionOptions read = provider.GetRequiredService<IOptions<ReplicationSessionOptions>>().Value;

        Assert.Equal(("", false, "a,b"), (read.HeaderName, read.UseCookie, string.Join(',', read.SigningKeys)));
        Assert.Equal("shop Strict 1.00:00:00", $"{read.Cookie.Name} {read.Cookie.SameSite} {read.Cookie.MaxAge}");
        Assert.Empty(read.Cookie.GetType().GetProperties().Select(property => $"Cookie:{property.Name}")
            .Except(Configuration.SessionSettings.All.Select(row => row.Path)));
    }

    private ReplicationNodeOptions Read(string settings) =>
        Build(settings).Services.GetRequiredService<IOptions<ReplicationNodeOptions>>().Value;
}
