var builder = DistributedApplication.CreateBuilder(args);

// Repeating the bootstrap changes nothing. In production, run it once by hand: it would hide the loss of all disks.
var bootstrap = builder.AddProject<Projects.Replication_Cli>("bootstrap", launchProfileName: null)
    .WithArgs("bootstrap", "--endpoints", "localhost:7001");

foreach ((string id, int port) in new[] { ("1", 5001), ("2", 5002), ("3", 5003) })
{
    // The members are in the service's appsettings.Production.json. No instance is ready before the bootstrap.
    bootstrap.WaitFor(builder.AddProject<Projects.WebService>($"orders-{id}", launchProfileName: null)
        .WithEnvironment("DOTNET_ENVIRONMENT", "Production")
        .WithEnvironment("Replication__NodeId", id)
        .WithEnvironment("Replication__DataDirectory", $"data{id}")
        .WithHttpEndpoint(port, isProxied: false)
        .WithHttpHealthCheck("/health/live"));
}

builder.Build().Run();
