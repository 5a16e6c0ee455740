var builder = DistributedApplication.CreateBuilder(args);

// snippet: project
builder.AddReplicatedProject("orders", "../WebService", (instance, id) => instance
        .WithEndpoint("http", endpoint => endpoint.Port = 5000 + id)
        .WithUrlForEndpoint("http", _ => new() { Url = "/replication", DisplayText = "Dashboard" })
        .WithHttpHealthCheck("/health/ready"))
    .WithDataDirectory("data");
// end

builder.Build().Run();
