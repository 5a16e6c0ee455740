using EventSourcing;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Hosting;
using Replication;

// Without arguments, the program starts copies of itself as nodes and as workers.
if (args is not [string role, .. string[] settings])
{
    return await Scenario.RunAsync() ? 0 : 1;
}

HostApplicationBuilder builder = Host.CreateApplicationBuilder(settings);
IConfiguration configuration = builder.Configuration.GetSection("Replication");
if (role == "node")
{
    builder.Services.AddReplicationNode(configuration).AddReplicatedLog("orders").AddKeyValueStore("kv");
}
else
{
    // snippet: host
    builder.Services.AddReplicationClient(configuration).AddReplicatedLog("orders").AddKeyValueStore("kv");
    builder.Services.AddLogConsumer<TotalsProjection>(
        log: "orders", name: "totals", options => options.ClaimTimeout = TimeSpan.FromSeconds(3));
    // end
}

using IHost app = builder.Build();
await app.StartAsync();
await Console.In.ReadToEndAsync(); // ends with the parent process
await app.StopAsync();
return 0;
