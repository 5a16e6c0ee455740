using KvProcesses.Processes;
using Replication;
using Replication.TestSupport;
using ScaleOut;

if (args is not ([] or ["--sabotage"]))
{
    await Console.Error.WriteLineAsync("Usage: ScaleOut [--sabotage]");
    return 2;
}

using TemporaryDirectory data = new("scale-out");
using CancellationTokenSource stop = new(TimeSpan.FromMinutes(8));
Console.CancelKeyPress += (_, press) =>
{
    press.Cancel = true;
    stop.Cancel();
};

try
{
    await using NodeCluster nodes = await NodeCluster.InitializeAsync(new()
    {
        Directory = data.Path,

        // The default is to wait ten minutes for a node to return.
        Options = ["--self-healing", "on", "--replace-voter-after", "10s"],
    });
    await nodes.StartAllAsync();
    using Scenario scenario = new(nodes, stop.Token);
    return await scenario.RunAsync(sabotage: args.Length > 0) ? 0 : 1;
}
catch (Exception e) when (e is ReplicationException or OperationCanceledException or NodeStartException)
{
    data.Keep = true;
    await Console.Error.WriteLineAsync($"The run did not finish: {e.Message} The nodes' logs are in {data.Path}.");
    return 1;
}
