using System.CommandLine;
using System.ComponentModel;
using System.Globalization;
using System.Text;
using KvProcesses.Processes;
using Replication.Load.Etcd;
using Replication.Load.Measuring;
using Replication.Load.Systems;
using Replication.TestSupport;

namespace Replication.Load.Scenarios;

/// <summary>The shared parts of commands that measure one fresh cluster after the other.</summary>
internal static class Scenario
{
    /// <summary>Defines a command whose action gets the names of the systems.</summary>
    public static Command Define(string name, string description, Func<ParseResult, string[], Task> measure)
    {
        Command command = new(name, description) { LoadOptions.SystemsOption() };
        command.SetAction(
            line => RunAsync(() => measure(line, LoadOptions.SystemsOf(line.GetRequiredValue<string>("--systems")))));
        return command;
    }

    public static IElectedSystem Create(string name, LoadOptions options) => name == "etcd"
        ? new EtcdSystem(options)
        : new ReplicationSystem(options, name == "replication" ? null : name[LoadOptions.OtherBuild.Length..]);

    /// <summary>Starts a cluster, measures it, and removes it.</summary>
    public static async Task WithClusterAsync(string name, Func<IElectedSystem, Task> measure)
    {
        using TemporaryDirectory directory = new("replication-scenario");
        await using IElectedSystem system = Create(name, LoadOptions.Parse([]));
        await system.StartAsync(directory.Path);
        await measure(system);
    }

    /// <summary>Writes random values to keys that are a prefix and eight digits.</summary>
    public static async Task FillAsync(
        ILoadedSystem system, string prefix, int keys, int valueBytes, int batchSize, int from = 0)
    {
        ClientShape shape = new(Math.Max(4, 512 / batchSize), 4) { BatchSize = batchSize };
        using IClients clients = await system.ConnectAsync(new Workload(StoreCall.Put, shape, valueBytes));
        await Task.WhenAll(Enumerable.Range(0, shape.Clients).Select(async client =>
        {
            for (int first = from + (client * batchSize); first < keys; first += shape.Clients * batchSize)
            {
                KeyValuePair<byte[], byte[]>[] puts =
                [
                    .. Enumerable.Range(first, Math.Min(batchSize, keys - first))
                        .Select(number => KeyValuePair.Create(
                            Encoding.ASCII.GetBytes($"{prefix}{number:d8}"), LoadKeys.RandomValue(valueBytes))),
                ];
                for (int attempt = 1; !await clients.PutAsync(client, puts); attempt++)
                {
                    await (attempt < 100
                        ? Task.Delay(100)
                        : throw new InvalidOperationException($"{system.Name} did not store key {first}."));
                }
            }
        }));
    }

    /// <summary>Runs a measurement, and returns the exit code.</summary>
    public static async Task<int> RunAsync(Func<Task> measure)
    {
        CultureInfo.CurrentCulture = CultureInfo.InvariantCulture;
        try
        {
            await measure();
            return 0;
        }
        catch (Exception e) when (e is NodeStartException or InvalidOperationException or TimeoutException
            or Win32Exception or OperationCanceledException or ReplicationException)
        {
            await Console.Error.WriteLineAsync($"A system could not be run: {e.Message}");
            return 3;
        }
    }
}
