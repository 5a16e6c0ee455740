using Aspire.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace Replication.AspireTests;

/// <summary>What needs no orchestrator: publish mode, bad input, and the client's side of a reference.</summary>
public sealed class ModelTests
{
    [Fact]
    public void A_published_cluster_is_a_parameter()
    {
        IDistributedApplicationBuilder builder = Create("--operation=publish");

        var db = builder.AddReplicationCluster("db").WithKeyValueStore("orders").WithDataDirectory("data");

        Assert.Equal(["db-endpoints", "db"], builder.Resources.Select(resource => resource.Name));
        Assert.Equal("{db-endpoints.value}", db.Resource.ConnectionStringExpression.ValueExpression);
    }

    [Fact]
    public void A_replicated_project_refuses_to_be_published() => Assert.Contains(
        "'orders' cannot be published",
        Assert.Throws<DistributedApplicationException>(
            () => Create("--operation=publish").AddReplicatedProject("orders", "../WebService")).Message);

    [Fact]
    public void An_app_host_without_the_tool_is_told_what_to_reference() => Assert.Contains(
        "Reference the package",
        Assert.Throws<DistributedApplicationException>(() => Create().AddReplicationCluster("db")).Message);

    [Theory]
    [InlineData("")]
    [InlineData("a,b")]
    [InlineData(" padded")]
    [InlineData("events")]
    public void A_name_that_the_nodes_would_misread_is_refused(string store)
    {
        var db = Create("--operation=publish").AddReplicationCluster("db").WithReplicatedLog("events");

        Assert.Throws<ArgumentException>("name", () => db.WithKeyValueStore(store));
    }

    [Theory]
    [InlineData("my-db")]
    [InlineData("my_db")]
    public void A_connection_string_replaces_only_the_endpoints_of_a_client(string key)
    {
        ReplicationClientOptions options = ClientOptions(
            $"ConnectionStrings:{key}=http://127.0.0.1:1, localhost:2",
            "Aspire:Replication:Client:Endpoints=localhost:3",
            "Aspire:Replication:Client:CallTimeout=7s", "Replication:ClusterName=of-an-embedded-node");

        Assert.Equal([1, 2], options.Endpoints.Select(endpoint => endpoint.Port));
        Assert.Equal(TimeSpan.FromSeconds(7), options.CallTimeout);
    }

    [Theory]
    [InlineData("ConnectionStrings:other=localhost:1", "WithReference")]
    [InlineData("ConnectionStrings:my-db=Host=localhost;Port=1", "HOST:PORT")]
    public void A_missing_or_foreign_connection_string_is_named(string setting, string advice)
    {
        string message = Assert.Throws<InvalidOperationException>(() => ClientOptions(setting)).Message;

        Assert.Contains("'ConnectionStrings:my-db'", message);
        Assert.Contains(advice, message);
    }

    private static IDistributedApplicationBuilder Create(params string[] arguments) =>
        DistributedApplication.CreateBuilder(new DistributedApplicationOptions { Args = arguments });

    private static ReplicationClientOptions ClientOptions(params string[] settings)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration.AddCommandLine(settings);
        builder.AddReplicationClient("my-db");
        using IHost host = builder.Build();
        return host.Services.GetRequiredService<IOptions<ReplicationClientOptions>>().Value;
    }
}
