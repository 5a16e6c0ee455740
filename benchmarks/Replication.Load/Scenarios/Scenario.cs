using System.CommandLine;
using System.ComponentModel;
using System.Globalization;
using System.Text;
using KvProcesses.Processes;
using Replication.Load.Etcd;
using Replication.Load.Measuring;
using Replication.Load.Systems;
using Replication.Tooling;

namespace Replication.Load.Scenarios;

/// <summary>The shared parts of commands that measure one fresh cluster after the other.</summary>
internal static class Scenario
{
    public static readonly Workload Puts = new(StoreCall.Put, new ClientShape(256, 0), 256);

    /// <summary>Defines a command whose action gets the names of the systems.</summary>
    public static Command Define(string name, string description, Func<ParseResult, string[], Task> measure)
    {
        Command command = new(name, description)
        {
            Symbols.Text("--systems", "names", "Comma-separated: etcd, replication, or replication@PATH with the "
                + "directory of a published KvNode or the assembly of the tool.", "replication,etcd"),
        };
        command.SetAction(line => RunAsync(line, measure));
        return command;
    }

    /// <summary>Starts a cluster, measures it, and removes it.</summary>
    public static async Task WithClusterAsync(string name, Func<IElectedSystem, Task> measure)
    {
        LoadOptions options = LoadOptions.Parse([]);
        using TemporaryDirectory directory = new("replication-scenario");
        await using IElectedSystem system = name switch
        {
            "etcd" => new EtcdSystem(options),
            "replication" => new ReplicationSystem(options, build: null),
            _ when name.StartsWith(LoadOptions.OtherBuild, StringComparison.Ordinal) =>
                new ReplicationSystem(options, name[LoadOptions.OtherBuild.Length..]),
            _ => throw new FormatException($"--systems has \"{name}\": use etcd, replication or replication@PATH."),
        };
        await system.StartAsync(directory.Path);
        await measure(system);
    }

    /// <summary>Writes random values to keys that are a prefix and eight digits.</summary>
    public static async Task FillAsync(ILoadedSystem system, string prefix, int keys, int valueBytes, int batchSize)
    {
        ClientShape shape = new(Math.Max(4, 512 / batchSize), 4) { BatchSize = batchSize };
        using IClients clients = await system.ConnectAsync(new Workload(StoreCall.Put, shape, valueBytes));
        await Task.WhenAll(Enumerable.Range(0, shape.Clients).Select(async client =>
        {
            for (int first = client * batchSize; first < keys; first += shape.Clients * batchSize)
            {
                KeyValuePair<byte[], byte[]>[] puts =
                [
                    .. Enumerable.Range(first, Math.Min(batchSize, keys - first))
                        .Select(number => KeyValuePair.Create(
                            Encoding.ASCII.GetBytes($"{prefix}{number:d8}"), NewValue())),
                ];
                for (int attempt = 1; !await clients.PutAsync(client, puts); attempt++)
                {
                    await (attempt < 100
                        ? Task.Delay(100)
                        : throw new InvalidOperationException($"{system.Name} did not store key {first}."));
                }
            }
        }));

        // Equal values would compress, however random their bytes are.
        byte[] NewValue()
        {
            byte[] value = new byte[valueBytes];
            Random.Shared.NextBytes(value);
            return value;
        }
    }

    private static async Task<int> RunAsync(ParseResult line, Func<ParseResult, string[], Task> measure)
    {
        CultureInfo.CurrentCulture = CultureInfo.InvariantCulture;
        try
        {
            await measure(line, line.GetRequiredValue<string>("--systems").Split(','));
            return 0;
        }
        catch (Exception e) when (e is NodeStartException or InvalidOperationException or TimeoutException
            or Win32Exception or OperationCanceledException)
        {
            await Console.Error.WriteLineAsync($"A system could not be run: {e.Message}");
            return 3;
        }
    }
}
